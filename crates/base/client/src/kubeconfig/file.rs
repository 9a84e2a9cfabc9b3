//! The structure of a kubeconfig file, as Kubernetes documents it. Unknown fields are ignored.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use xebec_files::text_file;
use xebec_schema::text_format::yaml;

use super::Kubeconfig;
use crate::credentials::{Credentials, Identity, Trust};
use crate::server::Server;

/// The extension with additional masters.
const SERVERS_EXTENSION: &str = "xebec.dev/servers";

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct KubeconfigFile {
    #[serde(rename = "apiVersion")]
    api_version: String,
    kind: String,
    current_context: String,
    clusters: Vec<NamedCluster>,
    contexts: Vec<NamedContext>,
    users: Vec<NamedUser>,
}

#[derive(Serialize, Deserialize)]
struct NamedCluster {
    name: String,
    cluster: Cluster,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct Cluster {
    server: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_server_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    certificate_authority: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    certificate_authority_data: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    extensions: Vec<Extension>,
}

#[derive(Serialize, Deserialize)]
struct Extension {
    name: String,
    #[serde(default)]
    extension: ServersExtension,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct ServersExtension {
    servers: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct NamedContext {
    name: String,
    context: Context,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Context {
    cluster: String,
    user: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
}

#[derive(Serialize, Deserialize)]
struct NamedUser {
    name: String,
    user: User,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct User {
    #[serde(skip_serializing_if = "Option::is_none")]
    client_certificate: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_certificate_data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_key_data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<String>,
    #[serde(rename = "tokenFile", skip_serializing_if = "Option::is_none")]
    token_file: Option<String>,
    #[serde(skip_serializing)]
    exec: Option<IgnoredAny>,
    #[serde(skip_serializing)]
    auth_provider: Option<IgnoredAny>,
}

impl KubeconfigFile {
    /// Parses a file in `folder`. Its relative paths get that folder, so that they stay right in a merge.
    pub(super) fn parse(text: &str, folder: &Path) -> Result<Self, String> {
        let mut file: Self = yaml::deserialize(text).map_err(|error| error.to_string())?;
        let of_clusters = file.clusters.iter_mut().map(|named| &mut named.cluster.certificate_authority);
        let of_users = file.users.iter_mut().flat_map(|NamedUser { user, .. }| {
            [&mut user.client_certificate, &mut user.client_key, &mut user.token_file]
        });
        for path in of_clusters.chain(of_users).flatten().filter(|path| !path.is_empty()) {
            *path = folder.join(&path).to_string_lossy().into_owned();
        }
        Ok(file)
    }

    /// Adds what a later file has and this one lacks. An entry is taken whole or not at all.
    pub(super) fn add_missing(&mut self, later: Self) {
        if self.current_context.is_empty() {
            self.current_context = later.current_context;
        }
        add_new_names(&mut self.clusters, later.clusters, |entry| &entry.name);
        add_new_names(&mut self.contexts, later.contexts, |entry| &entry.name);
        add_new_names(&mut self.users, later.users, |entry| &entry.name);
    }

    /// Resolves the named context, or else the current one.
    pub(super) fn resolve(self, context: Option<&str>) -> Result<Kubeconfig, String> {
        let context_name = match (context.unwrap_or(&self.current_context), self.contexts.as_slice()) {
            ("", [only]) => only.name.clone(),
            ("", _) => return Err("current-context: required unless the file has exactly one context".into()),
            (name, _) => name.to_owned(),
        };
        let context = self.contexts.into_iter().find(|named| named.name == context_name);
        let context = context.ok_or_else(|| format!("contexts: no entry named {context_name:?}"))?.context;
        let cluster = self.clusters.into_iter().find(|named| named.name == context.cluster);
        let NamedCluster { name, cluster } =
            cluster.ok_or_else(|| format!("clusters: no entry named {:?}", context.cluster))?;
        let user = self.users.into_iter().find(|named| named.name == context.user);
        let user = user.map(|named| named.user).unwrap_or_default();
        let servers = cluster.servers(&name)?;
        let trust = cluster.trust(&name, &servers)?;
        let credentials = Credentials { trust, identity: user.identity(&context.user)? };
        let namespace = if context.namespace.is_empty() { "default".to_owned() } else { context.namespace };
        Ok(Kubeconfig { servers, credentials, namespace, name })
    }

    pub(super) fn from_config(config: &Kubeconfig) -> Self {
        let name = || config.name.clone();
        let namespace = if config.namespace == "default" { String::new() } else { config.namespace.clone() };
        Self {
            api_version: "v1".to_owned(),
            kind: "Config".to_owned(),
            current_context: name(),
            clusters: vec![NamedCluster { name: name(), cluster: Cluster::from_config(config) }],
            contexts: vec![NamedContext {
                name: name(),
                context: Context { cluster: name(), user: name(), namespace },
            }],
            users: vec![NamedUser { name: name(), user: User::from_identity(&config.credentials.identity) }],
        }
    }
}

impl Cluster {
    fn servers(&self, name: &str) -> Result<Vec<Server>, String> {
        if self.server.is_empty() {
            return Err(format!("clusters[{name}].server: missing"));
        }
        let additional = self.extensions.iter().filter(|extension| extension.name == SERVERS_EXTENSION);
        let additional = additional.flat_map(|extension| &extension.extension.servers);
        let mut servers = Vec::new();
        for text in std::iter::once(&self.server).chain(additional) {
            let mut server: Server = text.parse().map_err(|error| format!("clusters[{name}]: {error}"))?;
            server.tls_name = self.tls_server_name.clone().filter(|name| !name.is_empty());
            if !servers.contains(&server) {
                servers.push(server);
            }
        }
        Ok(servers)
    }

    fn trust(&self, name: &str, servers: &[Server]) -> Result<Trust, String> {
        let field = format!("clusters[{name}].certificate-authority");
        let data = &self.certificate_authority_data;
        match pem(&field, data.as_deref(), self.certificate_authority.as_deref())? {
            Some(pem) => Ok(Trust::Ca(pem)),
            None if servers.iter().all(Server::is_plain) => Ok(Trust::None),
            None => Err(format!("{field}-data: missing")),
        }
    }

    fn from_config(config: &Kubeconfig) -> Self {
        let mut servers = config.servers.iter().map(ToString::to_string);
        let server = servers.next().unwrap_or_default();
        let additional: Vec<String> = servers.collect();
        let extension = Extension {
            name: SERVERS_EXTENSION.to_owned(),
            extension: ServersExtension { servers: additional },
        };
        let ca = match &config.credentials.trust {
            Trust::Ca(pem) => Some(STANDARD.encode(pem)),
            Trust::CaFile(path) => std::fs::read(path).ok().map(|pem| STANDARD.encode(pem)),
            Trust::None => None,
        };
        Self {
            server,
            tls_server_name: config.servers.first().and_then(|server| server.tls_name.clone()),
            certificate_authority: None,
            certificate_authority_data: ca,
            extensions: if config.servers.len() > 1 { vec![extension] } else { Vec::new() },
        }
    }
}

impl User {
    fn identity(&self, name: &str) -> Result<Identity, String> {
        let field = format!("users[{name}].client-certificate");
        let data = &self.client_certificate_data;
        let certificate = pem(&field, data.as_deref(), self.client_certificate.as_deref())?;
        let field = format!("users[{name}].client-key");
        let key = pem(&field, self.client_key_data.as_deref(), self.client_key.as_deref())?;
        match (certificate, key) {
            (Some(certificate), Some(key)) => return Ok(Identity::Certificate { certificate, key }),
            (Some(_), None) => return Err(format!("{field}-data: missing")),
            (None, Some(_)) => return Err(format!("users[{name}].client-certificate-data: missing")),
            (None, None) => {}
        }
        Ok(match (&self.token, &self.token_file) {
            (Some(token), _) => Identity::Token(token.clone()),
            (None, Some(path)) => Identity::TokenFile(path.into()),
            (None, None) if self.exec.is_some() || self.auth_provider.is_some() => {
                return Err(format!(
                    "users[{name}]: credential plugins are not supported: use a certificate or a token"
                ));
            }
            (None, None) => Identity::Anonymous,
        })
    }

    fn from_identity(identity: &Identity) -> Self {
        match identity {
            Identity::Anonymous => Self::default(),
            Identity::Certificate { certificate, key } => Self {
                client_certificate_data: Some(STANDARD.encode(certificate)),
                client_key_data: Some(STANDARD.encode(key)),
                ..Self::default()
            },
            Identity::Token(token) => Self { token: Some(token.clone()), ..Self::default() },
            Identity::TokenFile(path) => {
                Self { token_file: Some(path.to_string_lossy().into_owned()), ..Self::default() }
            }
        }
    }
}

fn add_new_names<T>(entries: &mut Vec<T>, later: Vec<T>, name: fn(&T) -> &str) {
    for entry in later {
        if entries.iter().all(|known| name(known) != name(&entry)) {
            entries.push(entry);
        }
    }
}

/// Reads PEM that is embedded as base64 or in a separate file.
fn pem(field: &str, data: Option<&str>, path: Option<&str>) -> Result<Option<Vec<u8>>, String> {
    if let Some(data) = data.filter(|data| !data.is_empty()) {
        return STANDARD.decode(data).map(Some).map_err(|error| format!("{field}-data: {error}"));
    }
    let Some(path) = path.filter(|path| !path.is_empty()) else {
        return Ok(None);
    };
    let bytes = fs::read(path).map_err(|error| format!("{field}: {path}: {error}"))?;
    Ok(Some(text_file::to_utf8(&bytes)))
}
