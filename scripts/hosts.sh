# shellcheck shell=bash
# Creates and removes the hosts of the demo: network namespaces on one bridge.

# make_hosts: creates the bridge and each host's namespace and link, unless they exist.
make_hosts() {
    if ! ip link show "$BRIDGE" >/dev/null 2>&1; then
        ip link add "$BRIDGE" type bridge
        ip addr add 10.99.0.1/24 dev "$BRIDGE"
        ! has_ipv6 || ip addr add fd99::1/64 dev "$BRIDGE" nodad
        ip link set "$BRIDGE" up
    fi
    local host
    for host in "${HOSTS[@]}"; do make_host "$host"; done
}

has_ipv6() { grep -qs 0 /proc/sys/net/ipv6/conf/default/disable_ipv6; }

make_host() {
    local host=$1 ns=xeb-$1
    ip netns list | grep -qw "$ns" || ip netns add "$ns"
    ip link show "xebv-$host" >/dev/null 2>&1 && return
    ip link add "xebv-$host" type veth peer name eth0 netns "$ns"
    ip link set "xebv-$host" master "$BRIDGE" up
    ip -n "$ns" link set lo up
    ip -n "$ns" link set eth0 up
    if [ "$DEMO_FAMILY" = 4 ]; then
        ip -n "$ns" addr add "$(address "$host")/24" dev eth0
        ip -n "$ns" route add default via 10.99.0.1
    fi
    if has_ipv6; then
        ip -n "$ns" addr add "$(address "$host" 6)/64" dev eth0 nodad
        ip -n "$ns" route add default via fd99::1
    fi
}

# Filters paths of /proc/PID/environ. The machine sees the hosts in each sandbox too, but they are not its demo's.
skip_sandboxes() {
    if [ -n "${XEBEC_SANDBOX:-}" ]; then cat; else xargs --no-run-if-empty grep -Lzs ^XEBEC_SANDBOX=; fi
}

# processes_of HOST: prints the pids of all processes with its XEBEC_DEMO_HOST in their
# environment, and of their descendants.
processes_of() {
    local roots
    roots=$(grep -lzx "XEBEC_DEMO_HOST=$1" /proc/[0-9]*/environ 2>/dev/null | skip_sandboxes | cut -d/ -f3)
    [ -n "$roots" ] || return 0
    ps -e -o pid=,ppid= | awk -v roots="$roots" '
        BEGIN { n = split(roots, r, /[ \n]+/); for (i = 1; i <= n; i++) wanted[r[i]] = 1 }
        { pid[NR] = $1; parent[NR] = $2 }
        END {
            do {
                grew = 0
                for (i = 1; i <= NR; i++)
                    if (!(pid[i] in wanted) && (parent[i] in wanted)) { wanted[pid[i]] = 1; grew = 1 }
            } while (grew)
            for (p in wanted) print p
        }'
}

# cut_power HOST: removes its link and kills all its processes with SIGKILL.
cut_power() {
    ip link del "xebv-$1" 2>/dev/null || true
    local pids
    # Repeat, to catch processes that were forked during the previous pass.
    for _ in 1 2 3; do
        pids=$(processes_of "$1")
        [ -n "$pids" ] || break
        # shellcheck disable=SC2086  # each pid is an argument
        kill -9 $pids 2>/dev/null || true
    done
    # A backup may have paused pods. On cgroup v1, they die only once they are thawed.
    local state
    for state in "/sys/fs/cgroup/freezer/xebec/${1/single/n1}"/*/freezer.state; do
        echo THAWED 2>/dev/null >"$state" || true
    done
    rm -f "$DEMO_DIR/$1/pid"
}

# remove_host HOST: removes its processes, network namespace and cgroups.
remove_host() {
    cut_power "$1"
    eventually 5 "the processes of $1 are gone" no_processes "$1"
    ip netns del "xeb-$1" 2>/dev/null || true
    local tree
    for tree in /sys/fs/cgroup /sys/fs/cgroup/*; do
        [ -d "$tree/xebec/$1" ] || continue
        eventually 5 "the cgroup $tree/xebec/$1 is gone" remove_cgroup "$tree/xebec/$1"
        rmdir "$tree/xebec" 2>/dev/null || true
    done
}

# An orphaned TCP connection keeps its pod's namespace and link alive for a minute or more.
# Without one, the kernel may remove the link first, so a failed deletion is ignored.
remove_pod_links() {
    local link
    for link in $(ip -o link show type veth | grep -o 'xbc[0-9a-f]*'); do ip link del "$link" || true; done
    ! ip -o link show type veth | grep -q 'xbc[0-9a-f]'
}

no_processes() { [ -z "$(processes_of "$1")" ]; }

remove_cgroup() {
    find "$1" -depth -type d -delete 2>/dev/null
    [ ! -d "$1" ]
}
