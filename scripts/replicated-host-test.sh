#!/usr/bin/env bash
# Follows docs/storage/replicated.md on three stock Debian hosts with systemd. The first has the master, and no copy.
# `cargo xtask release-check replicated` builds the package and runs this script.
#
#   replicated-host-test.sh DEB
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/guests.sh
source "$ROOT/scripts/guests.sh"

[ $# = 1 ] || { usage && exit 2; }
DEB=$(realpath "$1")
GUEST_SYSTEMS=([1]=bookworm-amd64 [2]=bookworm-amd64 [3]=bookworm-amd64)
CASES=(
    hosts_form_a_cluster
    database_gets_two_copies
    each_host_loses_its_power
    a_reboot_hands_the_volume_over
    nfs_share_survives_its_server
)
need_root

# The manual's image has the same packages, and a whole system around them.
pack_images() {
    export XEBEC_BIN=$WORK/deb/usr/bin/xebec
    dpkg-deb --extract "$DEB" "$WORK/deb"
    "$ROOT/scripts/postgres-image.sh" "$WORK/postgres.tar"
    mmdebstrap --quiet --variant=extract --include=nfs-ganesha,nfs-ganesha-vfs,netbase bookworm "$WORK/ganesha"
    rm -rf "$WORK"/ganesha/usr/{share,lib/python*,lib/*/gconv} "$WORK"/ganesha/{dev,var/cache}
    install -D /bin/busybox "$WORK/ganesha/bin/cat"
    ln -s /proc/mounts "$WORK/ganesha/etc/mtab"
    "$XEBEC_BIN" image pack "$WORK/ganesha" --name nfs-ganesha:1 --output "$WORK/ganesha.tar"
}

# The test runs in namespaces of its own: the guests reach nothing else, and every process ends with it.
if [ $$ != 1 ]; then
    install_packages busybox-static:/bin/busybox postgresql:psql
    make_guest_images
    WORK=$(mktemp -d)
    trap 'rm -rf "$WORK"' EXIT
    pack_images >/dev/null
    (cd "$WORK" && apt-get download -qq -o APT::Sandbox::User=root drbd-utils)
    WORK=$WORK unshare --net --pid --kill-child "$0" "$@"
    exit
fi
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
export KUBECONFIG=$WORK/kubeconfig PATH=$WORK/deb/usr/bin:$PATH

finish() {
    [ $? != 0 ] || return 0
    xctl get pods,pvc,events -o wide >&2 || true
    for guest in 1 2 3; do on $guest "journalctl -u 'xebec*' -n 80 --no-pager; cat /proc/drbd" >&2 || true; done
    echo "FAILED: $STEP" >&2
}
trap finish EXIT
trap 'exit 130' INT TERM

# manual_block HEADING: the first block of YAML below it.
manual_block() { sed -n "/^## $1/,\$p" "$ROOT/docs/storage/replicated.md" | awk '/^```/ && found { exit } found; /^```yaml/ { found = 1 }'; }

# guest_of POD: the number of its host.
guest_of() { xctl get pod "$1" -o 'jsonpath={.spec.nodeName}' | tr -d n; }

has_two_copies() { [ "$(xctl volume list | grep -c "^$1 .*, current")" = 2 ]; }

# Three emulated hosts on few cores miss the heartbeats of the default.
hosts_form_a_cluster() {
    local guest
    for guest in 1 2 3; do
        on $guest 'cat >xebec.deb' <"$DEB"
        on $guest 'cat >drbd-utils.deb' <"$WORK"/drbd-utils_*.deb
        on $guest 'apt-get install -y --no-install-recommends ./xebec.deb ./drbd-utils.deb 2>&1; xebec check | tail -n 1 | grep -v install'
    done
    on 1 'sed -i "/^\[cluster\]/a node_timeout_seconds = 20\neviction_timeout_seconds = 20" /etc/xebec/xebec.toml
        systemctl enable --now xebec 2>&1'
    await "the first master answers" on 1 xctl get nodes
    for guest in 2 3; do
        on $guest "$(on 1 xctl token create --print-join-command) --name n$guest"
    done
    on 1 cat /etc/xebec/admin.kubeconfig >"$KUBECONFIG"
    await "the nodes are ready" xctl wait node n1 n2 n3 --for condition=Ready
    xctl cordon n1
    xctl image push "$WORK/postgres.tar"
}

# sql STATEMENT: through the Service's port on the first host.
sql() {
    PGPASSWORD=three-masts timeout 30 psql -XqtAc "$1" \
        'host=10.0.2.11 port=30432 user=postgres connect_timeout=20'
}

count_commits() {
    local number=0
    while :; do
        if sql "insert into commits values ($((number += 1)))" 2>/dev/null; then echo "$number" >>"$WORK/commits"; fi
        sleep 2
    done
}

commits_exceed() { [ "$(wc -l <"$WORK/commits")" -gt "$1" ]; }

assert_commits_go_on() {
    await "the client commits" commits_exceed $(($(wc -l <"$WORK/commits") + 2))
    sort "$WORK/commits" >"$WORK/confirmed"
    await "the database answers" sql 'select * from commits'
    [ -z "$(sort "$WORK/output" | comm -13 - "$WORK/confirmed")" ] || die "a confirmed commit is lost"
}

database_gets_two_copies() {
    manual_block 'Set it up' | sed s/10Gi/160Mi/ | xctl apply -f -
    xctl apply -f - <<'END'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: postgres
        image: xebec.local/postgres:1
        env: [{name: POSTGRES_PASSWORD, value: three-masts}]
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {type: NodePort, selector: {app: db}, ports: [{port: 5432, nodePort: 30432}]}
END
    await "the database starts" sql 'create table if not exists commits (number int)'
    # The image does not sync a new database.
    xctl exec db-0 -- sync
    touch "$WORK/commits"
    count_commits &
    await "both copies are current" has_two_copies data
}

each_host_loses_its_power() {
    local guest
    for _ in 1 2; do
        assert_commits_go_on
        guest=$(guest_of db-0)
        cut_power "$guest"
        assert_commits_go_on
        restore_power "$guest"
        await "guest $guest answers" on "$guest" true
        await "its copy has caught up" has_two_copies data
    done
}

a_reboot_hands_the_volume_over() {
    local guest
    guest=$(guest_of db-0)
    await "the nodes are ready" xctl wait node n1 n2 n3 --for condition=Ready
    reboot_guest "$guest"
    assert_commits_go_on
    xctl get events | grep "takes over, because node n$guest shuts down"
    on "$guest" "journalctl --boot -1 -u 'xebec*' >last-boot; grep 'command=Detach' last-boot; ! grep 'have settled' last-boot"
    await "its copy has caught up" has_two_copies data
    kill %count_commits
    xctl delete statefulset/db pvc/data
}

nfs_share_survives_its_server() {
    local server
    xctl image push "$WORK/ganesha.tar"
    manual_block 'Share a volume' | sed s/10Gi/32Mi/ | xctl apply -f -
    await "both copies are current" has_two_copies nfs-data
    server=$(guest_of nfs-0)
    xctl apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeName: n1
  volumes: [{name: shared, persistentVolumeClaim: {claimName: shared}}]
  containers:
  - {name: shell, image: xebec.local/postgres:1, command: [sleep, inf], volumeMounts: [{name: shared, mountPath: /shared}]}
END
    await "the client writes" xctl exec client -- sh -c 'echo before >/shared/log && sync'
    cut_power "$server"
    await "the client writes again" timeout 60 xctl exec client -- sh -c 'echo after >/shared/new'
    [ "$(guest_of nfs-0)" != "$server" ] || die "the server has not moved"
    [ "$(xctl exec nfs-0 -- /bin/cat /data/share/log /data/share/new | xargs)" = 'before after' ] || die "a file is lost"
}

for name in start_network boot_guests "${CASES[@]}"; do
    step "${name//_/ }"
    "$name" >/dev/null
    done_step
done
echo "all ${#CASES[@]} cases passed"
