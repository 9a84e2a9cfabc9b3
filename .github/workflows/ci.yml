name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.head_ref || github.sha }}
  cancel-in-progress: true

jobs:
  ci:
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
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # `setup-python` has no build for Debian. This action has no tag for its major version.
      - uses: astral-sh/setup-uv@36300bab3f61b84e19f32b6bd26b7897f3c7e951 # v10.4.2
        with:
          enable-cache: false
      # uv reads .python-version. `--seed` adds pip, with which the lints and the tests install their packages.
      - run: |
          uv venv --seed "$RUNNER_TEMP/python"
          echo "$RUNNER_TEMP/python/bin" >>"$GITHUB_PATH"
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/xebec
            ~/go
          key: go-${{ hashFiles('scripts/kubernetes-programs.sh') }}
      # The container's user does not own the checkout. Tests ask git about it, and so does `go build`.
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
