//! Reads image pull Secrets and matches their entries to an image, by the rules of the kubelet
//! (`pkg/credentialprovider/keyring.go`). Pure. Errors never quote a Secret's content.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Deserialize;
use xebec_files::text_file;
use xebec_runtime::image::{Credentials, ImageName};

use crate::pod::references::config_sources::SourceEntries;

/// How many credentials a pull tries. Each costs requests to the registry.
const MAX_CREDENTIALS: usize = 32;

/// The credentials of a pod's image pull Secrets.
#[derive(Default)]
pub(super) struct Keyring {
    entries: Vec<(RegistryPattern, Credentials)>,
}

impl Keyring {
    /// Adds the entries of a Secret.
    ///
    /// # Errors
    /// The Secret holds no valid Docker configuration.
    pub(super) fn add_secret(&mut self, data: &SourceEntries) -> Result<(), &'static str> {
        let auths = match (data.get(".dockerconfigjson"), data.get(".dockercfg")) {
            (Some(bytes), _) => parse_json::<DockerConfig>(bytes)?.auths,
            (None, Some(bytes)) => parse_json(bytes)?,
            (None, None) => return Err("it has neither the key .dockerconfigjson nor .dockercfg"),
        };
        self.add_auths(auths)
    }

    pub(super) fn add_auths(&mut self, auths: BTreeMap<String, DockerAuth>) -> Result<(), &'static str> {
        for (key, auth) in auths {
            let credentials = auth.into_credentials()?;
            self.entries.extend(credentials.map(|credentials| (RegistryPattern::parse(&key), credentials)));
        }
        Ok(())
    }

    /// The credentials to try for an image: the most specific first, then in the order of the Secrets.
    pub(super) fn lookup(&self, image: &ImageName) -> Vec<Credentials> {
        let mut matching: Vec<_> =
            self.entries.iter().filter(|(pattern, _)| pattern.matches(image)).collect();
        matching.sort_by_key(|&(pattern, _)| Reverse(pattern));
        matching.into_iter().take(MAX_CREDENTIALS).map(|(_, credentials)| credentials.clone()).collect()
    }
}

fn parse_json<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, &'static str> {
    let text = text_file::decode(bytes.to_vec()).ok();
    text.and_then(|text| serde_json::from_str(&text).ok()).ok_or("it is not a valid Docker configuration")
}

#[derive(Deserialize)]
struct DockerConfig {
    auths: BTreeMap<String, DockerAuth>,
}

#[derive(Deserialize)]
pub(super) struct DockerAuth {
    #[serde(alias = "Username")]
    username: Option<String>,
    #[serde(alias = "Password")]
    password: Option<String>,
    auth: Option<String>,
    identitytoken: Option<String>,
    registrytoken: Option<String>,
}

impl DockerAuth {
    /// `None` for an empty entry, which Docker writes when a credential helper has the password.
    fn into_credentials(self) -> Result<Option<Credentials>, &'static str> {
        let non_empty = |field: Option<String>| field.filter(|text| !text.is_empty());
        Ok(if let Some(token) = non_empty(self.registrytoken) {
            Some(Credentials::RegistryToken(token))
        } else if let Some(token) = non_empty(self.identitytoken) {
            Some(Credentials::IdentityToken(token))
        } else if let Some(auth) = non_empty(self.auth) {
            Some(Credentials::from_auth(&auth).ok_or("an auth field is not USERNAME:PASSWORD in base64")?)
        } else {
            let username = self.username.unwrap_or_default();
            non_empty(self.password).map(|password| Credentials::Basic { username, password })
        })
    }
}

/// A key of a Docker configuration, such as `https://index.docker.io/v1/` or `*.example.com:5000/team`. Of two
/// patterns that match an image, the greater is the more specific.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RegistryPattern {
    registry: String,
    repository_prefix: String,
}

impl RegistryPattern {
    pub(super) fn parse(key: &str) -> Self {
        let key = key.strip_prefix("https://").or_else(|| key.strip_prefix("http://")).unwrap_or(key);
        let (registry, path) = key.split_once('/').unwrap_or((key, ""));
        let registry = if registry == "index.docker.io" { "docker.io" } else { registry };
        let path = path.strip_prefix("v1/").or_else(|| path.strip_prefix("v2/")).unwrap_or(path);
        Self { registry: registry.to_owned(), repository_prefix: path.to_owned() }
    }

    pub(super) fn matches(&self, image: &ImageName) -> bool {
        let (globs, own_port) = split_labels_and_port(&self.registry);
        let (labels, port) = split_labels_and_port(&image.registry);
        own_port == port
            && globs.len() == labels.len()
            && globs.iter().zip(labels).all(|(glob, label)| glob_matches(glob, label))
            && image.repository.starts_with(&self.repository_prefix)
    }
}

fn split_labels_and_port(registry: &str) -> (Vec<&str>, &str) {
    let (host, port) = registry.rsplit_once(':').unwrap_or((registry, ""));
    (host.split('.').collect(), port)
}

/// Matches one label of a host name. `*` stands for any number of characters.
fn glob_matches(glob: &str, label: &str) -> bool {
    let Some((prefix, rest)) = glob.split_once('*') else { return glob == label };
    let (infixes, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(middle) = label.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix)) else {
        return false;
    };
    infixes.split('*').try_fold(middle, |rest, infix| Some(rest.split_once(infix)?.1)).is_some()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn secret(key: &str, content: &Value) -> SourceEntries {
        [(key.to_owned(), content.to_string().into())].into()
    }

    #[test]
    fn keys_match_as_in_the_kubelet() {
        for (key, image, expected) in [
            ("https://index.docker.io/v1/", "nginx", true),
            ("docker.io", "team/app:1", true),
            ("https://index.docker.io/v1/", "ghcr.io/app", false),
            ("http://r.example/v2/", "r.example/app", true),
            ("r.example", "r.example:5000/app", false),
            ("r.example:5000", "r.example:5000/app", true),
            ("r.example", "r.example.org/app", false),
            ("r.example/team", "r.example/team/app", true),
            ("r.example/team", "r.example/other/app", false),
            ("*.example", "r.example/app", true),
            ("*.example", "eu.r.example/app", false),
            ("r.*", "r.example:5000/app", false),
            ("eu-*-r*y.example", "eu-1-registry.example/app", true),
            ("eu-*-r*y.example", "eu-registry.example/app", false),
            ("a*a.example", "a.example/app", false),
            ("", "nginx", false),
        ] {
            let name = image.parse().expect("a valid name");
            assert_eq!(RegistryPattern::parse(key).matches(&name), expected, "{key} for {image}");
        }
    }

    #[test]
    fn specific_entries_come_first() {
        let login = |password| json!({"username": "u", "password": password});
        let current = json!({"auths": {
            "*.example": login("glob"), "r.example": login("first"), "other.example": login("other"),
            "r.example/team": {"auth": "dTpw", "password": "overridden"}, "https://r.example": {},
        }});
        let mut keyring = Keyring::default();
        keyring.add_secret(&secret(".dockerconfigjson", &current)).expect("valid");
        keyring.add_secret(&secret(".dockercfg", &json!({"r.example": login("second")}))).expect("valid");
        let expected = ["p", "first", "second", "glob"]
            .map(|password| Credentials::Basic { username: "u".into(), password: password.into() });
        assert_eq!(keyring.lookup(&"r.example/team/app".parse().expect("a valid name")), expected);
    }

    #[test]
    fn errors_do_not_quote_the_secret() {
        for (key, content) in [
            ("password", json!("hunter2")),
            (".dockerconfigjson", json!({"auths": "hunter2"})),
            (".dockercfg", json!({"r.example": {"auth": "hunter2"}})),
        ] {
            let error = Keyring::default().add_secret(&secret(key, &content)).expect_err(key);
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
