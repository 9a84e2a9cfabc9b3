# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034  # the guests expand the commands, and host-cases.sh reads UPGRADE_CASES
# The cases of scripts/host-test.sh for `xctl cluster upgrade`. One more byte makes a binary another build.

UPGRADE_CASES=(
    upgrade_needs_the_consent_of_every_host
    upgrade_stops_at_a_failed_installation
    upgrade_stops_at_a_host_that_stays_down
    one_command_upgrades_both_hosts
)

# send_changed_packages COMMAND: runs it among the files of each guest's package, and gives guest 1 the results.
send_changed_packages() {
    local guest
    for guest in 1 2; do
        rm -rf "$WORK/next"
        dpkg-deb --raw-extract "${DEBS[guest]}" "$WORK/next"
        (cd "$WORK/next" && sh -ec "$1")
        dpkg-deb -Zgzip -z1 --build "$WORK/next" "$WORK/next.deb"
        on 1 "cat >next$guest.deb" <"$WORK/next.deb"
    done
}

# allow_upgrades GUEST FILE SERVICE
allow_upgrades() {
    on "$1" "sed -i 's/^#allow_upgrades.*/allow_upgrades = true/' /etc/xebec/$2; systemctl restart $3"
}

# upgrade_fails_with PATTERN [FLAG]: and leaves the second guest alone.
upgrade_fails_with() {
    on 1 "! xctl cluster upgrade next?.deb ${2:-} &>output && grep -z ${1@Q} output || ! cat output >&2" &&
        on 2 cmp /usr/bin/xebec deb/usr/bin/xebec
}

await_upgradable() { await "the hosts can be upgraded" on "$1" 'xctl cluster upgrade --dry-run next*'; }

upgrade_needs_the_consent_of_every_host() {
    send_changed_packages 'echo >usr/bin/xebec; printf "#!/bin/sh\nexit 42\n" | install /dev/stdin DEBIAN/preinst'
    allow_upgrades 1 xebec.toml xebec
    await "the second guest refuses" upgrade_fails_with 'upgrades are off.*nothing was installed: 1 of 3'
    allow_upgrades 2 node.toml xebec-node
    await_upgradable 1
}

upgrade_stops_at_a_failed_installation() {
    upgrade_fails_with 'stopped at master m1 and node n1: the installation has failed.*status 42'
}

upgrade_stops_at_a_host_that_stays_down() {
    send_changed_packages 'printf "#!/bin/sh\nexit 1\n" >usr/bin/xebec'
    upgrade_fails_with 'stopped at master m1 and node n1: it is not healthy after 20s' --timeout=20s
    await "the old package is back" on 1 'dpkg -i xebec.deb; systemctl start xebec'
    await_upgradable 1
}

one_command_upgrades_both_hosts() {
    send_changed_packages 'echo >>usr/bin/xebec'
    keeps_the_pods '[ ! -e next1.deb ] || xctl cluster upgrade next?.deb
        cmp /usr/bin/xebec <(cat deb/usr/bin/xebec; echo); ! ls /var/tmp/xebec-upgrade-* 2>/dev/null'
    on 1 '[ "$(xctl cluster upgrade next?.deb 2>&1 | grep -c already)" = 2 ]'
}

one_command_installs_an_archive() {
    mkdir "$WORK/archive"
    (cd "$WORK/archive" && tar -xz && echo | tee -a xebec-*/usr/local/bin/xebec >/dev/null && tar -c xebec-*) <"$ARCHIVE" |
        gzip -1 | on 2 'cat >next.tar.gz'
    allow_upgrades 2 xebec.toml xebec
    await_upgradable 2
    on 2 'xctl cluster upgrade next.tar.gz 2>&1 | tee output || ! cat output >&2
        cmp /usr/local/bin/xebec <(cat archive/usr/local/bin/xebec; echo)'
    await "port 80 answers" serves_port_80 2
}
