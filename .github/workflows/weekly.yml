name: Weekly

on:
  schedule:
    - cron: 17 3 * * 1
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: .ci/advisories

  faults:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces, mounts and cgroups.
      options: --privileged --cgroupns=host --init
      # A pod's overlay cannot be on top of the container's.
      volumes: [/tmp, /var/tmp]
    steps:
      - uses: actions/checkout@v7
        with:
          # The last release is built from its commit.
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      # The container's user does not own the checkout.
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/faults
