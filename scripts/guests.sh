# shellcheck shell=bash
# Two stock Debian hosts under QEMU, for scripts/host-test.sh. Guest N is 10.0.2.1N, on a bridge
# where this side is 10.0.2.1.

GUEST_IMAGE=${XEBEC_GUEST_IMAGE:-${XDG_CACHE_HOME:-$HOME/.cache}/xebec-guest}
# The guests reach no mirror, so the image has everything that the cases use.
GUEST_PACKAGES=(
    linux-image-cloud-amd64 systemd-sysv udev kmod dbus apparmor ca-certificates
    ifupdown isc-dhcp-client iproute2 iputils-ping iptables nftables openssh-server nfs-kernel-server
    busybox-static curl jq procps
)

# Makes the disk, the kernel and the ssh key of the guests, once for each user.
make_guest_image() {
    local root=$GUEST_IMAGE/root
    [ ! -e "$GUEST_IMAGE/complete" ] || return 0
    echo "making the guests' disk: this takes some minutes"
    mkdir -p "$GUEST_IMAGE"
    rm -rf --one-file-system "$root" "$GUEST_IMAGE"/{key,disk.img}
    # With mounts of its own, an interrupted run leaves none behind.
    unshare --mount debootstrap --variant=minbase --include="$(IFS=, && echo "${GUEST_PACKAGES[*]}")" \
        bookworm "$root" >"$GUEST_IMAGE/log" || die "debootstrap has failed: see $GUEST_IMAGE/log"
    configure_guest "$root"
    cp --dereference "$root/vmlinuz" "$GUEST_IMAGE/vmlinuz"
    cp --dereference "$root/initrd.img" "$GUEST_IMAGE/initrd"
    mkfs.ext4 -q -d "$root" "$GUEST_IMAGE/disk.img" 20G
    rm -rf --one-file-system "$root"
    touch "$GUEST_IMAGE/complete"
}

# configure_guest ROOT
configure_guest() {
    ssh-keygen -q -t ed25519 -N '' -f "$GUEST_IMAGE/key"
    install -D -m 600 "$GUEST_IMAGE/key.pub" "$1/root/.ssh/authorized_keys"
    echo guest >"$1/etc/hostname"
    echo '/dev/vda / ext4 defaults 0 1' >"$1/etc/fstab"
    printf '%s\n' 'auto lo eth0' 'iface lo inet loopback' 'iface eth0 inet dhcp' >"$1/etc/network/interfaces"
    # The NFS server runs only when a case starts it.
    chroot "$1" systemctl --quiet disable nfs-server rpcbind rpcbind.socket nfs-client.target nfs-blkmap
}

# on GUEST COMMAND…: runs a command line there. Standard input is passed on.
on() {
    local guest=$1
    shift
    # One connection serves all commands, because a handshake takes seconds under emulation.
    timeout 300 ssh -q -o ConnectTimeout=20 -o ServerAliveInterval=10 -o StrictHostKeyChecking=no \
        -o UserKnownHostsFile=/dev/null -o ControlMaster=auto -o ControlPersist=60 -o "ControlPath=$WORK/ssh$guest" \
        -i "$GUEST_IMAGE/key" "root@10.0.2.1$guest" "set -eo pipefail; $*"
}

start_network() {
    ip link set lo up
    ip link add lan type bridge
    ip address add 10.0.2.1/24 dev lan
    ip link set lan up
    touch "$WORK/leases"
    cat >"$WORK/udhcpd.conf" <<EOF
interface lan
start 10.0.2.11
end 10.0.2.12
lease_file $WORK/leases
pidfile $WORK/udhcpd.pid
option subnet 255.255.255.0
option router 10.0.2.1
option dns 10.0.2.1
static_lease 52:54:00:00:00:01 10.0.2.11
static_lease 52:54:00:00:00:02 10.0.2.12
EOF
    busybox udhcpd -f "$WORK/udhcpd.conf" >"$WORK/udhcpd.log" 2>&1 &
}

boot_guests() {
    local guest
    for guest in 1 2; do
        ip tuntap add guest$guest mode tap
        ip link set guest$guest master lan up
        qemu-system-x86_64 -accel tcg -cpu Westmere -smp 2 -m 2048 -display none -serial "file:$WORK/console$guest" \
            -kernel "$GUEST_IMAGE/vmlinuz" -initrd "$GUEST_IMAGE/initrd" \
            -append 'root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off' \
            -drive "file=$GUEST_IMAGE/disk.img,if=virtio,format=raw,snapshot=on" -device virtio-rng-pci \
            -nic "tap,ifname=guest$guest,script=no,downscript=no,model=virtio-net-pci,mac=52:54:00:00:00:0$guest" </dev/null &
    done
    for guest in 1 2; do
        await "guest $guest answers" on $guest true
    done
}

# reboot_guest GUEST: returns when it answers again.
reboot_guest() {
    local boot_id
    boot_id=$(on "$1" cat /proc/sys/kernel/random/boot_id)
    # The connection may end before the command returns.
    on "$1" systemctl reboot || true
    await "guest $1 has rebooted" on "$1" "! grep -q $boot_id /proc/sys/kernel/random/boot_id"
}

# await CONDITION COMMAND…: like `eventually`, at the pace of an emulated host, and with the last output.
await() {
    local deadline=$((SECONDS + 300)) condition=$1
    shift
    until "$@" >"$WORK/output" 2>&1; do
        [ $SECONDS -lt $deadline ] || die "timed out waiting until $condition: $(cat "$WORK/output")"
        sleep 2
    done
}
