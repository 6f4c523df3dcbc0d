name: CI
on:
  pull_request:
  push: {branches: [main]}
permissions: {contents: read}
jobs:
  ci:
    timeout-minutes: 90
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/in-debian .ci/run
