# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034  # the guest expands the commands, and host-cases.sh reads POD_CASES
# The cases of scripts/host-test.sh for what pods get from the host: cgroup v2, AppArmor, NFS and shared mounts.
# They run while guest 1 is the only node.

POD_CASES=(
    node_takes_settings_for_pods
    resize_changes_the_cgroups
    pod_gets_its_cpu_huge_pages_and_pids
    app_armor_confines_containers_and_exec
    nfs_shares_are_mounted_and_released
    local_disk_grows_under_its_pod
    backup_pauses_a_pod_and_is_restored
    mounts_propagate_over_a_restart
    node_returns_to_its_defaults
)

# create_pod NAME CONTAINER_FIELDS [POD_FIELDS]: the fields are in YAML's flow style.
create_pod() {
    on 1 xctl apply -f - <<EOF
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {case: pod}}
spec: {terminationGracePeriodSeconds: 1, containers: [{name: app, image: nginx, imagePullPolicy: Never, $2}], ${3:-}}
EOF
}

run_pod() {
    create_pod "$@"
    await "pod $1 runs" in_pod "$1" true
}

# resize_pod NAME RESOURCES
resize_pod() {
    local patch='{"spec": {"containers": [{"name": "app", "resources": '$2'}]}}'
    on 1 "xctl patch pod $1 --subresource resize -p ${patch@Q}"
}

in_pod() { on 1 "xctl exec $1 -- sh -ec ${2@Q}" </dev/null; }

# prints POD COMMAND WORDS: whether the command's output is these words.
prints() { diff <(in_pod "$1" "$2" | xargs) <(echo "$3") >&2; }

# is_refused POD COMMAND ERROR
is_refused() { in_pod "$1" "! ($2) 2>&1" | grep "$3"; }

node_takes_settings_for_pods() {
    on 1 'sysctl vm.nr_hugepages=4; cp /etc/xebec/xebec.toml .; cat >>/etc/xebec/xebec.toml; systemctl restart xebec' <<'EOF'
pod_pids_limit = 64
cpu_manager_policy = "static"
system_reserved = { cpu = "100m" }
EOF
    await "the node offers huge pages" on 1 'xctl get nodes -o yaml | grep "hugepages-2Mi: 8Mi"'
}

resize_changes_the_cgroups() {
    local read='cd /sys/fs/cgroup; cat cpu.weight cpu.max memory.max'
    local small='{"requests": {"cpu": "100m", "memory": "32Mi"}, "limits": {"cpu": "300m", "memory": "32Mi"}}'
    run_pod resized "resources: $small"
    prints resized "$read" '17 30000 100000 33554432'
    resize_pod resized '{"requests": {"cpu": "200m"}, "limits": {"cpu": "800m", "memory": "64Mi"}}'
    await "the pod has grown" prints resized "$read" '29 80000 100000 67108864'
    resize_pod resized "$small"
    await "the pod has shrunk" prints resized "$read" '17 30000 100000 33554432'
}

pod_gets_its_cpu_huge_pages_and_pids() {
    run_pod pinned 'resources: {limits: {cpu: 1, memory: 64Mi, hugepages-2Mi: 4Mi}}, volumeMounts: [{name: huge, mountPath: /huge}]' \
        'volumes: [{name: huge, emptyDir: {medium: HugePages}}]'
    prints pinned 'cat /sys/fs/cgroup/cpuset.cpus.effective' 1
    prints resized 'cat /sys/fs/cgroup/cpuset.cpus.effective' 0
    in_pod pinned 'fallocate -l 4M /huge/a'
    is_refused pinned 'fallocate -l 2M /huge/b' 'No space left'
    is_refused pinned 'for _ in $(seq 64); do sleep 999 >&- 2>&- & done' "can't fork"
}

app_armor_confines_containers_and_exec() {
    local read='cat /proc/1/attr/current /proc/self/attr/current'
    run_pod default 'securityContext: {capabilities: {add: [SYS_ADMIN]}, appArmorProfile: {type: RuntimeDefault}}'
    prints default "$read" 'xebec-default (enforce) xebec-default (enforce)'
    is_refused default 'mount -t tmpfs none /www' 'Permission denied'

    create_pod own 'securityContext: {appArmorProfile: {type: Localhost, localhostProfile: own}}'
    await "the pod waits for its profile" on 1 'xctl why pod/own | grep "is not loaded"'
    on 1 apparmor_parser --replace <<<'profile own flags=(attach_disconnected) { file, network, signal, ptrace, deny /www/* w, }'
    await "the pod has its profile" prints own "$read" 'own (enforce) own (enforce)'
    is_refused own 'echo >/www/new' 'Permission denied'
}

nfs_shares_are_mounted_and_released() {
    on 1 'install -d -m 777 /srv/share; echo "/srv/share 127.0.0.1(rw,no_subtree_check)" >/etc/exports
        systemctl start nfs-server; xctl apply -f -' <<'EOF'
apiVersion: v1
kind: PersistentVolume
metadata: {name: share, labels: {case: pod}}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], mountOptions: [vers=3], nfs: {server: 127.0.0.1, path: /srv/share}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: share, labels: {case: pod}}
spec: {storageClassName: "", accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
EOF
    run_pod nfs 'volumeMounts: [{name: claim, mountPath: /claim}, {name: inline, mountPath: /inline}]' \
        'volumes: [{name: claim, persistentVolumeClaim: {claimName: share}},
            {name: inline, nfs: {server: 127.0.0.1, path: /srv/share, readOnly: true}}]'
    prints nfs 'grep -q "/claim .*,vers=3" /proc/mounts; echo shared >/claim/file; cat /inline/file' shared
    is_refused nfs 'echo >/inline/other' 'Read-only'
    on 1 xctl delete pod nfs
    await "no process holds the share" on 1 '[ -z "$(grep -s :/srv/share /proc/[0-9]*/mounts)" ]'
    # Without its server, nfsdcld can fill the journal at full speed.
    on 1 'grep shared /srv/share/file; systemctl stop nfs-server nfsdcld'
}

local_disk_grows_under_its_pod() {
    on 1 xctl apply -f - <<'EOF'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: disk, labels: {case: pod}}
spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
EOF
    run_pod disk 'volumeMounts: [{name: claim, mountPath: /claim}]' 'volumes: [{name: claim, persistentVolumeClaim: {claimName: disk}}]'
    in_pod disk 'echo kept >/claim/file'
    is_refused disk 'fallocate -l 100M /claim/large' 'No space left'
    local patch='{"spec": {"resources": {"requests": {"storage": "256Mi"}}}}'
    on 1 "systemctl restart xebec"
    await "the claim asks for more" on 1 "xctl patch pvc disk -p ${patch@Q}"
    await "the claim has grown" on 1 'xctl get pvc disk -o jsonpath={.status.capacity.storage} | grep -x 256Mi'
    prints disk 'fallocate -l 100M /claim/large; cat /claim/file' kept
    on 1 xctl delete pod disk
    await "the loop device is gone" on 1 '[ -z "$(losetup)" ]'
    on 1 'e2fsck -fn /var/lib/xebec/node/local-path/*/disk.img; xctl delete pvc disk'
}

backup_pauses_a_pod_and_is_restored() {
    on 1 xctl apply -f - <<'EOF'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: busy, labels: {case: pod}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
EOF
    local mount='volumeMounts: [{name: claim, mountPath: /claim}]'
    local volume='volumes: [{name: claim, persistentVolumeClaim: {claimName: busy}}]'
    run_pod writer "$mount, command: [sh, -c, 'while :; do echo >>/claim/lines; sleep 0.2; done']" "$volume"
    in_pod writer 'echo saved >/claim/file'
    on 1 'echo three masts >passphrase; xctl backups enable /srv/target --passphrase-file passphrase; xctl volume backup busy'
    on 1 'xctl volume backups busy' | grep -E ' [1-9][0-9]*ms +yes$'
    in_pod writer 'echo later >/claim/file'
    on 1 'xctl volume restore busy --force; xctl backups disable'
    run_pod reader "$mount" "$volume"
    prints reader 'cat /claim/file' saved
}

mounts_propagate_over_a_restart() {
    run_pod mounter 'securityContext: {privileged: true}, volumeMounts: [{name: host, mountPath: /host, mountPropagation: Bidirectional}]' \
        'volumes: [{name: host, hostPath: {path: /mnt}}]'
    in_pod mounter 'mkdir /host/before /host/after; mount -t tmpfs none /host/before'
    on 1 'mountpoint /mnt/before; systemctl restart xebec; umount /mnt/before'
    await "the pod mounts again" in_pod mounter '! mountpoint /host/before && mount -t tmpfs none /host/after'
    on 1 umount /mnt/after
}

node_returns_to_its_defaults() {
    on 1 xctl delete pods,pvc,pv -l case=pod
    on 1 'sysctl vm.nr_hugepages=0; mv xebec.toml /etc/xebec; systemctl restart xebec'
    await "the node offers no huge pages" on 1 'xctl get nodes -o yaml | grep "hugepages-2Mi: .0"'
}
