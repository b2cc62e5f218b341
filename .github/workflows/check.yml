# Runs the checks. This workflow passes actionlint, but has not run on GitHub.
name: Check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # The tests run real containers as root. These need control groups, and a process that reaps orphans.
      options: --privileged --cgroupns=host --init
      # A container's layers cannot lie on an overlay.
      volumes: [/tmp, /var/tmp]
    env:
      # The checkout belongs to the runner's user.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests read earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-logs
          path: .build/test-logs
          include-hidden-files: true
          if-no-files-found: ignore

  # The slow tests, in the same kind of container.
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: swift:6.3-bookworm
      options: --privileged --cgroupns=host --init
      volumes: [/tmp, /var/tmp]
    env:
      MAGPIE_STRICT: 1
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade test builds the last release.
          fetch-depth: 0
          persist-credentials: false
      - run: Scripts/test --all
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-logs-all
          path: .build/test-logs
          include-hidden-files: true
          if-no-files-found: ignore
