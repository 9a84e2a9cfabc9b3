# shellcheck shell=bash
# What other programs do to a host's network, for host_settings.rs. Each function runs on the node, once with
# FAMILY=4 and once with FAMILY=6. One that begins with `with_` is a row of the matrix.

# Each network is given by what its addresses begin with.
if [ "$FAMILY" = 4 ]; then
    IP=ip SUBNET=0/24 PODS=10.42.0.0/16 NEAR=10.42.0. FAR=10.42.1. SERVICES=10.43.0.
    LAN=10.99.0. DOCKER=172.17.0. VPN=100.64.0. POOL=198.51.100.
else
    IP=ip6 SUBNET=0/112 PODS=fd42::/96 NEAR=fd42:: FAR=fd42::1: SERVICES=fd43::
    LAN=2001:db8:99:: DOCKER=fd17:: VPN=fd7a:: POOL=2001:db8:51::
fi

ip() { command ip "-$FAMILY" "$@"; }
ip_in() { ip -n "$NETNS$1" "${@:2}"; }
iptables() { "${IP}tables-nft" "$@"; }
iptables_legacy() { "${IP}tables-legacy" --wait "$@"; }
once() { [ "$FAMILY" = 6 ] || "$@"; }

# add_address HOST LINK ADDRESS
add_address() { ip_in "$1" address replace "$3" dev "$2" nodad; }

# join HOST LINK NETWORK: the node gets address 1 on its LINK, and is the router of HOST, which gets address 9.
join() {
    add_address node "$2" "${3}1/${SUBNET#*/}"
    add_address "$1" eth0 "${3}9/${SUBNET#*/}"
    ip_in "$1" route replace default via "${3}1"
    link_local "$2"
}

# The kernel's own address is of no use for a second, and a router cannot find its neighbors without one.
link_local() { [ "$FAMILY" = 4 ] || add_address node "$1" fe80::1/64; }

add_link() {
    ip link add "$1" up type veth peer name eth0 netns "$NETNS$1"
    ip_in "$1" link set eth0 up
}

# add_bridge BRIDGE PORT
add_bridge() {
    ip link add "$1" up address ee:ee:ee:ee:ee:ee type bridge mcast_snooping 0
    ip link set "$2" master "$1"
}

add_ipv6_pod() {
    link_local "$1"
    add_address node "$1" $NEAR
    ip route add "$2" dev "$1"
    add_address "$1" eth0 "$2"
    ip_in "$1" route add default via fe80::1 dev eth0
}

prepare() {
    sysctl -e net.ipv6.conf.all.forwarding=1 net.bridge.bridge-nf-call-ip{,6}tables=0
    once add_link container
    once add_link vpn
    join outside outside $LAN
    join container container $DOCKER
    join vpn vpn $VPN
    ip route add default via ${LAN}9
    [ "$FAMILY" = 6 ] || return 0
    add_ipv6_pod pod1 ${NEAR}2
    add_ipv6_pod pod2 ${NEAR}3
    add_ipv6_pod pod3 ${FAR}2
}

# The rules of kube-proxy in short: translate the destination, and masquerade every client but another pod.
serve_by_dnat() {
    nft -f - <<E
table $IP kube {
    chain endpoints {
        meta l4proto { tcp, udp } th dport { 53, 30053 } dnat to ${NEAR}2 : 8080
        meta l4proto { tcp, udp } th dport { 54, 30054 } dnat to ${FAR}2 : 8080
    }
    chain services {
        $IP daddr { ${SERVICES}5, ${POOL}5 } jump endpoints
        fib daddr type local jump endpoints
    }
    chain prerouting { type nat hook prerouting priority -100; jump services; }
    chain output { type nat hook output priority -100; jump services; }
    chain postrouting {
        type nat hook postrouting priority 100
        ct status dnat $IP saddr != ${NEAR}3 snat to ${LAN}1
    }
}
E
}

with_nothing() { :; }

with_src_valid_mark() { sysctl net.ipv4.conf.all.src_valid_mark=1; }

with_marks_in_replies() { sysctl net.ipv4.tcp_fwmark_accept=1 net.ipv{4,6}.fwmark_reflect=1; }

with_tuned_sysctls() {
    sysctl net.ipv4.ip_early_demux=0 net.ipv4.tcp_syncookies=2 net.ipv{4,6}.ip_nonlocal_bind=1 \
        net.ipv4.conf.all.{route_localnet,accept_local,arp_ignore}=1
}

with_tailscale() {
    local mask=(--nfmask 0xff0000 --ctmask 0xff0000)
    with_src_valid_mark
    ip route add ${VPN}9 dev vpn table 52
    ip rule add pref 5210 fwmark 0x80000/0xff0000 lookup main
    ip rule add pref 5250 fwmark 0x80000/0xff0000 unreachable
    ip rule add pref 5270 lookup 52
    iptables -A INPUT -s $VPN$SUBNET ! -i vpn -j DROP
    iptables -A FORWARD -i vpn -j MARK --set-mark 0x40000/0xff0000
    iptables -t nat -A POSTROUTING -m mark --mark 0x40000/0xff0000 -j MASQUERADE
    iptables -t mangle -A PREROUTING -m conntrack --ctstate ESTABLISHED,RELATED -j CONNMARK --restore-mark "${mask[@]}"
    iptables -t mangle -A OUTPUT -m conntrack --ctstate NEW -m mark ! --mark 0/0xff0000 -j CONNMARK --save-mark "${mask[@]}"
}

# Its rules have no preference, so the kernel puts them before all others. Mullvad and NetworkManager route alike.
with_wg_quick_for_all_traffic() {
    with_src_valid_mark
    # The pool is on the node's link, and so is not sent to the VPN.
    ip route add $POOL$SUBNET dev outside
    ip route add default via ${VPN}9 table 51820
    ip rule add not fwmark 51820 table 51820
    ip rule add table main suppress_prefixlength 0
    iptables -t raw -A PREROUTING ! -i vpn -d ${VPN}1 -m addrtype ! --src-type LOCAL -j DROP
    iptables -t mangle -A PREROUTING -p udp -j CONNMARK --restore-mark
}

with_strongswan_routes() {
    ip route add ${VPN}9 dev vpn src ${LAN}1 table 220
    ip rule add pref 220 lookup 220
}

with_a_rule_that_none_can_precede() { ip rule add pref 0 lookup main; }

with_the_local_rule_moved_as_by_cilium() {
    ip rule add pref 100 lookup local
    ip rule del pref 0
}

with_routing_by_source() {
    ip route add default via ${VPN}9 table 101
    ip rule add pref 90 to $PODS lookup main
    ip rule add pref 101 from ${VPN}1 lookup 101
}

with_marks_overwritten() {
    iptables -t mangle -A PREROUTING -j MARK --set-mark 7
    iptables -t mangle -A OUTPUT -j MARK --set-mark 7
    ip rule add pref 1000 fwmark 7 lookup main
}

with_docker_28_guard() { iptables_legacy -t raw -A PREROUTING -d ${DOCKER}9 ! -i container -j DROP; }

# move_to_bridge BRIDGE HOST NETWORK
move_to_bridge() {
    sysctl net.bridge.bridge-nf-call-ip{,6}tables=1
    once add_bridge "$1" "$2"
    ip address flush dev "$2"
    join "$2" "$1" "$3"
}

with_docker() {
    move_to_bridge docker0 container $DOCKER
    iptables -t raw -A PREROUTING -d ${DOCKER}9 ! -i docker0 -j DROP
    iptables -t nat -A POSTROUTING -s $DOCKER$SUBNET ! -o docker0 -j MASQUERADE
}

with_libvirt() {
    move_to_bridge virbr0 container $DOCKER
    iptables -t nat -A POSTROUTING -s $DOCKER$SUBNET ! -d $DOCKER$SUBNET -p udp -j MASQUERADE --to-ports 1024-65535
    iptables -A FORWARD -o virbr0 -m conntrack ! --ctstate ESTABLISHED,RELATED -j REJECT
}

with_the_address_on_a_bridge() {
    move_to_bridge br0 outside $LAN
    ip route replace default via ${LAN}9
}

with_a_bridge_and_marks_overwritten() {
    with_the_address_on_a_bridge
    with_marks_overwritten
}

with_the_reverse_path_filter_of_firewalld() {
    nft "table inet firewalld { chain rpfilter { type filter hook prerouting priority 10;
        meta l4proto { tcp, udp } fib saddr . mark . iif oif missing drop; }; }"
}

with_the_reverse_path_filter_of_nixos() {
    iptables -t mangle -A PREROUTING ! -p icmpv6 -m rpfilter --validmark --invert -j DROP
}

with_invalid_packets_dropped() {
    iptables -t mangle -A PREROUTING -m conntrack --ctstate INVALID -j DROP
    iptables -t mangle -A PREROUTING -p tcp ! --syn -m conntrack --ctstate NEW -j DROP
}

with_the_divert_rule_of_a_transparent_proxy() {
    iptables -t mangle -A PREROUTING -p tcp -m socket --transparent -j MARK --set-mark 1
    ip route add local default dev lo table 100
    ip rule add pref 100 fwmark 1 lookup 100
}

# The host's blocklists must see the destination that a client has called.
with_only_known_destinations_allowed() {
    nft "table $IP guard { chain guard { type filter hook prerouting priority -150;
        iifname outside meta l4proto { tcp, udp } $IP daddr != { ${SERVICES}5, ${POOL}5, ${LAN}1 } drop; }; }"
}

with_a_saved_ruleset_loaded() {
    { echo flush ruleset && nft list ruleset; } | nft -f -
}
