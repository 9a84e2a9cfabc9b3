#!/usr/bin/env bash
# Restores a cluster from the scheduled backups of an earlier release, as after the loss of its only
# server, and compares the files of its claims. Run it in scripts/sandbox.sh.
#
#   released-backups.sh XEBEC ARCHIVE
#
# The archive has the folder target/, its passphrase, and files.txt. That is the output of LIST_FILES
# in the Deployment `app`, which ran on the node `saved-n1`.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/images.sh
source "$(dirname "$0")/images.sh"

LIST_FILES='cd /folder && stat -c "%N %a %u %h" * && cat a && md5sum /disk/numbers'

[ $# = 2 ] || { usage && exit 2; }
[ -n "${XEBEC_SANDBOX:-}" ] || die "run this in scripts/sandbox.sh, which ends the cluster"
XEBEC=$1 SAVED=$DEMO_DIR/saved DATA=$DEMO_DIR/data
export KUBECONFIG=$DATA/admin.kubeconfig

xctl() { "$XEBEC" ctl "$@"; }

mkdir -p "$SAVED"
tar --zstd -xf "$2" -C "$SAVED"
make_busybox_image
xctl cluster restore "$SAVED/target" --passphrase-file "$SAVED/passphrase" --data-dir "$DATA/master"
"$XEBEC" up --data-dir "$DATA" --images "$IMAGES" &>"$DEMO_DIR/log" &
trap '[ $? = 0 ] || cat "$DEMO_DIR/log"' EXIT

eventually 60 "the cluster takes the target's new place" \
    xctl backups enable "$SAVED/target" --passphrase-file "$SAVED/passphrase"
xctl delete node saved-n1
eventually 120 "the pod runs on the new node" xctl exec deployment/app -- true
xctl exec deployment/app -- sh -c "$LIST_FILES" | diff "$SAVED/files.txt" -
echo "the files of both claims are the same"
