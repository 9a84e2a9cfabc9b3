//! Knot DNS on the demo's bridge. It takes signed updates of the zone `lan.test`, in which no name has an address.

use std::fs;
use std::process::{Command, Stdio};

use tempfile::TempDir;
use xebec_tests::child_process::KillOnDrop;
use xebec_tests::demo_hosts::BRIDGE;

use super::edge::wait_for_fragment;

pub(crate) const PORT: u16 = 8054;
pub(crate) const KEY: &str = "hmac-sha256:acme:dGhlIGtleSBvZiB0aGlzIHRlc3QsIDMyIGJ5dGVzLi4=";

pub(crate) struct Knot {
    _process: KillOnDrop,
    _folder: TempDir,
}

impl Knot {
    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().display();
        let secret = KEY.rsplit(':').next().expect("a secret");
        let config = format!(
            "
server:
  rundir: {path}
  listen: {BRIDGE}@{PORT}
database:
  storage: {path}
key:
  - id: acme
    algorithm: hmac-sha256
    secret: {secret}
acl:
  - id: acme
    key: acme
    action: update
    update-type: TXT
template:
  - id: default
    storage: {path}
    acl: acme
zone:
  - domain: lan.test
"
        );
        let zone = "@ 60 SOA ns.test. admin.test. 1 60 60 60 60\n@ 60 NS ns.test.\n\
                    _acme-challenge 60 TXT foreign\n_acme-challenge.nas.cellar 60 CNAME proofs\n";
        fs::write(folder.path().join("knot.conf"), config).expect("written");
        fs::write(folder.path().join("lan.test.zone"), zone).expect("written");
        let mut command = Command::new("knotd");
        command.arg(format!("--config={path}/knot.conf")).stdout(Stdio::null());
        let process = KillOnDrop(command.spawn().expect("Knot starts"));
        wait_for_fragment("foreign", || Ok(Self::challenge_records()));
        Self { _process: process, _folder: folder }
    }

    pub(crate) fn challenge_records() -> String {
        let arguments =
            format!("+short +tcp @{BRIDGE} -p {PORT} _acme-challenge.lan.test TXT proofs.lan.test TXT");
        let output = Command::new("dig").args(arguments.split(' ')).output().expect("dig runs");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }
}
