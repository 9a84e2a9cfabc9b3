#!/usr/bin/env bash
# Tries the packages on two stock Debian hosts with systemd, as docs/start/install.md describes.
# `cargo xtask host-test` builds the packages and runs this script.
#
#   host-test.sh DEB ARCHIVE [FIRST_DEB]
#
# DEB and ARCHIVE are for amd64. The first guest gets FIRST_DEB instead, which may be for arm64. With arm64, the
# rolling upgrade is left out.
# XEBEC_GUEST_SUITES names the guests' releases of Debian: by default "bookworm trixie".
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/guests.sh
source "$ROOT/scripts/guests.sh"
# shellcheck source=scripts/host-pod-cases.sh
source "$ROOT/scripts/host-pod-cases.sh"
# shellcheck source=scripts/host-network-cases.sh
source "$ROOT/scripts/host-network-cases.sh"
# shellcheck source=scripts/host-upgrade-cases.sh
source "$ROOT/scripts/host-upgrade-cases.sh"
# shellcheck source=scripts/host-release-cases.sh
source "$ROOT/scripts/host-release-cases.sh"

[[ $# = [23] ]] || { usage && exit 2; }
DEBS=([1]=${3:-$1} [2]=$1) ARCHIVE=$2
read -r first second <<<"${XEBEC_GUEST_SUITES:-bookworm trixie}"
GUEST_SYSTEMS=([1]=$first-$(dpkg-deb --field "${DEBS[1]}" Architecture) [2]=${second:-$first}-amd64)
# The binaries of earlier releases are for amd64.
[[ ${GUEST_SYSTEMS[1]} = *-amd64 ]] || ROLLING_UPGRADE_CASES=()
# shellcheck source=scripts/host-cases.sh
source "$ROOT/scripts/host-cases.sh"
need_root
TAILSCALE=$("$ROOT/scripts/kubernetes-programs.sh" tailscale)/tailscale

# The test runs in namespaces of its own: its ports are free, the guests reach nothing else, and
# every process ends with it.
if [ $$ != 1 ]; then
    install_packages zstd:zstd "${PACKAGES[@]}" "${TEST_PACKAGES[@]}"
    make_guest_images
    # A build needs the network.
    for commit in $FIRST_RELEASE $PREVIOUS_RELEASE; do "$ROOT/scripts/released-binary.sh" "$commit" >/dev/null; done
    exec unshare --net --pid --kill-child "$0" "$@"
fi
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
WORK=$(mktemp -d)

finish() {
    local status=$? guest
    if [ $status != 0 ]; then
        for guest in 1 2; do
            on $guest "journalctl -u 'xebec*' -n 60 --no-pager; xctl get pods -A -o wide" >&2 || true
            # This is all that a guest without a network still shows.
            tail -n 40 "$WORK/console$guest" >&2 || true
        done
        echo "FAILED: $STEP" >&2
    fi
    rm -rf "$WORK"
}
trap finish EXIT
trap 'exit 130' INT TERM

# start_registry GUEST: its mirror of Docker Hub, whose `nginx` is the guest's own busybox as a web server.
# /cgi-bin/peer answers with the client's address.
start_registry() {
    local address=10.0.2.1:500$1
    on "$1" bash -eu >"$WORK/nginx$1.tar" <<'EOF'
mkdir -p image/bin image/www/cgi-bin
cp /bin/busybox image/bin
for applet in sh httpd wget sleep cat cut mkdir timeout seq grep mount mountpoint fallocate; do ln -s busybox image/bin/$applet; done
echo welcome >image/www/index.html
printf '#!/bin/sh\necho\necho "$REMOTE_ADDR"\n' >image/www/cgi-bin/peer
printf '#!/bin/sh\ntrap exit TERM\nhttpd -f -p 0.0.0.0:80 -h /www &\nwait\n' >image/serve
chmod +x image/www/cgi-bin/peer image/serve
dpkg-deb --extract xebec.deb deb
deb/usr/bin/xebec image pack image --name nginx --cmd=/serve --output nginx.tar >/dev/null
cat nginx.tar
EOF
    echo "{version: 0.1, http: {addr: '$address'}, storage: {inmemory: {}}}" >"$WORK/registry$1.yml"
    docker-registry serve "$WORK/registry$1.yml" >"$WORK/registry$1.log" 2>&1 &
    await "the registry has the image" skopeo --insecure-policy copy --dest-tls-verify=false \
        "oci-archive:$WORK/nginx$1.tar" "docker://$address/library/nginx"
    use_registry "$1"
}

# use_registry GUEST: a purge undoes this.
use_registry() {
    on "$1" 'mkdir -p /etc/xebec; cat >/etc/xebec/registries.yaml' <<<"mirrors: {docker.io: {endpoint: ['http://10.0.2.1:500$1']}}"
}

prepare_guests() {
    local guest
    for guest in 1 2; do
        on $guest 'cat >xebec.deb' <"${DEBS[guest]}"
        # Debian 11's static busybox resolves no names without the host's libraries.
        [ "${GUEST_SYSTEMS[guest]}" != bullseye-amd64 ] || on $guest 'install /dev/stdin /bin/busybox' </bin/busybox
        start_registry $guest
    done
    on 2 'mkdir archive; tar -xz -C archive --strip-components=1' <"$ARCHIVE"
}

for name in start_network boot_guests prepare_guests "${HOST_CASES[@]}"; do
    step "${name//_/ }"
    "$name" >/dev/null
    done_step
done
echo "all ${#HOST_CASES[@]} cases passed on ${GUEST_SYSTEMS[*]}"
