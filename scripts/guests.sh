# shellcheck shell=bash
# Up to three stock Debian hosts under QEMU. Guest N is 10.0.2.1N, on a bridge
# where this side is 10.0.2.1. It runs GUEST_SYSTEMS[N], such as bookworm-amd64.
# If GUEST_DATA_DISK names a disk image, each guest has a copy of it as /dev/vdb.

GUEST_IMAGE=${XEBEC_GUEST_IMAGE:-${XDG_CACHE_HOME:-$HOME/.cache}/xebec-guest}
# The guests reach no mirror, so the image has everything that the cases use.
GUEST_PACKAGES=(
    systemd-sysv udev kmod dbus apparmor ca-certificates
    ifupdown isc-dhcp-client iproute2 iputils-ping iptables nftables openssh-server nfs-kernel-server
    busybox-static curl jq procps
)
# Programs that change a host's network. Their services are off until a case starts them.
NETWORK_PROGRAMS=(docker.io '?exact-name(docker-cli)' wireguard-tools dnsmasq '?exact-name(systemd-resolved)' network-manager)

make_guest_images() {
    local system
    install_packages qemu-system-x86:qemu-system-x86_64 mmdebstrap:mmdebstrap openssh-client:ssh e2fsprogs:mkfs.ext4
    for system in "${GUEST_SYSTEMS[@]}"; do make_guest_image "$system"; done
}

# make_guest_image SYSTEM: makes its disk and its kernel, once for each user.
make_guest_image() {
    local suite=${1%-*} arch=${1#*-} image=$GUEST_IMAGE/$1 root=$GUEST_IMAGE/$1/root emulate=:
    local kernel=linux-image-cloud-$arch
    local packages=("${GUEST_PACKAGES[@]}" "${NETWORK_PROGRAMS[@]}")
    ! grep -qsxF "${packages[*]}" "$image/complete" || return 0
    echo "making the disk of $1: this takes some minutes"
    # Debian 11's default kernel is too old for a node, so it gets that of Debian 12.
    if [ "$suite" = bullseye ]; then
        make_guest_image "bookworm-$arch"
        kernel=
    fi
    if [ "$arch" = arm64 ]; then
        install_packages qemu-system-arm:qemu-system-aarch64 qemu-user-static:qemu-aarch64-static
        # The packages run their scripts. Without systemd, nothing has registered the emulator.
        emulate='cd /proc/sys/fs/binfmt_misc; [ -e register ] || mount -t binfmt_misc none .; cd ../binfmt_misc
            [ -e qemu-aarch64 ] || cat /usr/lib/binfmt.d/qemu-aarch64.conf >register'
    fi
    rm -rf --one-file-system "$image"
    mkdir -p "$image"
    # With mounts of its own, an interrupted run leaves none behind.
    unshare --mount sh -ec "($emulate); exec \"\$@\"" sh mmdebstrap --variant=minbase --arch="$arch" --skip=check/qemu \
        "${packages[@]/#/--include=}" ${kernel:+"--include=$kernel"} "$suite" "$root" &>"$image/log" ||
        die "mmdebstrap has failed: see $image/log"
    configure_guest "$root"
    if [ -n "$kernel" ]; then
        cp --dereference "$root/vmlinuz" "$image/vmlinuz"
        cp --dereference "$root/initrd.img" "$image/initrd"
    else
        cp "$GUEST_IMAGE/bookworm-$arch"/{vmlinuz,initrd} "$image"
        debugfs -R "rdump /usr/lib/modules $root/lib" "$GUEST_IMAGE/bookworm-$arch/disk.img" &>>"$image/log"
    fi
    mkfs.ext4 -q -d "$root" "$image/disk.img" 20G
    rm -rf --one-file-system "$root"
    echo "${packages[*]}" >"$image/complete"
}

# configure_guest ROOT
configure_guest() {
    [ -e "$GUEST_IMAGE/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$GUEST_IMAGE/key"
    install -D -m 600 "$GUEST_IMAGE/key.pub" "$1/root/.ssh/authorized_keys"
    echo guest >"$1/etc/hostname"
    echo '127.0.0.1 localhost' >"$1/etc/hosts"
    echo '/dev/vda / ext4 defaults 0 1' >"$1/etc/fstab"
    printf '%s\n' 'auto lo eth0' 'iface lo inet loopback' 'iface eth0 inet dhcp' >"$1/etc/network/interfaces"
    # These run only when a case starts them.
    rm -f "$1"/etc/systemd/system/*.wants/{nfs-,rpcbind,docker,containerd,dnsmasq,systemd-resolved,NetworkManager}* \
        "$1"/etc/systemd/system/dbus-org.freedesktop.resolve1.service "$1/etc/resolv.conf"
    touch "$1/etc/resolv.conf"
}

# on GUEST COMMAND…: runs a command line there. Standard input is passed on.
on() {
    local guest=$1
    shift
    # One connection serves all commands, because a handshake takes seconds under emulation.
    timeout 600 ssh -q -o ConnectTimeout=20 -o ServerAliveInterval=10 -o StrictHostKeyChecking=no \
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
end 10.0.2.13
lease_file $WORK/leases
pidfile $WORK/udhcpd.pid
option subnet 255.255.255.0
option router 10.0.2.1
option dns 10.0.2.1
static_lease 52:54:00:00:00:01 10.0.2.11
static_lease 52:54:00:00:00:02 10.0.2.12
static_lease 52:54:00:00:00:03 10.0.2.13
EOF
    busybox udhcpd -f "$WORK/udhcpd.conf" >"$WORK/udhcpd.log" 2>&1 &
}

boot_guests() {
    local guest image machine console
    for guest in "${!GUEST_SYSTEMS[@]}"; do
        ip tuntap add "guest$guest" mode tap
        ip link set "guest$guest" master lan up
        image=$GUEST_IMAGE/${GUEST_SYSTEMS[guest]}
        case $image in
        *-arm64) machine=(qemu-system-aarch64 -M virt -cpu cortex-a72) console=ttyAMA0 ;;
        *) machine=(qemu-system-x86_64 -cpu Westmere) console=ttyS0 ;;
        esac
        "${machine[@]}" -accel tcg -smp 2 -m 2048 -display none -serial "file:$WORK/console$guest" \
            -monitor "tcp:127.0.0.1:440$guest,server,nowait" \
            -kernel "$image/vmlinuz" -initrd "$image/initrd" \
            -append "root=/dev/vda rw console=$console net.ifnames=0 mitigations=off" \
            -drive "file=$image/disk.img,if=virtio,format=raw,snapshot=on" -device virtio-rng-pci \
            ${GUEST_DATA_DISK:+-drive "file=$GUEST_DATA_DISK,if=virtio,format=raw,snapshot=on"} \
            -netdev "tap,id=lan,ifname=guest$guest,script=no,downscript=no" \
            -device "virtio-net-pci,romfile=,netdev=lan,mac=52:54:00:00:00:0$guest" </dev/null &
    done
    for guest in "${!GUEST_SYSTEMS[@]}"; do
        await "guest $guest answers" on "$guest" true
    done
}

# cut_power GUEST and restore_power GUEST: in between, it loses all that is not on its disk.
cut_power() { tell_emulator "$1" stop system_reset; }
restore_power() { tell_emulator "$1" cont; }

# tell_emulator GUEST COMMAND…: returns once it has carried them out.
tell_emulator() {
    local monitor
    exec {monitor}<>"/dev/tcp/127.0.0.1/440$1"
    printf '%s\n' "${@:2}" 'info status' >&"$monitor"
    grep -qam1 'VM status' <&"$monitor"
    exec {monitor}>&-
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
