name: ci
on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          check-latest: true # the tools need a recent patch release
          cache-dependency-path: '**/go.sum'
      - run: .ci/run

  macos:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          check-latest: true
      - run: make demo
      - run: make test

  release-check:
    if: github.ref_type == 'tag'
    uses: ./.github/workflows/release-check.yml

  release:
    if: github.ref_type == 'tag'
    needs: [test, release-check]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Go derives the version from the tags
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          check-latest: true
          cache: false
      - run: make dist
      - name: Create a draft release
        # The pattern matches only if the executables carry the tag's version.
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes bin/dist/longshore_"$GITHUB_REF_NAME"_*.tar.gz bin/dist/SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
