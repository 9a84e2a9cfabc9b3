#!/usr/bin/env bash
# A cluster whose only nodes are two emulated hosts with systemd and cgroup v2, for tests that enter a host.
# The master runs beside them. `cargo xtask conformance --guests` runs this script.
#
#   guest-cluster.sh --prepare       makes the guests' disk, which needs the network
#   guest-cluster.sh XEBEC IMAGES    boots the cluster inside scripts/sandbox.sh, with which it ends
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/guests.sh
source "$ROOT/scripts/guests.sh"

GUEST_SYSTEMS=([1]=bookworm-amd64 [2]=bookworm-amd64)

xctl() { "$XEBEC" ctl --kubeconfig "$WORK/admin.kubeconfig" "$@"; }

# Under emulation, unpacking the images would take minutes.
make_data_disk() {
    local archive
    # A test finds the agent by this name.
    install -D "$XEBEC" "$WORK/disk/kubelet"
    for archive in "$ARCHIVES"/{agnhost,busybox,glibc-dns-testing,nginx,pause}:*.tar; do
        "$XEBEC" image import --data-dir "$WORK/disk/node" "$archive"
    done
    GUEST_DATA_DISK=$WORK/disk.img
    mkfs.ext4 -q -d "$WORK/disk" "$GUEST_DATA_DISK" 10G
}

start_master() {
    mkdir "$WORK/m1"
    cat >"$WORK/m1.toml" <<EOF
name = "m1"
bootstrap = true
data_dir = "$WORK/m1/data"
admin_kubeconfig = "$WORK/admin.kubeconfig"
client_address = "10.0.2.1:6443"
peer_address = "10.0.2.1:6444"
cluster = { node_timeout_seconds = 60, disable = ["ingress"] }
EOF
    "$XEBEC" master --config "$WORK/m1.toml" </dev/null &>"$WORK/m1/log" &
    await "the master answers" xctl cluster status
}

# start_node GUEST
start_node() {
    xctl token create | on "$1" 'mount /dev/vdb /srv; install -m 600 /dev/stdin /srv/token'
    on "$1" 'cat >/srv/node.toml' <<EOF
name = "n$1"
data_dir = "/srv/node"
address = "10.0.2.1$1"
masters = ["10.0.2.1:6443"]
token_file = "/srv/token"
EOF
    on "$1" systemd-run --quiet --unit xebec-node -p Delegate=yes -p TasksMax=infinity -p LimitNOFILE=1048576 \
        /srv/kubelet node --config /srv/node.toml
}

if [ "$*" = --prepare ]; then
    make_guest_images
    exit
fi
[ $# = 2 ] || { usage && exit 2; }
[ -n "${XEBEC_SANDBOX:-}" ] || die "run this in scripts/sandbox.sh"
XEBEC=$1 ARCHIVES=$2 WORK=$DEMO_DIR
make_data_disk
start_network
boot_guests
start_master
start_node 1
start_node 2
await "the nodes are Ready" xctl wait --for condition=Ready node/n1 node/n2
