"""Retired: the calibration for OpenVINO's int8."""

if __name__ == "__main__":
    print("note: the OpenVINO backend is retired, and the kernel needs no calibration; the bundle is unchanged")
