# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034  # the guests expand the commands, and other files read the variables
# The cases of scripts/host-test.sh that begin on an earlier release. Both lists begin on hosts without Xebec.

# Release 0.1.0. Its shims are too old to be kept.
FIRST_RELEASE=2ec7fc9

ROLLING_UPGRADE_CASES=(
    previous_release_forms_a_cluster
    rolling_upgrade_keeps_pods_and_connections
    previous_package_takes_the_hosts_back
    upgrade_is_finished_only_after_the_last_node
    purge_keeps_only_the_backups
)

JUMP_CASES=(
    single_host_jumps_from_the_first_release
    stored_workloads_come_to_life
)

ECHO_PORT=30007
# The file descriptors of connections from outside, one through each guest's proxy.
CONNECTIONS=()

open_connections() {
    local guest connection
    on 1 xctl apply -f - <<EOF
apiVersion: v1
kind: Pod
metadata: {name: echo, labels: {app: echo}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: echo, image: nginx, command: [/bin/busybox, nc, -ll, -p, "7", -e, /bin/cat]}]
---
apiVersion: v1
kind: Service
metadata: {name: echo}
spec: {type: NodePort, selector: {app: echo}, ports: [{port: 7, nodePort: $ECHO_PORT}]}
EOF
    for guest in 1 2; do
        await "guest $guest echoes" echoes_on_new_connection $guest
        exec {connection}<>"/dev/tcp/10.0.2.1$guest/$ECHO_PORT"
        CONNECTIONS[guest]=$connection
    done
}

close_connections() {
    local connection
    for connection in "${CONNECTIONS[@]}"; do exec {connection}>&-; done
}

# echoes DESCRIPTOR: in a subshell, because a write to a broken connection ends its process.
echoes() (echo ping >&"$1" && read -r -t 60 -u "$1" answer && [ "$answer" = ping ])

echoes_on_new_connection() { echoes 3 3<>"/dev/tcp/10.0.2.1$1/$ECHO_PORT"; }

# runs_installed_binary GUEST: its services and its only proxy do.
runs_installed_binary() {
    on "$1" bash -eux <<'EOF'
cmp "/proc/$(pgrep -f '^/xebec proxy')/exe" /usr/bin/xebec
for pid in $(systemctl show -P MainPID xebec xebec-master xebec-node); do
    [ "$pid" = 0 ] || cmp "/proc/$pid/exe" /usr/bin/xebec
done
EOF
}

# switch_package GUEST DEB: installs it, and checks that all pods and connections have outlived that.
switch_package() {
    local before guest
    before=$(web_server_pids 1 && web_server_pids 2)
    on "$1" apt-get install -y --allow-downgrades "./$2"
    await "guest $1 runs the binary of $2" runs_installed_binary "$1"
    await_all_answers
    [ "$(web_server_pids 1 && web_server_pids 2)" = "$before" ] || die "$2 on guest $1 has restarted a container"
    for guest in 1 2; do
        echoes "${CONNECTIONS[guest]}" || die "$2 on guest $1 has broken the connection through guest $guest"
    done
}

# finish_is_refused NAME: because of this master or node. A failure for another reason is tried again.
finish_is_refused() {
    await "finish-upgrade names $1" on 1 "! xctl cluster finish-upgrade &>output || touch finished
        cat output; [ -e finished ] || grep 'cannot finish the upgrade.*\\b$1\\b' output"
    on 1 test ! -e finished || die "the upgrade was finished while $1 ran $PREVIOUS_VERSION"
}

previous_release_forms_a_cluster() {
    local guest
    for guest in 1 2; do
        "$ROOT/scripts/released-package.sh" "$PREVIOUS_RELEASE" "$PREVIOUS_VERSION" | on $guest 'cat >previous.deb'
        use_registry $guest
    done
    serve_a_web_page previous.deb
    on 2 apt-get install ./previous.deb
    second_host_joins_by_the_printed_command
    add_second_master
    open_connections
}

rolling_upgrade_keeps_pods_and_connections() {
    switch_package 1 xebec.deb
    finish_is_refused m2
    switch_package 2 xebec.deb
}

previous_package_takes_the_hosts_back() {
    on 1 xctl create configmap upgraded --from-literal=state=kept
    switch_package 2 previous.deb
    switch_package 1 previous.deb
    on 1 xctl get configmap upgraded -o 'jsonpath={.data.state}' | grep -x kept
}

upgrade_is_finished_only_after_the_last_node() {
    local node
    node=$(on 1 xctl get nodes -o wide | awk '/10\.0\.2\.12/ { print $1 }')
    remove_second_master
    switch_package 1 xebec.deb
    finish_is_refused "${node:?}"
    switch_package 2 xebec.deb
    await "the upgrade is finished" on 1 xctl cluster finish-upgrade
    await_all_answers
    close_connections
}

# Release 0.1.0 stores these without acting on them. It refuses the mount of a claim template.
stored_workloads() {
    local container='name: app, image: nginx, imagePullPolicy: Never'
    local job="{template: {spec: {restartPolicy: Never, containers: [{$container, command: [sh, -c, exit]}]}}}"
    cat <<EOF
{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: $job}
---
{apiVersion: batch/v1, kind: CronJob, metadata: {name: often}, spec: {schedule: "* * * * *", jobTemplate: {spec: $job}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{$container, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
EOF
}

# Runs its binary on guest 2, with a Deployment and the stored workloads.
start_first_release() {
    local xctl='xebec ctl --kubeconfig /var/lib/xebec/admin.kubeconfig'
    on 2 install /dev/stdin /usr/local/bin/xebec <"$("$ROOT/scripts/released-binary.sh" $FIRST_RELEASE)"
    on 2 install -D nginx.tar images/nginx.tar
    on 2 'cat >/etc/systemd/system/xebec.service; iptables -P FORWARD ACCEPT; systemctl daemon-reload; systemctl start xebec' \
        <<<$'[Service]\nExecStart=/usr/local/bin/xebec up --images /root/images'
    await "the release answers" on 2 "$xctl create deployment nginx --image=nginx"
    await "its pod runs" on 2 "$xctl rollout status deployment/nginx"
    stored_workloads | on 2 "$xctl apply -f -"
}

single_host_jumps_from_the_first_release() {
    local old restarted
    start_first_release
    old=$(web_server_pids 2)
    use_registry 2
    on 2 'rm /etc/systemd/system/xebec.service; archive/install.sh; systemctl enable xebec'
    await "the container of the old shim has ended" on 2 "[ ! -e /proc/$old ]"
    # An emulated host that restarts all its pods may answer too late, with or without the Service.
    await "the Service exists" on 2 'xctl get service nginx || xctl expose deployment nginx --port=80 --type=LoadBalancer'
    await "port 80 answers" serves_port_80 2
    restarted=$(web_server_pids 2)
    on 2 systemctl restart xebec
    await "the pod reaches its Service" on 2 xctl exec deployment/nginx -- wget -qO- nginx
    on 2 'cat /var/log/containers/nginx-*_default_nginx-*.log'
    [ "$(web_server_pids 2)" = "$restarted" ] || die "the container was restarted a second time"
}

stored_workloads_come_to_life() {
    await "the Job completes" on 2 "xctl get job once -o json | jq -e '.status.succeeded == 1'"
    await "the StatefulSet has its volume" on 2 xctl exec db-0 -- mkdir -p /data/folder
    await "the CronJob runs" on 2 "xctl get cronjob often -o json | jq -e .status.lastSuccessfulTime"
    # A pod that ends by itself would hold up a later upgrade.
    on 2 xctl delete cronjob often
    # A purge would keep the files of the claim.
    on 2 'xctl delete statefulset db; xctl delete pvc data'
    await "the volume is gone" on 2 "xctl get pv -o json | jq -e '.items | length == 0'"
}
