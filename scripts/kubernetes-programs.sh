#!/usr/bin/env bash
# Builds programs of the served Kubernetes release from its Go modules, once for each user, and
# prints their folder.
#
#   kubernetes-programs.sh NAME…
#
# NAME is e2e.test, ginkgo, agnhost, nonewprivs, sample-apiserver, kubectl, kube-apiserver or etcd.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

MINOR=37 PATCH=3
VERSION=v1.$MINOR.$PATCH
PROGRAMS=${XDG_CACHE_HOME:-$HOME/.cache}/xebec/kubernetes-$VERSION
export CGO_ENABLED=0 GOWORK=off GOFLAGS='-mod=mod -trimpath -buildvcs=false'

# Kubernetes' go.mod points to folders that its module does not contain. A copy that points to
# their published modules keeps every other dependency at the version of the release.
write_module() {
    local original
    original=$(go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@$VERSION")
    sed -E -e "s,^module .*,module programs\nrequire k8s.io/kubernetes $VERSION," \
        -e "s,=> \./staging/src/(.*),=> \1 v0.$MINOR.$PATCH," "$original" >go.mod
}

package_of() {
    case $1 in
    e2e.test) echo k8s.io/kubernetes/test/e2e ;;
    agnhost | nonewprivs) echo "k8s.io/kubernetes/test/images/$1" ;;
    kubectl | kube-apiserver) echo "k8s.io/kubernetes/cmd/$1" ;;
    sample-apiserver) echo k8s.io/sample-apiserver ;;
    ginkgo) echo github.com/onsi/ginkgo/v2/ginkgo ;;
    etcd) echo go.etcd.io/etcd/server/v3 ;;
    *) die "unknown program $1: run $0 without arguments for the names" ;;
    esac
}

build() {
    local package verb=(build) stamp='-X k8s.io/component-base/version.git'
    package=$(package_of "$1")
    [ "$1" != e2e.test ] || verb=(test -c -vet=off)
    echo "building $1 of Kubernetes $VERSION"
    [ -s go.mod ] || write_module
    go "${verb[@]}" -o "$1.part" \
        -ldflags "-s -w ${stamp}Version=$VERSION ${stamp}Major=1 ${stamp}Minor=$MINOR" "$package"
    mv "$1.part" "$1"
}

[ $# != 0 ] || { usage && exit 2; }
mkdir -p "$PROGRAMS"
cd "$PROGRAMS"
exec 9>lock
flock 9
for name; do [ -x "$name" ] || build "$name" >&2; done
echo "$PROGRAMS"
