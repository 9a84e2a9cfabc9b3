//! The text of the admin's kubeconfig. It is JSON, which every YAML parser accepts.

#![allow(clippy::disallowed_methods, reason = "a kubeconfig is not in the schema")]

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

const CLUSTER: &str = "/clusters/0/cluster";
const USER: &str = "/users/0/user";

/// A kubeconfig that has a cluster and a user. Changes keep all else in it.
pub(super) struct AdminKubeconfig(Value);

impl AdminKubeconfig {
    pub(super) fn new(servers: &[String], ca: &str, certificate: &str, key: &str) -> Self {
        let mut config = Self(json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "xebec", "cluster": {}}],
            "users": [{"name": "xebec-admin", "user": {}}],
            "contexts": [{"name": "xebec", "context": {"cluster": "xebec", "user": "xebec-admin"}}],
            "current-context": "xebec",
        }));
        config.set_cluster(servers, ca);
        config.set_user(certificate, key);
        config
    }

    /// `None` for another form, such as the YAML that kubectl writes.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let config: Value = serde_json::from_str(text).ok()?;
        [CLUSTER, USER]
            .iter()
            .all(|path| config.pointer(path).is_some_and(Value::is_object))
            .then_some(Self(config))
    }

    pub(super) fn ca(&self) -> String {
        self.decode(CLUSTER, "certificate-authority-data").unwrap_or_default()
    }

    pub(super) fn certificate(&self) -> String {
        self.decode(USER, "client-certificate-data").unwrap_or_default()
    }

    /// Sets the first server for all clients. The others go to an extension that `xctl` reads, to use
    /// them when the first is unreachable.
    pub(super) fn set_cluster(&mut self, servers: &[String], ca: &str) {
        let mut urls = servers.iter().map(|server| format!("https://{server}"));
        let cluster = self.part(CLUSTER);
        cluster["certificate-authority-data"] = STANDARD.encode(ca).into();
        cluster["server"] = urls.next().unwrap_or_default().into();
        let others: Vec<String> = urls.collect();
        // Unchecked keys: Xebec's extension of a kubeconfig.
        cluster["extensions"] = json!([{"name": "xebec.dev/servers", "extension": {"servers": others}}]);
    }

    pub(super) fn set_user(&mut self, certificate: &str, key: &str) {
        let user = self.part(USER);
        user["client-certificate-data"] = STANDARD.encode(certificate).into();
        user["client-key-data"] = STANDARD.encode(key).into();
    }

    fn part(&mut self, path: &str) -> &mut Value {
        self.0.pointer_mut(path).expect("checked when it was parsed")
    }

    fn decode(&self, path: &str, field: &str) -> Option<String> {
        String::from_utf8(STANDARD.decode(self.0.pointer(path)?[field].as_str()?).ok()?).ok()
    }
}

impl fmt::Display for AdminKubeconfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_list_follows_the_masters() {
        let servers = ["10.0.0.1:6443", "10.0.0.2:6443"].map(str::to_owned);
        let one = AdminKubeconfig::new(&servers[..1], "ca", "crt", "key").to_string();
        let mut config = AdminKubeconfig::parse(&one).expect("its own form");
        assert_eq!([config.ca(), config.certificate()], ["ca", "crt"]);
        config.set_cluster(&servers, "ca");
        assert!(config.to_string().contains("https://10.0.0.2:6443"), "{config}");
        config.set_cluster(&servers[..1], "ca");
        assert_eq!(config.to_string(), one);
        for other in ["clusters: []", r#"{"clusters": [{"cluster": 1}], "users": [{"user": {}}]}"#] {
            assert!(AdminKubeconfig::parse(other).is_none(), "{other}");
        }
    }
}
