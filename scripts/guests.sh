# shellcheck shell=bash
# Two stock Debian hosts under QEMU, for scripts/host-test.sh. Guest 1 is 10.0.2.15 and guest 2 is
# 10.0.2.16. They reach this side's loopback as 10.0.2.2, and port 80 of guest N is port 808N here.

SHARED=${XEBEC_SHARED:-$ROOT/../shared}
GUEST_IMAGE=${XEBEC_GUEST_IMAGE:-${XDG_CACHE_HOME:-$HOME/.cache}/xebec-guest}

make_guest_image() {
    [ -e "$GUEST_IMAGE/initrd" ] || "$SHARED/guest/guest.sh" make "$GUEST_IMAGE"
}

# on GUEST COMMAND…: runs a command line there. Standard input is passed on.
on() {
    local guest=$1
    shift
    # One connection serves all commands, because a handshake takes seconds under emulation.
    timeout 300 ssh -q -o ConnectTimeout=20 -o ServerAliveInterval=10 -o StrictHostKeyChecking=no \
        -o UserKnownHostsFile=/dev/null -o ControlMaster=auto -o ControlPersist=60 -o "ControlPath=$WORK/ssh$guest" \
        -i "$GUEST_IMAGE/key" -p "220$guest" root@127.0.0.1 "set -eo pipefail; $*"
}

# start_qemu NUMBER ARGUMENT…: starts a machine whose network card is on a hub with a cable to the other one.
start_qemu() {
    local number=$1
    shift
    qemu-system-x86_64 -accel tcg -cpu max -m 2048 -display none -serial "file:$WORK/console$number" \
        -kernel "$GUEST_IMAGE/vmlinuz" -initrd "$GUEST_IMAGE/initrd" \
        -append 'root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off' \
        -drive "file=$GUEST_IMAGE/disk.img,if=virtio,format=raw,snapshot=on" \
        -netdev hubport,id=card,hubid=0 -device "virtio-net-pci,netdev=card,mac=52:54:00:00:00:0$number" \
        -netdev "socket,id=cable,localaddr=127.0.0.1:700$number,udp=127.0.0.1:700$((3 - number))" \
        -netdev hubport,id=cable-port,hubid=0,netdev=cable "$@" </dev/null &
}

# The machine that asks DHCP first becomes guest 1.
boot_guests() {
    local guest forwards=
    for guest in 1 2; do
        forwards+=",hostfwd=tcp:127.0.0.1:220$guest-10.0.2.$((14 + guest)):22"
        forwards+=",hostfwd=tcp:127.0.0.1:808$guest-10.0.2.$((14 + guest)):80"
    done
    start_qemu 1 -netdev "user,id=router,ipv6=off$forwards" -netdev hubport,id=router-port,hubid=0,netdev=router
    start_qemu 2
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
