name: release-check
on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  release-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - uses: ./.github/actions/languages
      - uses: mamba-org/setup-micromamba@v3
      # The network partitions need root.
      - run: sudo --preserve-env env "PATH=$PATH" make release-check
