# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034  # the guests expand the commands, and host-test.sh reads HOST_CASES
# The cases of scripts/host-test.sh. Each one builds on those before it.

HOST_CASES=(
    package_serves_a_web_page_in_five_commands
    "${POD_CASES[@]}"
    wrong_token_changes_nothing
    second_host_joins_by_the_printed_command
    pods_have_their_cgroup_settings
    exec_enters_a_pod_with_its_own_cgroups
    restart_keeps_the_pods
    "${NETWORK_CASES[@]}"
    firewall_policy_drop_cuts_nothing_off
    network_policy_closes_and_opens_the_pods
    kernel_wireguard_carries_the_pods
    package_upgrade_keeps_the_pods
    "${UPGRADE_CASES[@]}"
    service_takes_a_backup
    reboot_stops_pods_gracefully_and_brings_them_back
    second_master_joins_and_leaves
    removal_keeps_only_the_data
    node_joins_again_after_a_restore_of_old_keys
    purge_keeps_only_the_backups
    "${ROLLING_UPGRADE_CASES[@]}"
    "${JUMP_CASES[@]}"
    one_command_installs_an_archive
    archive_purge_keeps_only_the_backups
)

serves_port_80() { [ "$(curl -sS --max-time 10 "http://10.0.2.1$1")" = welcome ]; }

# Each pod of the DaemonSet calls the other directly, and the Service by name. Both see its own address.
pods_reach_each_other() {
    on 1 bash -eux <<'EOF'
set -- $(xctl get pods -l app=peer -o jsonpath='{.items[*].metadata.name} {.items[*].status.podIP}')
[ $# = 4 ]
seen_as() { xctl exec "$1" -- sh -c "for host in $2 nginx; do timeout 20 wget -qO- \$host/cgi-bin/peer; done" | xargs; }
[ "$(seen_as "$1" "$4")" = "$3 $3" ]
[ "$(seen_as "$2" "$3")" = "$4 $4" ]
EOF
}

await_all_answers() {
    await "the pods reach each other" pods_reach_each_other
    await "guest 1 serves port 80" serves_port_80 1
    await "guest 2 serves port 80" serves_port_80 2
}

web_server_pids() { on "$1" 'pgrep -f "^/bin/sh /serve"'; }

# keeps_the_pods COMMAND: runs it on both guests.
keeps_the_pods() {
    local before
    before=$(web_server_pids 1 && web_server_pids 2)
    on 1 "$1"
    on 2 "$1"
    await_all_answers
    [ "$(web_server_pids 1 && web_server_pids 2)" = "$before" ] || die "a container was restarted"
}

assert_nothing_runs() {
    local leftovers
    leftovers=$(on "$1" bash <<'EOF'
pgrep -af 'xebec|httpd' | grep -vF '[kworker/'
{ cat /proc/mounts; ip link; ip route show table all; nft list ruleset; } | grep -E 'xebec|xbc|/var/log/(pods|containers)|10\.4[23]\.|255\.120'
ip rule | grep fwmark
find /sys/fs/cgroup /run -name '*xebec*' ! -path '/run/systemd/*'
EOF
    )
    [ -z "$leftovers" ] || die "left behind: $leftovers"
}

assert_no_files() { on "$1" '! find /etc /usr /var/lib -name "*xebec*" -o -name "*xctl*" | grep . >&2'; }

# assert_purge GUEST COMMAND: afterwards it deletes what was kept, because later cases need a host without Xebec.
assert_purge() {
    on "$1" 'sha256sum /etc/xebec/backup.passphrase $(ls /var/lib/xebec/backups/*.backup 2>/dev/null) >kept.sha256'
    on "$1" "$2"
    assert_nothing_runs "$1"
    on "$1" 'sha256sum --check kept.sha256 && rm -rf /etc/xebec/backup.passphrase /var/lib/xebec/backups'
    on "$1" 'rmdir /etc/xebec && { [ ! -e /var/lib/xebec ] || rmdir /var/lib/xebec; }'
    assert_no_files "$1"
}

package_serves_a_web_page_in_five_commands() { serve_a_web_page xebec.deb; }

# serve_a_web_page DEB
serve_a_web_page() {
    on 1 apt-get install "./$1"
    on 1 xebec check
    on 1 systemctl enable --now xebec
    on 1 xctl create deployment nginx --image=nginx
    on 1 xctl expose deployment nginx --port=80 --type=LoadBalancer
    await "port 80 answers" on 1 'curl -sS --max-time 10 localhost | grep welcome'
}

wrong_token_changes_nothing() {
    on 2 apt-get install ./xebec.deb
    local output
    if output=$(on 2 "$(on 1 xctl token create --print-join-command)0" 2>&1); then die "the host joined"; fi
    [[ $output == *'xebec-node.service failed: join: '*token* ]] || die "unclear error: $output"
    on 2 'cmp /etc/xebec/node.toml /usr/share/xebec/node.toml; ! systemctl is-active xebec-node'
}

second_host_joins_by_the_printed_command() {
    # `script` gives xctl a terminal.
    on 2 "$(on 1 'script -qc "xctl token create" /dev/null' </dev/null | grep 'xebec join' | tr -d '\r')"
    on 2 '{ xebec up || true; } 2>&1 | grep "a node of an existing cluster"'
    on 1 xctl apply -f - <<'EOF'
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: peer}
spec:
  selector: {matchLabels: {app: peer}}
  template:
    metadata: {labels: {app: peer}}
    spec:
      volumes: [{name: host, hostPath: {path: /var/tmp}}]
      containers:
      - name: web
        image: nginx
        resources: {limits: {memory: 64Mi}}
        volumeMounts: [{name: host, mountPath: /host}]
        # Longer than logind waits by default.
        lifecycle: {preStop: {exec: {command: [sh, -c, "sleep 8; echo >/host/stopped"]}}}
EOF
    await_all_answers
}

pods_have_their_cgroup_settings() {
    on 2 bash -eu <<'EOF'
systemctl daemon-reload
cd "/sys/fs/cgroup$(cut -d: -f3 "/proc/$(pgrep -ox httpd)/cgroup")"
diff <(cat memory.max memory.swap.max memory.oom.group | xargs) <(echo 67108864 0 1) >&2
grep -qv max ../../memory.max
diff ../../cpu.weight /sys/fs/cgroup/xebec/cpu.weight >&2
# The service has only the agent and its launcher, whose forks have left.
agent=$(systemctl show -P MainPID xebec-node)
launcher=$(pgrep --parent "$agent" --full 'shim --pods-in')
diff <(sort /sys/fs/cgroup/system.slice/xebec-node.service/cgroup.procs) <(printf '%s\n' "$agent" "$launcher" | sort) >&2
EOF
}

# The pod moves into a child cgroup and enables a controller, as systemd and Docker do.
exec_enters_a_pod_with_its_own_cgroups() {
    on 1 xctl apply -f - <<'EOF'
apiVersion: v1
kind: Pod
metadata: {name: nested}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: init
    image: nginx
    securityContext: {privileged: true}
    command: [sh, -ec, "cd /sys/fs/cgroup$(cut -d: -f3 /proc/1/cgroup); mkdir init; echo 1 >init/cgroup.procs; echo +memory >cgroup.subtree_control; exec sleep 999"]
EOF
    await "exec works" on 1 'xctl exec nested -- cat /proc/self/cgroup | grep -x 0::/xebec/.*/init'
    on 1 'findmnt /sys/fs/cgroup | grep nsdelegate'
    on 1 xctl delete pod nested
}

restart_keeps_the_pods() { keeps_the_pods 'systemctl try-restart xebec xebec-node'; }

# As Docker and ufw leave a host, with only ssh and the masters' ports open.
firewall_policy_drop_cuts_nothing_off() {
    keeps_the_pods 'iptables -P FORWARD DROP
        iptables -A INPUT -i lo -j ACCEPT
        iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
        iptables -A INPUT -p tcp -m multiport --dports 22,6443,6444 -j ACCEPT
        iptables -P INPUT DROP'
    on 1 iptables -S
}

allow_only_port() {
    on 1 xctl apply -f - <<EOF
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec: {podSelector: {}, ingress: [{ports: [{port: $1}]}]}
EOF
}

# The policy stays, so that the reboot and the removal meet its table.
network_policy_closes_and_opens_the_pods() {
    allow_only_port 81
    await "the Service refuses pods" on 1 'grep "Connection refused" <(xctl exec daemonset/peer -- wget -qO- nginx 2>&1)'
    allow_only_port 80
    await_all_answers
}

# The second guest cannot load the module, so the two implementations meet.
kernel_wireguard_carries_the_pods() {
    # wg-quick has loaded the module.
    on 2 'modprobe -r wireguard; echo "install wireguard /bin/false" >/etc/modprobe.d/no-wireguard.conf'
    on 1 'sed -i "s/^#encrypt_pod_traffic.*/encrypt_pod_traffic = true/" /etc/xebec/xebec.toml; systemctl restart xebec'
    await "guest 1 uses the kernel" on 1 'grep wireguard <(ip -d link show xebec.wg) && ! ip link show xebec.vxlan'
    await "guest 2 uses a TUN device" on 2 'grep -w tun <(ip -d link show xebec.wg) && ! ip link show xebec.vxlan'
    await_all_answers
}

# The node is away for longer than it takes to replace the pods of a lost one.
package_upgrade_keeps_the_pods() {
    local delay=/run/systemd/system/xebec-node.service.d/delay.conf
    printf '[Service]\nExecStartPre=/bin/sleep 15\n' | on 2 install -D -m 644 /dev/stdin $delay
    keeps_the_pods 'agent() { systemctl show -P MainPID xebec xebec-node; }
        before=$(agent); dpkg -i xebec.deb; [ "$(agent)" != "$before" ]'
    on 2 "rm $delay; systemctl daemon-reload"
    await "the agents withdraw their notices" on 1 'xctl get nodes -o json >nodes; ! grep agent-restarts-until nodes'
}

service_takes_a_backup() {
    on 1 'xctl backups now; xctl cluster backup verify /var/lib/xebec/backups/ --passphrase-file /etc/xebec/backup.passphrase'
}

reboot_stops_pods_gracefully_and_brings_them_back() {
    local guest
    for guest in 1 2; do on $guest test ! -e /var/tmp/stopped; done
    reboot_guest 2 &
    reboot_guest 1
    wait $!
    for guest in 1 2; do on $guest ls /var/tmp/stopped; done
    await_all_answers
}

add_second_master() {
    on 2 "$(on 1 xctl token create --master --print-join-command) --name m2"
    await "both masters vote" on 2 "xctl cluster status -o json | jq -e '[.masters[].voter] == [true, true]'"
}

remove_second_master() {
    on 1 xctl cluster remove-master m2
    on 2 systemctl disable --now xebec-master
}

second_master_joins_and_leaves() {
    add_second_master
    remove_second_master
    await_all_answers
}

removal_keeps_only_the_data() {
    on 1 apt-get remove -y xebec
    assert_nothing_runs 1
    on 1 'dpkg -i xebec.deb; systemctl enable --now xebec'
    await_all_answers
}

node_joins_again_after_a_restore_of_old_keys() {
    local certificate=/var/lib/xebec/node/pki/node.crt
    local backup='old-keys.backup --passphrase-file /etc/xebec/backup.passphrase'
    local before
    before=$(web_server_pids 2)
    # With its first token, which is still valid, the node would join again by itself.
    on 2 "cp $certificate old.crt; rm /etc/xebec/node.token"
    on 1 "xctl cluster backup $backup; xebec rotate-keys --overlap=0s"
    await "the node has a new certificate" on 2 "! cmp $certificate old.crt"
    on 1 "systemctl stop xebec; rm -r /var/lib/xebec/master; xctl cluster restore $backup; systemctl start xebec"
    await "the restored master answers" on 1 xctl get nodes
    on 2 "$(on 1 xctl token create --print-join-command)"
    await_all_answers
    grep -qFx "$before" <(web_server_pids 2) || die "the node kept none of its containers"
}

purge_keeps_only_the_backups() {
    local guest
    for guest in 1 2; do
        assert_purge $guest 'iptables -P FORWARD DROP; apt-get purge -y xebec'
    done
}

archive_purge_keeps_only_the_backups() { assert_purge 2 'archive/install.sh --purge'; }
