#!/usr/bin/env bash
# Stops the demo cluster of up.sh.
#
#   scripts/down.sh           removes every host and all data
#   scripts/down.sh n1        cuts the power of one host; up.sh brings it back
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/hosts.sh
source "$(dirname "$0")/hosts.sh"
case ${1:-} in -h | --help) usage && exit ;; esac
need_root
# Nodes that were added by hand, or by XEBEC_DEMO_NODES.
for host in n{3..9}; do [[ ! -d $DEMO_DIR/$host || ${HOSTS[*]} == *$host* ]] || HOSTS+=("$host"); done

if [ $# -gt 0 ]; then
    for host in "$@"; do
        [[ " ${HOSTS[*]} single " == *" $host "* ]] ||
            die "unknown host '$host': use one of ${HOSTS[*]} single"
        step "cut the power of $host"
        cut_power "$host"
        done_step
    done
    exit
fi

step "all hosts are gone"
# `xebec up` comes first: its node is also named n1, and it uses this machine's own network.
if [ -d "$DEMO_DIR/single" ]; then
    XEBEC=${XEBEC_BIN:-$TARGET_DIR/$PROFILE/xebec}
    [ -x "$XEBEC" ] || XEBEC=${XEBEC_BIN:-$TARGET_DIR/release/xebec}
    [ -x "$XEBEC" ] || die "$XEBEC is missing, but needed to remove the proxy's rules: set XEBEC_BIN to a xebec binary"
    cut_power single
    "$XEBEC" proxy --clean-up
    # Pod routes have protocol number 118. The flush fails if a route disappears with its
    # pod's link at the same moment, so it is retried.
    eventually 10 "the routes of its pods are gone" ip route flush proto 118
    eventually 10 "the links of its pods are gone" remove_pod_links
    # The removal of the folder must not descend into a mounted volume.
    findmnt --raw --noheadings --output TARGET | awk -v dir="$DEMO_DIR/single/data/node/" 'index($0, dir) == 1' |
        sort --reverse | xargs --no-run-if-empty umount --lazy
    for logs in pods containers; do
        [ ! /var/log/$logs -ef "$DEMO_DIR/single/data/node/logs/$logs" ] || umount --lazy /var/log/$logs
    done
fi
for host in "${HOSTS[@]}"; do remove_host "$host"; done
ip link del "$BRIDGE" 2>/dev/null || true
# The raw device of a local disk has a second loop device on top.
find "$DEMO_DIR"/*/data/{,node/}local-path -maxdepth 2 -name disk.img -exec losetup -nO NAME -j {} \; 2>/dev/null |
    while read -r device; do
        mapfile -t pins < <(losetup -nO NAME -j "$device")
        losetup --detach "$device" "${pins[@]}"
    done || true
rm -rf "${DEMO_DIR:?}"
done_step
