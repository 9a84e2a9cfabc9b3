#!/usr/bin/env bash
# Builds programs of the served Kubernetes release and its clients from their Go modules, once for
# each user, and prints their folder.
#
#   kubernetes-programs.sh NAME…
#
# NAME is e2e.test, ginkgo, agnhost, nonewprivs, sample-apiserver, kubectl, kube-apiserver, etcd,
# kube-scheduler, kube-controller-manager, kwok, informer, sample-device-plugin, regression-issue-74839, network-policy-api.test, gateway-api.test,
# echo-basic, or kubectl-VERSION or helm-VERSION with a version such as v4.3.2. gateway-api is the
# folder with that API's CRDs, controller-runtime the one with that library's tests, and tailscale
# the one with that VPN's daemon, client and test control server. kwok-stages is the folder with
# kwok's descriptions of what nodes and pods do.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

VERSION=v1.37.3
POLICY_API=sigs.k8s.io/network-policy-api@v0.3.1
GATEWAY_API=sigs.k8s.io/gateway-api@v1.6.3
CONTROLLER_RUNTIME=sigs.k8s.io/controller-runtime@v0.25.3
TAILSCALE=tailscale.com@v1.102.5
KWOK=sigs.k8s.io/kwok@v0.8.0
PROGRAMS=${XDG_CACHE_HOME:-$HOME/.cache}/xebec/kubernetes-$VERSION
INFORMER_SOURCE=$ROOT/tests/tests/e2e/clients/informer.go
# Compiles faster. Packages compiled this way are not shared with optimized programs.
UNOPTIMIZED='-N -l -dwarf=false'
export CGO_ENABLED=0 GOGC=400 GOWORK=off GOFLAGS='-mod=mod -trimpath -buildvcs=false'

# Kubernetes' go.mod points to folders that its module does not contain. A copy that points to
# their published modules keeps every other dependency at the version of the release.
write_module() {
    local file=$1 version=$2 original
    original=$(go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@$version")
    sed -E -e "s,^module .*,module programs\nrequire k8s.io/kubernetes $version," \
        -e "s,=> \./staging/src/(.*),=> \1 v0.${version#v1.}," "$original" >"$file"
}

module_folder() { go mod download "$1" && go list -m -f '{{.Dir}}' "$1"; }
module_versions() { go mod graph -modfile "$1" | cut -d' ' -f2 | sort -u; }

# Writes a copy of go.mod that also has `module`, and excludes the versions that it would bring of
# Kubernetes' dependencies. One newer logging library would have all of client-go compiled again.
extend_module() {
    local file=$1 module=$2 package=$3 added version edits=()
    go mod edit -require "$module" -print >"$file"
    cp go.sum "${file%.mod}.sum" 2>/dev/null || true
    go list -modfile "$file" "$package" >/dev/null
    added=$(comm -13 <(module_versions go.mod) <(module_versions "$file"))
    for version in $added; do
        if grep -qF $'\t'"${version%@*} v" go.mod; then edits+=(-exclude "$version"); fi
    done
    go mod edit -require "$module" "${edits[@]}" -print >"$file"
}

package_of() {
    case $1 in
    e2e.test) echo k8s.io/kubernetes/test/e2e ;;
    agnhost | nonewprivs | regression-issue-74839 | sample-device-plugin) echo "k8s.io/kubernetes/test/images/$1" ;;
    kubectl | kubectl-v1.* | kube-*) echo "k8s.io/kubernetes/cmd/${1%-v1.*}" ;;
    sample-apiserver) echo k8s.io/sample-apiserver ;;
    ginkgo) echo github.com/onsi/ginkgo/v2/ginkgo ;;
    etcd) echo go.etcd.io/etcd/server/v3 ;;
    helm-v3.*) echo helm.sh/helm/v3/cmd/helm ;;
    helm-v4.*) echo helm.sh/helm/v4/cmd/helm ;;
    informer) echo informer.go ;;
    kwok) echo "${KWOK%@*}/cmd/kwok" ;;
    network-policy-api.test) echo "${POLICY_API%@*}/conformance" ;;
    gateway-api.test) echo "${GATEWAY_API%@*}/conformance" ;;
    echo-basic) echo "${GATEWAY_API%@*}/conformance/echo-basic" ;;
    *) die "unknown program $1: run $0 without arguments for the names" ;;
    esac
}

link_gateway_api() { ln -sfn "$(module_folder $GATEWAY_API)" gateway-api; }

# The suite's program lists neither its tests nor its images, and does not contain the CRDs.
describe_gateway_suite() {
    local suite
    suite=$(module_folder "${GATEWAY_API/@//conformance@}")
    sed -n 's/^\tShortName: *"\(.*\)",/\1/p' "$suite"/tests/*.go >gateway-api-tests
    sed -n 's/^ *image: //p' "$suite"/{base,tests}/*.yaml | sort -u >gateway-api-images
    link_gateway_api
}

# Builds the tests of each package that starts an API server. Those of pkg/a/b are the program a.b.
build_controller_runtime_tests() {
    local module=${CONTROLLER_RUNTIME%@*} part=controller-runtime.part package
    local modfile=controller-runtime.mod format='{{.ImportPath}} {{.TestImports}} {{.XTestImports}}'
    [ -s go.mod ] || write_module go.mod $VERSION
    extend_module $modfile $CONTROLLER_RUNTIME "$module"
    for package in $(go list -modfile $modfile -f "$format" "$module/pkg/..." | awk '/envtest[] ]|controlplane/ { print $1 }'); do
        go test -c -vet=off -modfile $modfile -gcflags "$module/...=$UNOPTIMIZED" -ldflags '-s -w' \
            -o "$part/tests/$(tr / . <<<"${package#*/pkg/}")" "$package"
    done
    ln -sfn "$(module_folder $CONTROLLER_RUNTIME)/pkg" $part/sources
    mv $part controller-runtime
}

# Without the code that uploads logs, or asks a router for ports.
build_tailscale() {
    GOBIN=$PWD/tailscale.part GOFLAGS=-trimpath go install -tags ts_omit_logtail,ts_omit_portmapper,ts_omit_aws \
        -ldflags '-s -w' "${TAILSCALE%@*}"/cmd/{tailscaled,tailscale,testcontrol}@"${TAILSCALE#*@}"
    mv tailscale.part tailscale
}

version_stamp() {
    local prefix='-X k8s.io/component-base/version.git' minor=${1#v1.}
    echo "${prefix}Version=$1 ${prefix}Major=1 ${prefix}Minor=${minor%.*}"
}

build() {
    local name=$1 version=${1#*-} package stamp command=(build)
    [ "$name" != gateway-api ] || { link_gateway_api; return; }
    [ "$name" != controller-runtime ] || { build_controller_runtime_tests; return; }
    [ "$name" != tailscale ] || { build_tailscale; return; }
    [ "$name" != kwok-stages ] || { ln -sfn "$(module_folder $KWOK)/kustomize/stage" kwok-stages; return; }
    package=$(package_of "$name")
    stamp=$(version_stamp $VERSION)
    echo "building $name"
    [ -s go.mod ] || write_module go.mod $VERSION
    case $name in
    e2e.test) command=(test -c -vet=off) ;;
    informer) rm -f informer && cp "$INFORMER_SOURCE" . ;;
    kwok)
        extend_module "$name.mod" $KWOK "$package"
        command+=(-modfile "$name.mod")
        ;;
    network-policy-api.test)
        extend_module "$name.mod" $POLICY_API "$package"
        command=(test -c -vet=off -modfile "$name.mod")
        ln -sfn "$(go list -m -f '{{.Dir}}' $POLICY_API)/config/crd" network-policy-crds
        ;;
    gateway-api.test | echo-basic)
        # The suite's go.mod points to a folder for the API.
        go mod edit -require "${GATEWAY_API/@//conformance@}" -replace "${GATEWAY_API%@*}=$GATEWAY_API" -print >"$name.mod"
        [ "$name" = echo-basic ] || command=(test -c -vet=off)
        command+=(-modfile "$name.mod")
        describe_gateway_suite
        ;;
    kubectl-*)
        write_module "$name.mod" "$version"
        # Another release shares little more than the standard library.
        command+=(-modfile "$name.mod" -gcflags "all=$UNOPTIMIZED" -gcflags std=)
        stamp=$(version_stamp "$version")
        ;;
    helm-*)
        extend_module "$name.mod" "${package%/cmd/*}@$version" "$package"
        command+=(-modfile "$name.mod" -gcflags "helm.sh/...=$UNOPTIMIZED")
        stamp="-X ${package%/cmd/*}/internal/version.version=$version"
        ;;
    esac
    go "${command[@]}" -o "$name.part" -ldflags "-s -w $stamp" "$package"
    mv "$name.part" "$name"
}

is_built() { [ -x "$1" ] && { [ "$1" != informer ] || cmp -s informer.go "$INFORMER_SOURCE"; }; }

[ $# != 0 ] || { usage && exit 2; }
mkdir -p "$PROGRAMS"
cd "$PROGRAMS"
exec 9>lock
for name; do
    # A program that exists does not wait for the build of another.
    is_built "$name" || flock 9
    is_built "$name" || build "$name" >&2
done
echo "$PROGRAMS"
