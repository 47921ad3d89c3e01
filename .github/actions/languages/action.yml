name: languages
description: Installs the languages other than Go that lint, the site and the integration tests need.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6 # reads .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: '26'
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: '25'
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: '3.10.3'
    - run: rustup default 1.100
      shell: bash
