# What the test suite cannot reach: the vendors' sites and builds, arm64 processors, other distributions and a real bucket.
name: Platforms

on:
  schedule: [{cron: "47 3 * * *"}]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - uses: actions/setup-node@v4
        with: {node-version: 26}
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", cache: false}
      # The other jobs get the scripts this way, because their containers lack what a checkout needs.
      - run: npm ci && npm run package && cp .ci/install-package .ci/selftest artifacts
      - uses: actions/upload-artifact@v4
        with: {name: packages, path: artifacts, retention-days: 3}

  image:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - run: docker build --build-arg BELAY_COMMIT="$GITHUB_SHA" -t belay .
      # Verifies the image's builds with the image's libraries.
      - run: for program in 8.0 7.0; do docker run --rm belay install "$program" --install-sources none; done

  selftest:
    needs: packages
    name: ${{ matrix.build }} ${{ matrix.series }} on ${{ matrix.system }}, ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system: ["debian:12", "debian:13", "ubuntu:22.04", "ubuntu:24.04", "almalinux:9", "amazonlinux:2023"]
        build: [community, percona]
        series: ["6.0", "7.0", "8.0", "8.3"]
        exclude:
          # Percona publishes no archives of these.
          - {build: percona, runner: ubuntu-24.04-arm}
          - {build: percona, series: "8.3"}
          - {build: percona, system: "debian:13", series: "6.0"}
          - {build: percona, system: "debian:13", series: "7.0"}
        # The series to upgrade from. A later entry overrides an earlier one.
        include:
          - {series: "7.0", from: "6.0"}
          - {series: "8.0", from: "7.0"}
          - {series: "8.3", from: "8.0"}
          - {series: "8.0", build: percona, system: "debian:13", from: ""}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      image: ${{ matrix.system }}
      options: --init
    steps:
      - uses: actions/download-artifact@v4
        with: {name: packages, path: packages}
      - run: bash packages/install-package packages
      - run: bash packages/selftest ${{ matrix.build }} ${{ matrix.series }} ${{ matrix.from }}
        # Without these secrets, the backups go to a directory.
        env:
          SELFTEST_BUCKET: ${{ secrets.SELFTEST_BUCKET }}
          SELFTEST_REGION: ${{ secrets.SELFTEST_REGION }}
          SELFTEST_ENDPOINT: ${{ secrets.SELFTEST_ENDPOINT }}
          SELFTEST_ACCESS_KEY_ID: ${{ secrets.SELFTEST_ACCESS_KEY_ID }}
          SELFTEST_SECRET_ACCESS_KEY: ${{ secrets.SELFTEST_SECRET_ACCESS_KEY }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: selftest-${{ strategy.job-index }}
          path: artifacts/selftest
          if-no-files-found: ignore
