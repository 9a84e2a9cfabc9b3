# shellcheck shell=bash
# shellcheck disable=SC2034  # its variables are used by the scripts that source it
# Shared by all scripts: paths, the hosts of the demo, progress output and package installation.

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
TARGET_DIR=${CARGO_TARGET_DIR:-$ROOT/target}/$(uname -m)-unknown-linux-gnu
PROFILE=${XEBEC_PROFILE:-demo}
DEMO_DIR=${XEBEC_DEMO_DIR:-/var/lib/xebec-demo}
DEMO_FAMILY=${XEBEC_DEMO_FAMILY:-4}
PREVIOUS_RELEASE=5434d73 PREVIOUS_VERSION=0.4.0
BRIDGE=xeb-br0
MASTERS=(m1 m2 m3)
[[ ${XEBEC_DEMO_NODES:-2} = [2-9] ]] || { echo "error: XEBEC_DEMO_NODES must be 2 to 9" >&2 && exit 1; }
mapfile -t NODES < <(seq -f n%g "${XEBEC_DEMO_NODES:-2}")
HOSTS=("${MASTERS[@]}" "${NODES[@]}")

# Debian packages to build and run the demo, as "package:a command or file that it installs".
PACKAGES=(
    build-essential:cc pkg-config:pkg-config mold:mold
    "libseccomp-dev:/usr/lib/$(uname -m)-linux-gnu/libseccomp.a"
    iproute2:ip procps:ps curl:curl busybox-static:/bin/busybox redis-server:redis-server
    wget:wget
)

# Additional packages for the tests.
TEST_PACKAGES=(
    strace:strace nftables:nft iptables:iptables-legacy jq:jq openssl:openssl dnsutils:dig zsh:zsh fish:fish
    nghttp2-client:h2load dnsperf:dnsperf docker-registry:docker-registry skopeo:skopeo dbus-daemon:dbus-daemon
    containerd:ctr python3-pip:pip3 postgresql:/usr/lib/postgresql/15/bin/initdb prometheus:promtool
    chromium-driver:chromedriver knot:knotd rsync:rsync e2fsprogs:mkfs.ext4 restic:restic sqlite3:sqlite3
    kmod:kmod qemu-system-x86:qemu-system-x86_64
)

die() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

# usage: prints the comment at the top of the running script.
usage() { sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"; }

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# step TITLE…: starts a step. `done_step` prints its title and duration.
step() {
    STEP=$*
    STEP_STARTED=$(now_ms)
}

done_step() {
    local ms=$(($(now_ms) - STEP_STARTED))
    printf '%-60s %4d.%03d s\n' "$STEP" $((ms / 1000)) $((ms % 1000))
}

need_root() { [ "$(id -u)" = 0 ] || die "run this as root: it creates network namespaces, mounts and cgroups"; }

# install_packages PAIR…: installs the missing packages. Prints nothing if none is missing.
install_packages() {
    local missing=() pair provides
    for pair in "$@"; do
        provides=${pair##*:}
        case $provides in
        /*) [ -e "$provides" ] || missing+=("${pair%:*}") ;;
        *) command -v "$provides" >/dev/null || missing+=("${pair%:*}") ;;
        esac
    done
    [ ${#missing[@]} = 0 ] && return
    echo "installing Debian packages: ${missing[*]}"
    # Keep apt from starting services: the demo only needs the redis binary.
    local policy=/usr/sbin/policy-rc.d created_policy=
    if [ ! -e $policy ]; then
        printf '#!/bin/sh\nexit 101\n' >$policy
        chmod +x $policy
        created_policy=1
    fi
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
    [ -z "$created_policy" ] || rm -f $policy
}

# address HOST [4|6]: prints its IP address. Masters start at .11, nodes at .21.
address() {
    local prefix=10.99.0.
    [ "${2:-$DEMO_FAMILY}" = 4 ] || prefix=fd99::
    case $1 in
    m*) echo "${prefix}1${1#m}" ;;
    n*) echo "${prefix}2${1#n}" ;;
    esac
}

# alive HOST: whether its pid file names a running xebec process.
alive() {
    local pid
    pid=$(cat "$DEMO_DIR/$1/pid" 2>/dev/null) && [ -n "$pid" ] &&
        tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline" | grep -q xebec
}

# eventually SECONDS CONDITION COMMAND…: polls until the command succeeds. After the first attempts it
# pauses longer, to leave the CPU to what it waits for.
eventually() {
    local deadline=$(($(now_ms) + $1 * 1000)) condition=$2 attempts=0
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ "$(now_ms)" -lt "$deadline" ] || die "timed out waiting until $condition"
        if ((++attempts < 5)); then sleep 0.05; else sleep 0.25; fi
    done
}
