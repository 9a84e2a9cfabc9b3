//! pebble, the test CA of Let's Encrypt, on the demo's bridge. By default, every name leads it to the first node.

use std::fs::{self, File};
use std::process::{Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use xebec_json::json;

use crate::child_process::KillOnDrop;
use crate::curl::curl;
use crate::demo::NODE_ADDRESSES;
use crate::demo_hosts::BRIDGE;
use crate::go;
use crate::waiting::eventually;

/// The URL with which an ACME client begins.
pub const DIRECTORY: &str = "https://10.99.0.1:14000/dir";
/// The key of the external account `team`. Only base64url has `-` and `_`.
pub const ACCOUNT_KEY: &str = "the-key_of-an_external-account_in-this_test-0000";
const OWN_DNS_PORT: u16 = 8053;
const TIMEOUT: Duration = Duration::from_secs(60);

/// How the CA behaves.
#[derive(Clone, Copy)]
pub struct PebbleOptions {
    /// Of the name server on the bridge that it asks.
    pub dns_port: u16,
    /// Of its certificates.
    pub validity_seconds: u32,
    /// Whether it demands [`ACCOUNT_KEY`].
    pub has_external_account: bool,
}

impl Default for PebbleOptions {
    fn default() -> Self {
        Self { dns_port: OWN_DNS_PORT, validity_seconds: 86_400, has_external_account: false }
    }
}

/// A running CA. Dropping this kills it.
pub struct Pebble {
    folder: TempDir,
    _processes: [KillOnDrop; 2],
}

impl Pebble {
    /// Returns when it answers.
    ///
    /// # Panics
    /// If it does not.
    #[must_use]
    pub fn start(options: PebbleOptions) -> Self {
        let PebbleOptions { dns_port, validity_seconds, has_external_account } = options;
        let folder = tempfile::tempdir().expect("a folder");
        let identity = rcgen::generate_simple_self_signed([BRIDGE.to_owned()]).expect("a certificate");
        let config = json!({"pebble": {
            "listenAddress": format!("{BRIDGE}:14000"), "managementListenAddress": format!("{BRIDGE}:15000"),
            "certificate": "ca.crt", "privateKey": "key", "httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa",
            "domainBlocklist": ["banned.test"],
            "externalAccountBindingRequired": has_external_account, "externalAccountMACKeys": {"team": ACCOUNT_KEY},
            "retryAfter": {"authz": 1, "order": 1}, "profiles": {"default": {"validityPeriod": validity_seconds}},
        }});
        for (name, text) in [
            ("ca.crt", identity.cert.pem()),
            ("key", identity.signing_key.serialize_pem()),
            ("config", config.to_string()),
        ] {
            fs::write(folder.path().join(name), text).expect("written");
        }
        let dns = format!(
            "-http01= -https01= -tlsalpn01= -doh= -dnsserver={BRIDGE}:{OWN_DNS_PORT} -management={BRIDGE}:8055 -defaultIPv6= -defaultIPv4={}",
            NODE_ADDRESSES[0]
        );
        let ca = format!("-config=config -dnsserver={BRIDGE}:{dns_port}");
        let processes = [("pebble-challtestsrv", dns), ("pebble", ca)].map(|(name, arguments)| {
            let mut command =
                Command::new(go::install(&format!("github.com/letsencrypt/pebble/v2/cmd/{name}@v2.10.3")));
            command.args(arguments.split(' ')).current_dir(&folder).env_clear();
            command.envs([
                ("PEBBLE_VA_NOSLEEP", "1"),
                ("PEBBLE_WFE_NONCEREJECT", "0"),
                ("PEBBLE_AUTHZREUSE", "0"),
            ]);
            KillOnDrop(
                command
                    .stdout(File::create(folder.path().join(name)).expect("a log"))
                    .stderr(Stdio::null())
                    .spawn()
                    .expect("it starts"),
            )
        });
        let pebble = Self { folder, _processes: processes };
        let fetch = |url: &str| eventually(url, TIMEOUT, || curl(&["-k", url]));
        fs::write(pebble.path("root"), fetch(&format!("https://{BRIDGE}:15000/roots/0"))).expect("written");
        fetch(DIRECTORY);
        pebble
    }

    /// `ca.crt` is the certificate of its own URL, and `root` the root of those that it issues.
    #[must_use]
    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// How often its log has this text.
    ///
    /// # Panics
    /// If the log cannot be read.
    #[must_use]
    pub fn count(&self, text: &str) -> usize {
        fs::read_to_string(self.path("pebble")).expect("a log").matches(text).count()
    }
}
