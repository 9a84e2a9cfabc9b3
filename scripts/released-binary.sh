#!/usr/bin/env bash
# Builds the binary of an earlier release from its commit, once for each user, and prints its path.
# It takes released/COMMIT-xebec.zst in the folder $XEBEC_SHARED instead, if that exists.
#
#   released-binary.sh [COMMIT]    by default, the previous release
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

[ $# -le 1 ] || { usage && exit 2; }
COMMIT=${1:-$PREVIOUS_RELEASE}
FOLDER=${XDG_CACHE_HOME:-$HOME/.cache}/xebec/release-$COMMIT
PACKED=${XEBEC_SHARED:-$ROOT/../shared}/released/$COMMIT-xebec.zst

build() {
    git -C "$ROOT" cat-file -e "$COMMIT^{commit}" || die "this clone lacks the commit $COMMIT: run git fetch --unshallow"
    echo "building the release $COMMIT: this takes some minutes" >&2
    mkdir -p "$FOLDER/source"
    git -C "$ROOT" archive "$COMMIT" | tar -x -C "$FOLDER/source"
    (cd "$FOLDER/source" && cargo build --quiet --release --locked --package xebec --target-dir target)
    mv "$FOLDER/source/target/x86_64-unknown-linux-gnu/release/xebec" "$FOLDER/xebec.new"
    rm -rf "$FOLDER/source"
}

if [ ! -x "$FOLDER/xebec" ]; then
    mkdir -p "$FOLDER"
    if [ -e "$PACKED" ]; then zstd -dc "$PACKED" >"$FOLDER/xebec.new"; else build; fi
    chmod +x "$FOLDER/xebec.new"
    mv "$FOLDER/xebec.new" "$FOLDER/xebec"
fi
echo "$FOLDER/xebec"
