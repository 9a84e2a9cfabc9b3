#!/usr/bin/env bash
# Packs the images of the conformance suite from Kubernetes' source and this machine's programs,
# so that the suite needs no registry. Prints their folder.
#
#   conformance-images.sh XEBEC
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/images.sh
source "$ROOT/scripts/images.sh"

[ $# = 1 ] || { usage && exit 2; }
XEBEC=$1
install_packages "${PACKAGES[@]}" nginx-light:nginx netcat-openbsd:nc.openbsd dnsutils:dig openssl:openssl \
    dnsmasq-base:dnsmasq socat:socat >&2
PROGRAMS=$("$ROOT/scripts/kubernetes-programs.sh" e2e.test agnhost nonewprivs sample-apiserver etcd echo-basic \
    regression-issue-74839)
NAMES=$("$PROGRAMS/e2e.test" --list-images | sort -u)
ARCHIVES=$PROGRAMS/images-$(cat "$0" "$ROOT/scripts/images.sh" | cksum | cut -d' ' -f1)

# suite_image PATH ROOT_FUNCTION PACK_OPTIONS…: packs every tag of an image that the suite names.
suite_image() {
    local path=$1 fill=$2 name archive root
    shift 2
    grep -F "/$path:" <<<"$NAMES" | while read -r name; do
        archive=$ARCHIVES/${name##*/}.tar
        [ ! -e "$archive" ] || continue
        root=$(mktemp -d)
        install -d "$root" "$root/etc" "$root/bin"
        install -d -m 1777 "$root/tmp" "$root/var/tmp"
        printf '%s\n' root:x:0:0::/root:/bin/sh nobody:x:65534:65534::/:/bin/false >"$root/etc/passwd"
        printf '%s\n' root:x:0: nogroup:x:65534: >"$root/etc/group"
        "$fill" "$root"
        "$XEBEC" image pack "$root" --name "$name" --output "$archive.part" "$@" >/dev/null
        mv "$archive.part" "$archive"
        rm -rf "$root"
    done
}

shell_root() { busybox_root "$1" /bin/busybox; }

# One test compares an error message of busybox's /bin/sh. Others pass variables such as data-1
# through `sh`, which Debian's busybox drops, so bash comes first in PATH.
plain_busybox_root() {
    shell_root "$1"
    install -D "$1/bin/sh" "$1/usr/local/bin/sh"
    ln -sf busybox "$1/bin/sh"
}

network_tools_root() {
    local program
    shell_root "$1"
    for program in bash curl dd dig getent ip nc.openbsd nslookup printenv socat ss; do
        add_program "$1" "$(command -v $program)" "/bin/${program%.*}"
    done
}

pause_root() {
    printf '%s\n' '#include <signal.h>' '#include <unistd.h>' 'void stop(int number) { _exit(0); }' \
        'int main() { signal(SIGTERM, stop); for (;;) pause(); }' | cc -static -o "$1/pause" -x c -
}

# The pods of the ClusterNetworkPolicy tests have SCTP servers, and must be ready on any kernel.
policy_agnhost_root() {
    network_tools_root "$1"
    cp "$PROGRAMS/agnhost" "$1/bin"
    # shellcheck disable=SC2016  # for the image's shell
    printf '%s\n' '#!/bin/sh' '[ "$1" = porter ] && [ ! -e /proc/net/sctp ] && set pause' 'exec /bin/agnhost "$@"' >"$1/agnhost"
    chmod +x "$1/agnhost"
}

agnhost_root() {
    network_tools_root "$1"
    cp "$PROGRAMS/agnhost" "$1"
    # That of busybox would run its own applets instead of the host's programs.
    add_program "$1" "$(command -v nsenter)" /bin/nsenter
    ln -s agnhost "$1/agnhost-2"
    mkdir "$1/uploads"
    openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=localhost -days 3650 \
        -keyout "$1/localhost.key" -out "$1/localhost.crt" 2>/dev/null
    chmod a+r "$1/localhost.key"
    echo user-defined-in-image:x:1000:1000::/:/bin/sh >>"$1/etc/passwd"
    printf '%s\n' user-defined-in-image:x:1000: group-defined-in-image:x:50000:user-defined-in-image >>"$1/etc/group"
    # Stands in for CoreDNS with a Corefile that only lists hosts.
    add_program "$1" "$(command -v dnsmasq)" /bin/dnsmasq
    # shellcheck disable=SC2016  # for the image's shell
    printf '%s\n' '#!/bin/sh' 'exec dnsmasq --no-daemon --no-resolv --local=/#/ --addn-hosts="$2"' >"$1/coredns"
    chmod +x "$1/coredns"
}

nautilus_root() {
    cp "$PROGRAMS/agnhost" "$1"
    echo '{"image": "nautilus.jpg"}' >"$1/data.json"
}

# Only mounted as a volume. The test reads these two files of the original.
kitten_root() {
    echo '{"image": "kitten.jpg"}' >"$1/data.json"
    echo 'NAME="Alpine Linux"' >"$1/etc/os-release"
}

nginx_root() {
    shell_root "$1"
    add_program "$1" "$(command -v nginx)" /bin/nginx
    install -D "$1/www/index.html" "$1/usr/share/nginx/html/index.html"
    mkdir -p "$1"/{etc/nginx,run,var/lib/nginx,var/log/nginx}
    echo 'daemon off; events {} http { server { listen 80; } }' >"$1/etc/nginx/nginx.conf"
}

# Stands in for CoreDNS, which one test of UDPRoute asks for any answer.
dns_server_root() {
    shell_root "$1"
    add_program "$1" "$(command -v dnsmasq)" /bin/dnsmasq
    printf '%s\n' '#!/bin/sh' 'exec dnsmasq --no-daemon --no-resolv --address=/#/192.0.2.1' >"$1/serve"
    chmod +x "$1/serve"
}

echo_root() { cp "$PROGRAMS/echo-basic" "$1"; }
late_packet_root() { cp "$PROGRAMS/regression-issue-74839" "$1/server"; }
nonewprivs_root() { install -m 4755 "$PROGRAMS/nonewprivs" "$1"; }
sample_apiserver_root() { cp "$PROGRAMS/sample-apiserver" "$1"; }
etcd_root() { install -D "$PROGRAMS/etcd" "$1/usr/local/bin/etcd"; }

mkdir -p "$ARCHIVES"
suite_image pause pause_root --entrypoint /pause
suite_image busybox plain_busybox_root --cmd sh
suite_image nonroot shell_root --user 1234 --cmd sh
suite_image glibc-dns-testing network_tools_root --cmd sh
suite_image e2e-test-images/agnhost agnhost_root --entrypoint /agnhost --cmd pause
NAMES=$(grep -m1 -o '.*/e2e-test-images/agnhost:' <<<"$NAMES")2.45 \
    suite_image e2e-test-images/agnhost policy_agnhost_root --entrypoint /agnhost --cmd pause
suite_image nautilus nautilus_root --entrypoint /agnhost --cmd test-webserver
suite_image kitten kitten_root
suite_image nginx nginx_root --cmd nginx
suite_image nonewprivs nonewprivs_root --cmd /nonewprivs
suite_image sample-apiserver sample_apiserver_root --entrypoint /sample-apiserver
suite_image etcd etcd_root --cmd etcd
suite_image regression-issue-74839 late_packet_root --entrypoint /server
# The tests of DRA's control plane need only the shell of this image.
suite_image hostpathplugin shell_root --cmd sh
NAMES=$(<"$PROGRAMS/gateway-api-images")
suite_image echo-basic echo_root --entrypoint /echo-basic
suite_image coredns dns_server_root --entrypoint /serve
echo "$ARCHIVES"
