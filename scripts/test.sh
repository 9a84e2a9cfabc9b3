#!/usr/bin/env bash
# Runs every test: the unit tests of each crate, then the end-to-end tests on real
# processes. Without root, tests that need it are skipped with a message.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
cd "$ROOT"

if [ "$(id -u)" = 0 ]; then
    install_packages "${PACKAGES[@]}" "${TEST_PACKAGES[@]}"
    # Every requirement is installed, so a skipped test counts as a failure.
    export XEBEC_TEST_NO_SKIPS=1
else
    echo "NOT ROOT: everything that needs namespaces, mounts or cgroups is SKIPPED" >&2
fi
# The tests build grpcurl, kubectl and helm with it.
command -v go >/dev/null || die "go is missing: install Go 1.26 or newer (https://go.dev/dl)"
# The same targets and features as `cargo test`, so that nothing is compiled twice.
cargo build --locked --workspace --all-targets
# The test `binary` checks how the release binary is linked.
cargo build --locked --release --package xebec --package guestbook
exec cargo test --workspace --locked "$@"
