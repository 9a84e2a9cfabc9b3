#!/usr/bin/env bash
# Installs the programs that the ingress is compared with: Debian's nginx, and Traefik from conda-forge.
# Prints the folder of the latter.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"

TRAEFIK=3.7.1
folder=${XDG_CACHE_HOME:-$HOME/.cache}/xebec-peers/traefik-$TRAEFIK

install_packages nginx-light:nginx >&2
if [ ! -x "$folder/bin/traefik" ]; then
    command -v micromamba >/dev/null || die "install micromamba, or put Traefik $TRAEFIK at $folder/bin/traefik"
    micromamba create --quiet --yes --prefix "$folder" --channel conda-forge "traefik=$TRAEFIK" >&2
fi
echo "$folder/bin"
