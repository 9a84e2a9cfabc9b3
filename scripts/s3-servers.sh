#!/usr/bin/env bash
# Installs the servers of S3 that backups are tried with: MinIO, SeaweedFS and rclone, from conda-forge.
# Prints their folder.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

MINIO=2025.01.20.14.49.07
SEAWEEDFS=4.18
RCLONE=1.73.3
folder=${XDG_CACHE_HOME:-$HOME/.cache}/xebec-peers/s3-$MINIO-$SEAWEEDFS-$RCLONE

if ! [[ -x $folder/bin/minio && -x $folder/bin/weed && -x $folder/bin/rclone ]]; then
    command -v micromamba >/dev/null || die "install micromamba, or put minio, weed and rclone into $folder/bin"
    micromamba create --quiet --yes --prefix "$folder" --channel conda-forge \
        "minio-server=$MINIO" "seaweedfs=$SEAWEEDFS" "rclone=$RCLONE" >&2
fi
echo "$folder/bin"
