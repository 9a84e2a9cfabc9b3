#!/bin/sh
# Installs Xebec below /usr/local. Run it as root.
#
#   install.sh            installs or upgrades; pods keep running
#   install.sh --remove   stops everything and removes the programs; the data stays
#   install.sh --purge    also deletes the configuration and the data; backups and their passphrase stay
set -eu

case ${1:-} in
'' | --remove | --purge) ;;
*) sed -n '2,6s/^# \{0,1\}//p' "$0" >&2 && exit 2 ;;
esac
[ "$(id -u)" = 0 ] || { echo "error: run this as root" >&2 && exit 1; }
cd "$(dirname "$0")"
umask 022

if [ -z "${1:-}" ]; then
    find usr ! -type d | while read -r file; do
        mkdir -p "/${file%/*}"
        # A full disk or a power loss must not leave half a binary.
        cp --no-dereference --remove-destination "$file" "/$file.new" || { rm -f "/$file.new" && exit 1; }
        [ -L "$file" ] || sync "/$file.new"
        mv "/$file.new" "/$file"
    done
    sh hooks/postinst configure
else
    [ ! -e /usr/local/bin/xebec ] || sh hooks/prerm remove
    find usr ! -type d -printf '/%p\n' | xargs rm -f
    rm -rf /usr/local/share/xebec /usr/local/share/doc/xebec
    sh hooks/postrm "${1#--}"
fi
