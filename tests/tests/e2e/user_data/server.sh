# shellcheck shell=bash
# Turns a shell on one of the demo's hosts into that of an empty server. The host has no systemd and no packages, so
# two functions do what the package and its unit do. The host test runs the real ones.
#
# It needs SERVER_DIR, an empty folder; SERVER_ADDRESS; XEBEC_BIN; PACKAGING; and MIRROR, the URL of a registry.

mkdir "$SERVER_DIR"/{bin,etc,etc-work,lib}
mount -t overlay -o "lowerdir=/etc,upperdir=$SERVER_DIR/etc,workdir=$SERVER_DIR/etc-work" overlay /etc
mount --bind "$SERVER_DIR/lib" /var/lib
mount -t tmpfs tmpfs /var/log
mount -t tmpfs tmpfs /run
echo "$SERVER_ADDRESS news.example.com" >>/etc/hosts
PATH=$SERVER_DIR/bin:$PATH

apt() {
    ln -s "$XEBEC_BIN" "$SERVER_DIR/bin/xebec"
    ln -s "$XEBEC_BIN" "$SERVER_DIR/bin/xctl"
    install -D "$PACKAGING/config/xebec.toml" /etc/xebec/xebec.toml
    echo "mirrors: {docker.io: {endpoint: ['$MIRROR']}}" >/etc/xebec/registries.yaml
}

systemctl() {
    local command
    read -ra command < <(sed -n 's|^ExecStart=/usr/bin/||p' "$PACKAGING/systemd/xebec.service")
    setsid --fork "${command[@]}" &>"$SERVER_DIR/log"
    timeout 60 sh -c 'until xctl get nodes; do sleep 0.1; done'
}
