#!/bin/bash
# Writes the certificates of fake.rs into this folder. Needs OpenSSL 3.0, which still writes version 1.
set -euo pipefail
cd "$(dirname "$0")"
names=subjectAltName=DNS:a.test

curve() { openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:$1"; }
rsa() { openssl genpkey -quiet -algorithm RSA -pkeyopt "rsa_keygen_bits:$1"; }

# root FILE OPTIONS…, with the key on standard input
root() {
    cat >key
    openssl req -x509 -key key -subj "/CN=$1" -days 36500 "${@:2}" | cat - key >"$1.pem"
}

# issue FILE CA HASH EXTENSIONS…, with the key on standard input
issue() {
    cat >key
    printf '%s\n' "${@:4}" >extensions
    openssl req -new -key key -subj /CN=a.test |
        openssl x509 -req -CA "$2.pem" "-$3" -days 36500 ${4:+-extfile extensions} | cat - key >"$1.pem"
}

curve P-256 | root ca
curve P-521 | root ca-p521
curve P-256 | root self-signed -sha1 -addext $names
curve P-521 | openssl ec | issue p521 ca sha512 $names
curve P-521 | issue p521-issuer ca-p521 sha256 $names
rsa 2048 | issue version-1 ca sha256
curve P-256 | issue without-names ca sha256 basicConstraints=CA:FALSE
curve P-256 | issue sha1 ca sha1 $names
curve P-256 | issue marked-as-ca ca sha256 $names basicConstraints=CA:TRUE
rsa 1024 | issue rsa-1024 ca sha256 $names
rsa 8192 | issue rsa-8192 ca sha256 $names
curve secp256k1 | issue secp256k1 ca sha256 $names
rm key extensions
