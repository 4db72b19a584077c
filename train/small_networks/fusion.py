"""Retired: the training of the fusion network."""

if __name__ == "__main__":
    print("note: the fusion network is retired; the recurrence of lite-x2 merges frames in its place")  # noqa: T201
