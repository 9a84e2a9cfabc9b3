#!/usr/bin/env bash
# Writes the Debian package of an earlier release for amd64 to standard output. It has the binary, the services,
# the configuration and the hooks of that commit, and no manual.
#
#   released-package.sh COMMIT VERSION
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

[ $# = 2 ] || { usage && exit 2; }
COMMIT=$1 VERSION=$2
git -C "$ROOT" cat-file -e "$COMMIT^{commit}" || die "this clone lacks the commit $COMMIT: run git fetch --unshallow"
BINARY=$("$ROOT/scripts/released-binary.sh" "$COMMIT")
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
umask 022

git -C "$ROOT" archive "$COMMIT:packaging" | tar -x -C "$WORK"
cd "$WORK"
install -D "$BINARY" deb/usr/bin/xebec
ln -s xebec deb/usr/bin/xctl
install -D -t deb/DEBIAN hooks/*
install -D -m 644 -t deb/usr/share/xebec config/*
install -D -m 644 -t deb/usr/lib/systemd/system systemd/*
install -D -m 644 logind.conf deb/usr/lib/systemd/logind.conf.d/zz-xebec.conf
sed "s/@VERSION@/$VERSION/; s/@ARCHITECTURE@/amd64/; /@SIZE_KIB@/d" control >deb/DEBIAN/control
dpkg-deb --root-owner-group -Zgzip -z1 --build deb xebec.deb >/dev/null
cat xebec.deb
