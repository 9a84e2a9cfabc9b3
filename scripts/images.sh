# shellcheck shell=bash
# Packs the webshop's images from this machine's programs, without a container engine
# or a registry. An image is packed again only when its source has changed.

IMAGES=$DEMO_DIR/images

make_images() {
    image guestbook "$GUESTBOOK" guestbook_root --entrypoint /guestbook
    image redis "$(command -v redis-server)" redis_root --entrypoint /usr/bin/redis-server
    make_busybox_image
}

make_busybox_image() { image busybox /bin/busybox busybox_root --entrypoint /bin/sh; }

# image NAME SOURCE ROOT_FUNCTION PACK_OPTIONS…
image() {
    local name=$1 source=$2 fill=$3 archive=$IMAGES/$1.tar
    shift 3
    [ "$archive" -nt "$source" ] && [ "$archive" -nt "${BASH_SOURCE[0]}" ] && return
    local root
    root=$(mktemp -d)
    "$fill" "$root" "$source"
    mkdir -p "$IMAGES" "$root/etc" "$root/tmp"
    chmod 1777 "$root/tmp"
    printf 'root:x:0:0:root:/root:/bin/sh\n' >"$root/etc/passwd"
    "$XEBEC" image pack "$root" --name "xebec.local/$name:1" "$@" --output "$archive.part" >/dev/null
    mv "$archive.part" "$archive"
    rm -rf "$root"
}

guestbook_root() { install -D "$2" "$1/guestbook"; }

# add_program ROOT PROGRAM PATH: copies a program and its shared libraries.
add_program() {
    local library
    install -D "$2" "$1$3"
    ldd "$2" | grep -o '/[^ ]*' | while read -r library; do install -D "$library" "$1$library"; done
    # Without its cache, the loader misses libraries outside its standard folders, such as those of a newer GCC.
    install -D -m 644 /etc/ld.so.cache "$1/etc/ld.so.cache"
}

redis_root() {
    add_program "$1" "$2" /usr/bin/redis-server
    mkdir -p "$1/data"
}

# Debian's busybox crashes on `wget -T 5`, so GNU wget replaces that applet. The busybox shell
# prefers its applets to $PATH, so bash replaces the shell.
busybox_root() {
    install -D "$2" "$1/bin/busybox"
    local applet
    for applet in $("$2" --list); do
        case $applet in
        busybox | sh | wget) ;;
        *) ln -sf busybox "$1/bin/$applet" ;;
        esac
    done
    add_program "$1" "$(command -v wget)" /bin/wget
    add_program "$1" "$(command -v bash)" /bin/sh
    mkdir -p "$1/www"
    printf '<h1>Xebec</h1><p>A website served by busybox.</p>\n' >"$1/www/index.html"
}
