# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034  # the guests expand the commands, and host-cases.sh reads NETWORK_CASES
# The cases of scripts/host-test.sh in which real programs change the hosts' networks.

NETWORK_CASES=(
    saved_ruleset_loads
    containers_of_docker_reach_services
    wg_quick_takes_all_traffic
    dnsmasq_and_resolved_answer_pods
    network_manager_leaves_the_pods_alone
    peer_of_tailscale_reaches_a_published_port
)

on_both() {
    on 1 "$1"
    on 2 "$1"
}

saved_ruleset_loads() {
    on_both '{ echo flush ruleset; nft list ruleset; } | nft -f -'
    await_all_answers
}

containers_of_docker_reach_services() {
    local guest service
    service=$(on 1 xctl get service nginx -o 'jsonpath={.spec.clusterIP}')
    for guest in 1 2; do
        on $guest 'systemctl start docker; modprobe br_netfilter; tar -cC image . | docker import - tools'
        # Docker adds this rule from version 28 on. Debian's is older.
        on $guest 'iptables -t raw -A PREROUTING -d 172.17.0.2 ! -i docker0 -j DROP'
        await "a container on guest $guest reaches the Service" on $guest \
            "docker run --rm --pull never tools wget -qO- $service 10.0.2.1$guest | xargs | grep 'welcome welcome'"
    done
    await_all_answers
    on_both 'systemctl stop docker.socket docker containerd; ip link del docker0; nft flush ruleset'
}

# start_wg_quick GUEST PEER ALLOWED_ADDRESSES
start_wg_quick() {
    on "$1" 'cat >/etc/wireguard/wg0.conf; wg-quick up wg0 2>&1' <<EOF
[Interface]
Address = 192.168.77.$1/24
ListenPort = 51820
PrivateKey = $(on "$1" cat wg.key)
[Peer]
PublicKey = $(on "$2" 'wg pubkey <wg.key')
Endpoint = 10.0.2.1$2:51820
AllowedIPs = $3
EOF
}

wg_quick_takes_all_traffic() {
    on_both 'umask 77; wg genkey >wg.key'
    start_wg_quick 1 2 0.0.0.0/0
    start_wg_quick 2 1 192.168.77.0/24
    await "the VPN's peer is seen as itself" on 2 'curl -sS -m 10 192.168.77.1/cgi-bin/peer | grep -F 192.168.77.2'
    await_all_answers
    on_both 'wg-quick down wg0 2>&1'
}

pods_resolve() {
    on 1 'pods=$(xctl get pods -l app=peer -o name); for pod in $pods; do xctl exec $pod -- timeout 20 wget -qO-' "$1; done"
}

dnsmasq_and_resolved_answer_pods() {
    on_both 'printf "%s\n" no-resolv local=/test/ address=/first.test/10.0.2.11 >/etc/dnsmasq.d/test
        systemctl start dnsmasq; cp /etc/resolv.conf .; echo nameserver 127.0.0.1 >/etc/resolv.conf'
    await "pods get the answers of dnsmasq" pods_resolve first.test
    on 1 'sed -i s/first/second/ /etc/dnsmasq.d/test; systemctl restart dnsmasq'
    on 2 'systemctl stop dnsmasq; systemctl start systemd-resolved; resolvectl dns eth0 10.0.2.11
        cp /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf'
    await "pods get the answers of the server behind systemd-resolved" pods_resolve second.test
    await_all_answers
    on_both 'systemctl stop dnsmasq systemd-resolved; cp resolv.conf /etc'
}

network_manager_leaves_the_pods_alone() {
    on_both 'cp /etc/resolv.conf .; systemctl start NetworkManager'
    on 1 xctl delete pods -l app=peer
    # The reboot's case looks for this mark of their preStop hook.
    on_both 'rm /var/tmp/stopped'
    await_all_answers
    keeps_the_pods 'systemctl restart NetworkManager'
    on_both 'systemctl stop NetworkManager; cp --remove-destination resolv.conf /etc'
}

# The control server and the peer run on the same guest. The peer has a network stack of its own, behind SOCKS.
peer_of_tailscale_reaches_a_published_port() {
    local daemon='tailscaled --no-logs-no-support --state mem:'
    local up='up --login-server http://127.0.0.1:9911 --accept-dns=false --timeout 60s'
    tar -cC "$TAILSCALE" . | on 1 tar -xC /usr/local/bin
    on 1 systemd-run -qu vpn-control testcontrol
    on 1 "systemd-run -qu vpn-peer $daemon --socket /run/peer --tun userspace-networking --socks5-server localhost:1080"
    await "the peer has logged in" on 1 "tailscale --socket /run/peer $up"
    on 1 "sysctl net.ipv4.conf.all.src_valid_mark=0; systemd-run -qu vpn-host $daemon"
    await "the host has logged in" on 1 "tailscale $up"
    await "the peer is seen as itself" on 1 \
        'curl -sS -m 20 --socks5 localhost:1080 $(tailscale ip -4)/cgi-bin/peer | grep -F $(tailscale --socket /run/peer ip -4)'
    on 1 'ip rule | grep "lookup 52"; grep 1 /proc/sys/net/ipv4/conf/all/src_valid_mark'
    await_all_answers
    on 1 'systemctl stop "vpn-*"'
}
