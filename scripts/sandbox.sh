#!/usr/bin/env bash
# Runs a command as if it had the machine to itself, so that several test clusters run side by side.
#
#   sandbox.sh COMMAND…
#
# The command has its own processes, mounts, cgroups, /run and /var/log, and a network with no route
# out. All of that ends with it. Other files are the machine's: this is no protection against the command.
#
# It gets these variables:
#   XEBEC_SANDBOX        the sandbox's name, which its cgroups and its folder in /var/tmp have too
#   XEBEC_DEMO_DIR       a place in that folder for scripts/up.sh
#   XEBEC_OUTER_NETWORK  the caller's network namespace, for `nsenter --net` around a download
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/hosts.sh
source "$(dirname "$0")/hosts.sh"

ADDRESS=10.96.0.2/24

# Prints the mount point, the type and the options of each cgroup hierarchy.
list_hierarchies() {
    findmnt --raw --noheadings --uniq --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS | grep ^/sys/fs/cgroup
}

# create_cgroup HIERARCHY
create_cgroup() {
    local cgroup=$1/$XEBEC_SANDBOX controllers setting
    mkdir "$cgroup"
    if [ -e "$1/cgroup.controllers" ]; then
        read -ra controllers <"$1/cgroup.controllers" || true
        echo "${controllers[@]/#/+}" >"$1/cgroup.subtree_control"
    elif [ -e "$1/cpuset.cpus" ]; then
        # On cgroup v1, a new cpuset has no CPU and no memory.
        for setting in cpuset.cpus cpuset.mems; do cat "$1/$setting" >"$cgroup/$setting"; done
    fi
}

remove_sandbox() {
    local hierarchy
    trap '' INT TERM
    # The command may have ended.
    kill -9 %1 2>/dev/null || true
    while read -r hierarchy _; do
        eventually 20 "the cgroup $hierarchy/$XEBEC_SANDBOX is gone" remove_cgroup "$hierarchy/$XEBEC_SANDBOX"
    done < <(list_hierarchies)
    rm -rf "${FOLDER:?}"
}

join_new_cgroups() {
    local hierarchy
    while read -r hierarchy _; do
        create_cgroup "$hierarchy"
        echo $$ >"$hierarchy/$XEBEC_SANDBOX/cgroup.procs"
    done < <(list_hierarchies)
}

# A new /sys shows the sandbox's links and cgroups.
mount_sys() {
    local hierarchies hierarchy type options
    hierarchies=$(list_hierarchies)
    umount --lazy /sys
    mount -t sysfs sysfs /sys
    [[ $hierarchies = "/sys/fs/cgroup "* ]] || mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
    while read -r hierarchy type options; do
        mkdir -p "$hierarchy"
        mount -t "$type" -o "$options" "$type" "$hierarchy"
        if [ "$type" = cgroup2 ]; then
            # A cgroup that has processes cannot pass controllers on to its children.
            mkdir "$hierarchy/init"
            echo $$ >"$hierarchy/init/cgroup.procs"
        fi
    done <<<"$hierarchies"
}

mount_private_folders() {
    local resolv_conf resolvers
    resolv_conf=$(realpath /etc/resolv.conf)
    resolvers=$(cat "$resolv_conf")
    mount -t tmpfs -o mode=755 tmpfs /run
    mount -t tmpfs -o mode=755 tmpfs /var/log
    # Under systemd-resolved, the file was in /run.
    [ -e "$resolv_conf" ] || install -D -m 644 /dev/stdin "$resolv_conf" <<<"$resolvers"
}

# Like a server, the sandbox has an address and a default route. Nothing answers behind it.
create_network() {
    export XEBEC_OUTER_NETWORK=/run/outer-network
    touch $XEBEC_OUTER_NETWORK
    mount --no-canonicalize --bind /proc/self/fd/3 $XEBEC_OUTER_NETWORK
    exec 3<&-
    ip -batch - <<END
link set lo up
link add eth0 type bridge
link set eth0 addrgenmode none
link set eth0 up
address add $ADDRESS dev eth0
route add default dev eth0
END
}

# The script calls itself twice, as process 1 of the sandbox.
case $$:${1:-} in
*: | *:-h | *:--help) usage ;;
1:--join-cgroups)
    join_new_cgroups
    # They become the roots of the new cgroup namespace.
    exec unshare --cgroup "$0" --run "${@:2}"
    ;;
1:--run)
    mount_sys
    mount_private_folders
    create_network
    # Without `exec`, this shell stays process 1 and reaps the orphans.
    "${@:2}"
    ;;
*)
    need_root
    # Short, because it holds Unix sockets.
    FOLDER=$(mktemp -d /var/tmp/xebec-XXXXXX)
    chmod 755 "$FOLDER"
    export XEBEC_SANDBOX=${FOLDER##*/} XEBEC_DEMO_DIR=$FOLDER/demo
    trap remove_sandbox EXIT
    trap 'exit 130' INT TERM
    # In the background, so that a signal interrupts the wait. `env` undoes that bash has such a job ignore two signals.
    env --default-signal=INT,QUIT unshare --ipc --mount --net --pid --uts --mount-proc --kill-child \
        "$0" --join-cgroups "$@" <&0 3</proc/self/ns/net &
    wait $!
    ;;
esac
