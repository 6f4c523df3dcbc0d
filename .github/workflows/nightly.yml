name: Nightly
on:
  schedule: [{cron: '17 2 * * *'}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  release-tier:
    timeout-minutes: 360
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/in-debian npm run test:release
  templates-with-upstream-images:
    timeout-minutes: 180
    env: {GANTRY_UPSTREAM_IMAGES: '1'}
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/in-debian npm run test:catalog
