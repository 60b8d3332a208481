# Runs the linters, the type checker and the unit tests as an unprivileged user.
# The unit tests also build the manual's website, and fail on a broken link.
# The lab tests need root on a Debian machine; .ci/run runs them.
name: Tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  no-lab:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests of "webha refresh" read earlier releases from the history
          persist-credentials: false

      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
          cache: pip
          cache-dependency-path: constraints.txt

      # Apache, HAProxy, MariaDB and Exim are left out, because their tests need root. prometheus provides promtool.
      - name: Install the programs that the unit tests use
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends \
            curl dehydrated iproute2 openssh-client openssl pacemaker-cli-utils pebble php-cli prometheus \
            restic rsync zstd

      - name: Run the tests
        run: script/test --no-lab
