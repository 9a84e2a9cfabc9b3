//! The text of the admin's kubeconfig. A new one is JSON, which every YAML parser accepts. kubectl saves it as YAML, and
//! may put other clusters and users before ours.

#![allow(clippy::disallowed_methods, reason = "a kubeconfig is not in the schema")]

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use p256::pkcs8::DecodePrivateKey as _;
use pem::{EncodeConfig, LineEnding, Pem};
use xebec_json::{Value, json};
use xebec_schema::text_format::yaml;

const CA: &str = "certificate-authority-data";
const CERTIFICATE: &str = "client-certificate-data";
const KEY: &str = "client-key-data";
const SERVERS_EXTENSION: &str = "xebec.dev/servers";

/// A kubeconfig with entries for this cluster and its admin. Changes keep all else in it.
#[derive(Clone, PartialEq)]
pub(super) struct AdminKubeconfig {
    content: Value,
    is_json: bool,
    /// The positions of these entries. The admin's may have been replaced by another login.
    cluster: usize,
    user: Option<usize>,
}

impl AdminKubeconfig {
    pub(super) fn new(servers: &[String], ca: &str, certificate: &str, key: &str) -> Self {
        let content = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "xebec", "cluster": {}}],
            "users": [{"name": "xebec-admin", "user": {}}],
            "contexts": [{"name": "xebec", "context": {"cluster": "xebec", "user": "xebec-admin"}}],
            "current-context": "xebec",
        });
        let mut config = Self { content, is_json: true, cluster: 0, user: Some(0) };
        config.set_cluster(servers, ca);
        config.set_user(certificate, key);
        config
    }

    /// Finds the entries by their certificates in PEM, because users rename them. `None` without this cluster.
    pub(super) fn parse(
        text: &str,
        is_own_ca: impl Fn(&str) -> bool,
        is_own_admin: impl Fn(&str) -> bool,
    ) -> Option<Self> {
        let content: Value = yaml::deserialize(text).ok()?;
        let entries = |list: &str| content[list].as_array().into_iter().flatten();
        let cluster = entries("clusters")
            .position(|entry| decode(&entry["cluster"][CA]).is_some_and(|pem| is_own_ca(&pem)))?;
        let user = entries("users")
            .position(|entry| decode(&entry["user"][CERTIFICATE]).is_some_and(|pem| is_own_admin(&pem)));
        Some(Self { content, is_json: text.trim_start().starts_with('{'), cluster, user })
    }

    pub(super) fn certificate(&self) -> Option<String> {
        decode(&self.content["users"][self.user?]["user"][CERTIFICATE])
    }

    /// Sets the first server for all clients. The others go to an extension that `xctl` reads, to use
    /// them when the first is unreachable.
    pub(super) fn set_cluster(&mut self, servers: &[String], ca: &str) {
        let mut urls = servers.iter().map(|server| format!("https://{server}"));
        let cluster = &mut self.content["clusters"][self.cluster]["cluster"];
        cluster[CA] = STANDARD.encode(ca).into();
        cluster["server"] = urls.next().unwrap_or_default().into();
        let others: Vec<String> = urls.collect();
        let mut extensions = cluster["extensions"].as_array().cloned().unwrap_or_default();
        extensions.retain(|extension| extension["name"] != SERVERS_EXTENSION);
        // Unchecked keys: Xebec's extension of a kubeconfig.
        extensions.push(json!({"name": SERVERS_EXTENSION, "extension": {"servers": others}}));
        cluster["extensions"] = extensions.into();
    }

    /// Does nothing without an entry for the admin.
    pub(super) fn set_user(&mut self, certificate: &str, key: &str) {
        let Some(position) = self.user else { return };
        let user = &mut self.content["users"][position]["user"];
        user[CERTIFICATE] = STANDARD.encode(certificate).into();
        user[KEY] = STANDARD.encode(key).into();
        self.convert_key();
    }

    /// Writes the admin's key as an `EC PRIVATE KEY`. Java's fabric8 client takes any `PRIVATE KEY` for RSA.
    pub(super) fn convert_key(&mut self) {
        let Some(position) = self.user else { return };
        let user = &mut self.content["users"][position]["user"];
        if let Some(converted) = decode(&user[KEY]).as_deref().and_then(sec1_from_pkcs8) {
            user[KEY] = STANDARD.encode(converted).into();
        }
    }
}

/// `None` unless the key is one of P-256 in PKCS #8.
fn sec1_from_pkcs8(key: &str) -> Option<String> {
    let secret = p256::SecretKey::from_pkcs8_der(pem::parse(key).ok()?.contents()).ok()?;
    let block = Pem::new("EC PRIVATE KEY", secret.to_sec1_der().ok()?.as_slice());
    Some(pem::encode_config(&block, EncodeConfig::new().set_line_ending(LineEnding::LF)))
}

fn decode(field: &Value) -> Option<String> {
    String::from_utf8(STANDARD.decode(field.as_str()?).ok()?).ok()
}

impl fmt::Display for AdminKubeconfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_json {
            write!(f, "{:#}", self.content)
        } else {
            f.write_str(&yaml::to_string(&self.content))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Option<AdminKubeconfig> {
        AdminKubeconfig::parse(text, |pem| pem == "ca", |pem| pem == "crt")
    }

    #[test]
    fn server_list_follows_the_masters() {
        let servers = ["10.0.0.1:6443", "10.0.0.2:6443"].map(str::to_owned);
        let one = AdminKubeconfig::new(&servers[..1], "ca", "crt", "key").to_string();
        let mut config = parse(&one).expect("its own form");
        assert_eq!(config.certificate().as_deref(), Some("crt"));
        config.set_cluster(&servers, "ca");
        assert!(config.to_string().contains("https://10.0.0.2:6443"), "{config}");
        config.set_cluster(&servers[..1], "ca");
        assert_eq!(config.to_string(), one);
        for other in ["clusters: []", r#"{"clusters": [{"cluster": 1}], "users": [{"user": {}}]}"#] {
            assert!(parse(other).is_none(), "{other}");
        }
    }

    #[test]
    fn the_key_is_labeled_with_its_type_and_fits_its_certificate() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let certificate = rcgen::CertificateParams::default().self_signed(&key).expect("a certificate");
        let config = AdminKubeconfig::new(&[], "", &certificate.pem(), &key.serialize_pem());
        let key = decode(&config.content["users"][0]["user"][KEY]).expect("a key");
        assert!(key.starts_with("-----BEGIN EC PRIVATE KEY-----\n"), "{key}");
        let key = xebec_files::pem::key(key.as_bytes()).expect("PEM");
        let provider = xebec_transport::tls::provider();
        rustls::sign::CertifiedKey::from_der(vec![certificate.into()], key, &provider).expect("a pair");
    }
}
