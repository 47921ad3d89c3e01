name: ci
on:
  push:
  pull_request:
permissions:
  contents: read
jobs:
  linux:
    name: make ${{ matrix.targets }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - targets: check
          - targets: demo test
          - targets: test-integration
            servers: true
          - targets: test-race
            servers: true
    # Ubuntu 26.04 confines Mosquitto, which then cannot read the tests' configuration files.
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true # the tools need a recent patch release
          cache-dependency-path: '**/go.sum'
      - uses: ./.github/actions/languages
      - uses: mamba-org/setup-micromamba@v3 # for RabbitMQ 4
        if: matrix.servers
      - run: make ${{ matrix.targets }}

  macos:
    runs-on: macos-26
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
      - run: make demo
      - run: make test

  windows:
    runs-on: windows-2025
    timeout-minutes: 60
    steps:
      - run: git config --global core.autocrlf false # tests compare files byte by byte
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
      - run: go install ./cmd/longshore ./plugins/...
      - run: longshore demo
      - run: go test ./host ./host/hosttest ./host/journal ./host/service ./pluginapi/... ./internal/plugin/process ./internal/base/...

  release-check:
    if: github.ref_type == 'tag'
    uses: ./.github/workflows/release-check.yml

  release:
    if: github.ref_type == 'tag'
    needs: [linux, macos, windows, release-check]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Go derives the version from the tags
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - run: make dist
      - name: Create a draft release
        # The pattern matches only if the executables carry the tag's version.
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes bin/dist/longshore_"$GITHUB_REF_NAME"_* bin/dist/SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
