name: Release

on:
  push:
    tags: [v*]

permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        arch: [amd64, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: .ci/package ${{ matrix.arch }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: target/package/
          if-no-files-found: error

  xctl:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: scripts/package-xctl.sh
      - uses: actions/upload-artifact@v4
        with:
          name: xctl
          path: target/package/
          if-no-files-found: error

  publish:
    needs: [packages, xctl]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          path: downloads
          merge-multiple: true
      - run: .ci/publish "$GITHUB_REF_NAME" downloads
        env:
          GH_TOKEN: ${{ github.token }}
