//! The text of the admin's kubeconfig.

#![allow(clippy::disallowed_methods, reason = "a kubeconfig is not in the schema")]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// Writes a kubeconfig as JSON, which every YAML parser accepts.
#[must_use]
pub(crate) fn render(servers: &[String], ca: &str, certificate: &str, key: &str) -> String {
    let encoded = |text: &str| STANDARD.encode(text);
    let mut config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "xebec", "cluster": {"certificate-authority-data": encoded(ca)}}],
        "users": [{"name": "xebec-admin", "user": {
            "client-certificate-data": encoded(certificate), "client-key-data": encoded(key)}}],
        "contexts": [{"name": "xebec", "context": {"cluster": "xebec", "user": "xebec-admin"}}],
        "current-context": "xebec",
    });
    set_servers(&mut config, servers);
    text(&config)
}

/// Replaces the servers of a kubeconfig. `None` if nothing changes, or if [`render`] did not write
/// the text for this CA.
#[must_use]
pub(crate) fn with_servers(old: &str, ca: &str, servers: &[String]) -> Option<String> {
    let mut config: Value = serde_json::from_str(old).ok()?;
    if config["clusters"][0]["cluster"]["certificate-authority-data"] != STANDARD.encode(ca) {
        return None;
    }
    set_servers(&mut config, servers);
    let new = text(&config);
    (new != old).then_some(new)
}

/// Sets the first server for all clients. The others go to an extension that `xctl` reads, to use
/// them when the first is unreachable.
fn set_servers(config: &mut Value, servers: &[String]) {
    let mut urls = servers.iter().map(|server| format!("https://{server}"));
    let cluster = &mut config["clusters"][0]["cluster"];
    cluster["server"] = urls.next().unwrap_or_default().into();
    let others: Vec<String> = urls.collect();
    cluster["extensions"] = json!([{"name": "xebec.dev/servers", "extension": {"servers": others}}]);
}

fn text(config: &Value) -> String {
    serde_json::to_string_pretty(config).expect("plain data serializes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_list_follows_the_masters() {
        let one = render(&["10.0.0.1:6443".into()], "ca", "crt", "key");
        assert_eq!(with_servers(&one, "ca", &["10.0.0.1:6443".into()]), None);
        let two =
            with_servers(&one, "ca", &["10.0.0.1:6443".into(), "10.0.0.2:6443".into()]).expect("changed");
        assert!(two.contains("https://10.0.0.2:6443"), "{two}");
        assert_eq!(with_servers(&two, "ca", &["10.0.0.1:6443".into()]), Some(one));
        assert_eq!(with_servers("clusters: []", "ca", &[]), None);
        assert_eq!(with_servers(&two, "another CA", &[]), None);
    }
}
