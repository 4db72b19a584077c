name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - { checks: run, python: "3.11" } # it runs the quick suite on the newest Python too
          - { checks: lowest, python: "3.11" }
          - { checks: lowest, python: "3.13" }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: | # the last one is python3
            3.x
            ${{ matrix.python }}
      - run: .ci/${{ matrix.checks }}
        env:
          PIP_EXTRA_INDEX_URL: https://download.pytorch.org/whl/cpu
          UV_TORCH_BACKEND: cpu
          TMPDIR: ${{ runner.temp }} # the runner's /tmp is in RAM
