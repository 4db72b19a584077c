"""Count the wins, ties and losses against one method on the sheets of `benchmarks.blind_sheets` or `photos`.

Each judge's file has a line for each sheet: its name, the ranking and a reason, as in `cctv_shop B>A=C B is sharpest`.
"""

import argparse
import json
from pathlib import Path

from benchmarks.restoration import stamp_of
from benchmarks.support.methods import PEER, chain_stamp


def read_ranks(verdicts: Path, key: dict[str, dict[str, str]]) -> list[dict[str, int]]:
    """Return the rank of each method on each sheet; 0 is the best."""
    lines = verdicts.read_text(encoding="utf-8").splitlines()
    rankings = {words[0]: words[1] for words in map(str.split, lines) if words}
    sheets = []
    for sheet, methods in key.items():
        groups = enumerate(rankings[sheet].split(">"))
        sheets.append({methods[label]: rank for rank, group in groups for label in group.split("=")})
    return sheets


def count_outcomes(sheets: list[dict[str, int]], method: str, rival: str) -> tuple[int, int, int]:
    wins = sum(ranks[method] < ranks[rival] for ranks in sheets)
    losses = sum(ranks[method] > ranks[rival] for ranks in sheets)
    return wins, len(sheets) - wins - losses, losses


def make_row(method: str, rival: str, scale: int, shown: str, counts: list[tuple[int, int, int]]) -> dict[str, object]:
    stamp = chain_stamp(method, "image", scale=scale) if shown == "images" else stamp_of(method, scale)
    return {"method": method, "against": rival, "scale": scale, "shown": shown, "counts": counts, **stamp}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("key", type=Path)
    parser.add_argument("verdicts", type=Path, nargs="+", help="one file for each judge")
    parser.add_argument("--scale", type=int, choices=(2, 4), required=True, help="of the sheets")
    parser.add_argument("--shown", choices=("crops", "scenes", "images"), default="crops", help="on the sheets")
    parser.add_argument("--against", default=PEER)
    arguments = parser.parse_args()
    key = json.loads(arguments.key.read_text(encoding="utf-8"))
    judges = [read_ranks(path, key) for path in arguments.verdicts]
    methods = {method for labels in key.values() for method in labels.values()}
    for method in sorted(methods - {arguments.against}):
        counts = [count_outcomes(sheets, method, arguments.against) for sheets in judges]
        print(json.dumps(make_row(method, arguments.against, arguments.scale, arguments.shown, counts)))


if __name__ == "__main__":
    main()
