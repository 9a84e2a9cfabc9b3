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
        part: [amd64, arm64, xctl]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1.100-bookworm
      # The training starts clusters, as the tests do.
      options: --privileged --cgroupns=host --init
      volumes: [/tmp, /var/tmp]
    steps:
      - uses: actions/checkout@v7
      - run: .ci/package ${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.part }}
          path: target/package/
          if-no-files-found: error

  publish:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: downloads
          merge-multiple: true
      - run: .ci/publish "$GITHUB_REF_NAME" downloads
        env:
          GH_TOKEN: ${{ github.token }}
