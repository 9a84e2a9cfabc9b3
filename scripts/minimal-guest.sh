#!/usr/bin/env bash
# Makes the files of a guest that boots in seconds and has DRBD, once for each user. Prints their folder, which has
# vmlinuz, initrd and root/. The guest takes its address from the kernel's parameter `address`, and serves a shell on port 23.
# It mounts its second disk as the folder of a node's volumes.
#
#   minimal-guest.sh [KERNEL]
#
# KERNEL is a series that Debian has, such as 6.12. By default, it is that of linux-image-cloud-amd64.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/images.sh
source "$ROOT/scripts/images.sh"

# unpack_package NAME FOLDER
unpack_package() {
    (cd "$WORK" && apt-get download -qq -o APT::Sandbox::User=root "$1")
    dpkg --extract "$WORK/$1"_*.deb "$2"
}

# find_kernel [SERIES]: prints the name of its newest package.
find_kernel() {
    if [ -z "$1" ]; then
        apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2; exit }'
    else
        apt-cache pkgnames "linux-image-$1." | grep 'cloud-amd64$' | sort -V | tail -n 1 || die "Debian has no Linux $1"
    fi
}

# Its /init loads the driver of the disk, which has everything else.
make_initrd() {
    local folder=$WORK/initrd module
    install -D /bin/busybox "$folder/bin/busybox"
    mkdir "$folder"/{dev,root}
    {
        printf '%s\n' '#!/bin/busybox sh' '/bin/busybox mount -t devtmpfs none /dev'
        for module in $(modprobe -d "$WORK/root" -S "$VERSION" --show-depends -a virtio_pci virtio_blk |
            awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
            # Newer kernels compress them.
            case $module in *.xz) xz -dc "$module" ;; *) cat "$module" ;; esac >"$folder/$(basename "$module" .xz)"
            echo "/bin/busybox insmod /$(basename "$module" .xz)"
        done
        printf '%s\n' '/bin/busybox mount -t ext4 /dev/vda /root' 'exec /bin/busybox switch_root /root /init'
    } >"$folder/init"
    chmod +x "$folder/init"
    (cd "$folder" && find . | busybox cpio -o -H newc) >"$WORK/guest/initrd"
}

make_root() {
    local root=$WORK/root program
    busybox_root "$root" /bin/busybox
    mkdir -p "$root"/{dev,etc,proc,run,sys,tmp,var/lock,var/log}
    ln -s /run "$root/var/run"
    for program in e2fsck env flock mkfs.ext4 mount resize2fs; do
        add_program "$root" "$(command -v $program)" "/sbin/$program"
    done
    add_program "$root" "$(command -v kmod)" /sbin/modprobe
    add_program "$root" "$(command -v losetup)" /usr/sbin/losetup
    add_program "$root" "$WORK/tools/sbin/drbdmeta" /sbin/drbdmeta
    add_program "$root" "$WORK/tools/lib/drbd/drbdsetup-84" /lib/drbd/drbdsetup-84
    cp /etc/mke2fs.conf "$root/etc"
    touch "$root/etc/resolv.conf"
    # The loop devices keep the guest's cache, so that a power cut drops all that was not flushed.
    cat >"$root/sbin/losetup" <<'END'
#!/bin/busybox sh
[ "$1" != --direct-io=on ] && exec /usr/sbin/losetup "$@"
END
    cat >"$root/init" <<'END'
#!/bin/sh
export PATH=/sbin:/bin
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mount --make-rshared /
mkdir -p /node/local-path
mount -t ext4 /dev/vdb /node/local-path
modprobe -a virtio_net virtio_rng loop
ip link set lo up
ip link set eth0 up
ip address add "$address" dev eth0
ip route add default dev eth0
# Its children would inherit that it ignores SIGCHLD.
nc -ll -p 23 -e /sbin/env --default-signal /bin/sh &
# As process 1, it reaps the orphans.
while :; do wait; done
END
    chmod +x "$root/init" "$root/sbin/losetup"
}

[ $# -le 1 ] || { usage && exit 2; }
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/xebec-guest
mkdir -p "$CACHE"
# Tests call this side by side, and apt fails while another one runs.
exec 9>"$CACHE/minimal.lock"
flock 9
install_packages busybox-static:/bin/busybox wget:wget kmod:kmod e2fsprogs:mkfs.ext4 \
    qemu-system-x86:qemu-system-x86_64 >&2
GUEST=$CACHE/minimal-${1:-default}-$(cksum <"$0" | cut -d' ' -f1)
if [ ! -e "$GUEST" ]; then
    WORK=$(mktemp -d "$GUEST.XXXXXX")
    trap 'rm -rf "$WORK"' EXIT
    apt-get update -qq >&2
    KERNEL=$(find_kernel "${1:-}")
    unpack_package "$KERNEL" "$WORK/kernel"
    unpack_package drbd-utils "$WORK/tools"
    mkdir -p "$WORK/guest" "$WORK/root/lib"
    mv "$WORK"/kernel/boot/vmlinuz-* "$WORK/guest/vmlinuz"
    find "$WORK/kernel" -path '*/lib/modules' -prune -exec mv {} "$WORK/root/lib" \;
    VERSION=$(ls "$WORK/root/lib/modules")
    depmod -b "$WORK/root" "$VERSION"
    make_initrd
    make_root
    mv "$WORK/root" "$WORK/guest"
    mv --no-target-directory "$WORK/guest" "$GUEST"
fi
echo "$GUEST"
