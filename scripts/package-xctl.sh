#!/usr/bin/env bash
# Builds `xctl` as a program of its own, and prints the path of each archive. Runs on Linux for x86-64.
#
#   scripts/package-xctl.sh [TARGET…]     by default, all of these:
#
#   x86_64-unknown-linux-gnu     needs mold
#   aarch64-unknown-linux-gnu    needs gcc-aarch64-linux-gnu and libc6-dev-arm64-cross
#   x86_64-apple-darwin          needs jq, and `pip install cargo-zigbuild`
#   aarch64-apple-darwin         the same
#   x86_64-pc-windows-gnu        needs gcc-mingw-w64-x86-64 and zip
#
# XEBEC_PROFILE=demo builds without optimization.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
cd "$ROOT"

PROFILE=${XEBEC_PROFILE:-release}
# The workspace's release profile keeps the symbols, because xtask ships those of the server in a file of their own.
export CARGO_PROFILE_RELEASE_STRIP=symbols
BUILD_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
OUTPUT=$BUILD_DIR/package
FRAMEWORKS=$BUILD_DIR/apple-frameworks
declare -A PLATFORMS=(
    [x86_64-unknown-linux-gnu]=linux-amd64
    [aarch64-unknown-linux-gnu]=linux-arm64
    [x86_64-apple-darwin]=macos-amd64
    [aarch64-apple-darwin]=macos-arm64
    [x86_64-pc-windows-gnu]=windows-amd64
)

# require PROGRAM PACKAGE
require() { command -v "$1" >/dev/null || die "$1 is missing: install $2"; }

prepare() {
    local target=$1
    case $target in
    x86_64-unknown-linux-gnu) require mold mold ;;
    aarch64-unknown-linux-gnu) require aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu ;;
    x86_64-apple-darwin | aarch64-apple-darwin)
        require cargo-zigbuild "it with pip"
        require jq jq
        ;;
    x86_64-pc-windows-gnu)
        require x86_64-w64-mingw32-gcc gcc-mingw-w64-x86-64
        require zip zip
        ;;
    *) die "unknown target '$target': use ${!PLATFORMS[*]}" ;;
    esac
    [ -d "$(rustc --print target-libdir --target "$target")" ] || rustup target add "$target"
}

# write_framework_stub FRAMEWORK CRATE TARGET
# Writes a text file that tells the linker which symbols a framework of macOS has. Apple's SDK has such files, but may
# be used only on a Mac. The names come from the crate that declares them.
write_framework_stub() {
    local framework=$1 crate=$2 target=$3 manifest symbols
    manifest=$(cargo metadata --locked --format-version 1 --filter-platform "$target" |
        jq -r --arg crate "$crate" '[.packages[] | select(.name == $crate)] | last | .manifest_path')
    symbols=$(grep -rhoP 'pub (fn|static( mut)?) \K\w+' "$(dirname "$manifest")/src" | sort -u | sed 's/^/_/' | paste -sd,)
    mkdir -p "$FRAMEWORKS/$framework.framework"
    cat >"$FRAMEWORKS/$framework.framework/$framework.tbd" <<END
--- !tapi-tbd
tbd-version: 4
targets: [ x86_64-macos, arm64-macos ]
install-name: '/System/Library/Frameworks/$framework.framework/Versions/A/$framework'
exports:
  - targets: [ x86_64-macos, arm64-macos ]
    symbols: [ ${symbols//,/, } ]
...
END
}

build() {
    local target=$1
    local options=(--locked --package xctl --profile "$PROFILE" --target "$target")
    if [[ $target == *-darwin ]]; then
        # xctl reads the trusted root certificates from the keychain.
        write_framework_stub CoreFoundation core-foundation-sys "$target"
        write_framework_stub Security security-framework-sys "$target"
        cargo-zigbuild rustc "${options[@]}" -- -L "framework=$FRAMEWORKS"
    else
        cargo build "${options[@]}"
    fi
}

pack() {
    local target=$1
    local name=xctl-$VERSION-${PLATFORMS[$target]} program=$BUILD_DIR/$target/$PROFILE/xctl-standalone
    local folder=$OUTPUT/$name
    rm -rf "$folder" "$folder.zip"
    install -D -m 644 -t "$folder" LICENSE NOTICE
    if [[ $target == *-windows-* ]]; then
        install "$program.exe" "$folder/xctl.exe"
        (cd "$OUTPUT" && zip -qrX "$name.zip" "$name")
        echo "$folder.zip"
    else
        install "$program" "$folder/xctl"
        tar --owner=0 --group=0 --sort=name -czf "$folder.tar.gz" -C "$OUTPUT" "$name"
        echo "$folder.tar.gz"
    fi
    rm -r "$folder"
}

[[ $PROFILE =~ ^(demo|release)$ ]] || die "XEBEC_PROFILE is '$PROFILE': use demo or release"
[ $# -gt 0 ] || set -- "${!PLATFORMS[@]}"
VERSION=$(cargo pkgid --package xctl | sed 's/.*[#@]//')
# A missing tool is reported before the first long build.
for target in "$@"; do prepare "$target"; done
for target in "$@"; do
    build "$target"
    pack "$target"
done
