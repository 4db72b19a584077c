name: weekly checks
on:
  schedule:
    - cron: "0 5 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        checks: [release, weekly]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2 # for the emulated platforms
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends wine wine64 binutils qemu-user libc6-arm64-cross
      - run: .ci/${{ matrix.checks }} --without-shared # which cannot be published; see CONTRIBUTING.md
        env:
          PIP_EXTRA_INDEX_URL: https://download.pytorch.org/whl/cpu
          UV_TORCH_BACKEND: cpu
          TMPDIR: ${{ runner.temp }} # the runner's /tmp is in RAM
