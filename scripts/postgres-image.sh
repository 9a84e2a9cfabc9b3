#!/usr/bin/env bash
# Packs Debian's PostgreSQL as the image xebec.local/postgres:1. Like the official image, it starts as root,
# creates a database in an empty /var/lib/postgresql/data, and runs as the user postgres. Other hosts log in with
# POSTGRES_PASSWORD, and a stop does not wait for clients.
#
# Usage: XEBEC_BIN=xebec scripts/postgres-image.sh ARCHIVE
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/images.sh
source "$ROOT/scripts/images.sh"

[ $# = 1 ] || { usage && exit 2; }
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
[ -x "$programs/postgres" ] || die "PostgreSQL is missing: install Debian's package postgresql"
version=$(basename "${programs%/bin}")

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
busybox_root "$root" /bin/busybox
for program in postgres initdb psql pg_isready pgbench pg_amcheck; do
    add_program "$root" "$programs/$program" "$programs/$program"
    ln -s "$programs/$program" "$root/bin/$program"
done
tar -cC /usr "lib/postgresql/$version/lib/"{plpgsql,dict_snowball,amcheck,hstore}.so "share/postgresql/$version" share/zoneinfo/{UTC,Etc} |
    tar -xC "$root/usr"
mkdir -p "$root/etc" "$root/var/run/postgresql"
chmod 1777 "$root/var/run/postgresql"
printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n' >"$root/etc/passwd"
cat >"$root/start" <<'SCRIPT'
#!/bin/sh
set -e
export PGDATA=/var/lib/postgresql/data
if [ "$(id -u)" = 0 ]; then
    chown postgres "$PGDATA"
    chmod 700 "$PGDATA"
    exec su -s /bin/sh postgres -c /start
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    initdb --auth trust --no-sync --encoding UTF8 --pwfile /dev/stdin <<<"${POSTGRES_PASSWORD:-$RANDOM$RANDOM}"
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
postgres -c 'listen_addresses=*' &
trap 'kill -INT $!' TERM
wait $! || wait $!
SCRIPT
chmod +x "$root/start"
"${XEBEC_BIN:-xebec}" image pack "$root" --name xebec.local/postgres:1 --entrypoint /start --output "$1"
