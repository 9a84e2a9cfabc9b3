#!/usr/bin/env bash
# Runs every test: the unit tests of each crate, and the end-to-end tests on real processes, side by
# side. Without root, tests that need it are skipped with a message.
#
# Arguments go to `cargo test`, which runs one suite at a time.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
cd "$ROOT"

if [ "$(id -u)" = 0 ]; then
    install_packages "${PACKAGES[@]}" "${TEST_PACKAGES[@]}"
    # Every requirement is installed, so a skipped test counts as a failure.
    export XEBEC_TEST_NO_SKIPS=1
    # The demo's nodes evict pods when 1% of the disk is left, and tests then fail for no visible reason.
    read -r size_mib free_mib < <(df --block-size=1M --output=size,avail /var/tmp | tail -1)
    needed_mib=$((size_mib / 100 + 1024))
    ((free_mib >= needed_mib)) || die "/var/tmp has $free_mib MiB free, and the tests need $needed_mib: make room there"
else
    echo "NOT ROOT: everything that needs namespaces, mounts or cgroups is SKIPPED" >&2
fi
# The tests build grpcurl, kubectl and helm with it.
command -v go >/dev/null || die "go is missing: install Go 1.27 or newer (https://go.dev/dl)"
[ $# = 0 ] || exec cargo test --workspace --locked "$@"
exec cargo xtask test
