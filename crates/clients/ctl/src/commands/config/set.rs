//! `config set-cluster` and `set-credentials`: create or update an entry of the kubeconfig.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use xebec_files::text_file;
use xebec_json::Value;

use super::{Mapping, entries, has_name, new_entry};

#[derive(Args)]
pub(crate) struct SetClusterArgs {
    /// The cluster's name
    pub(crate) name: String,
    /// The URL of the first server, such as https://10.0.0.1:6443
    #[arg(long, value_name = "URL")]
    pub(crate) server: Option<String>,
    /// Path to the CA certificate in PEM format
    #[arg(long, value_name = "FILE")]
    pub(crate) certificate_authority: Option<PathBuf>,
    /// Store the file's content instead of its path
    #[arg(long, requires = "certificate_authority")]
    pub(crate) embed_certs: bool,
}

#[derive(Args)]
pub(crate) struct SetCredentialsArgs {
    /// The user's name
    pub(crate) name: String,
    /// Path to the client certificate in PEM format
    #[arg(long, value_name = "FILE")]
    pub(crate) client_certificate: Option<PathBuf>,
    /// Path to the client's private key in PEM format
    #[arg(long, value_name = "FILE")]
    pub(crate) client_key: Option<PathBuf>,
    /// A bearer token, such as one from `xctl create token`
    #[arg(long, conflicts_with_all = ["client_certificate", "client_key"])]
    pub(crate) token: Option<String>,
    /// Store the content of the files instead of their paths
    #[arg(long)]
    pub(crate) embed_certs: bool,
}

/// Updates a cluster's entry.
pub(super) fn cluster(config: &mut Mapping, args: &SetClusterArgs) -> Result<()> {
    let cluster = entry_settings(config, "clusters", "cluster", &args.name)?;
    if let Some(server) = &args.server {
        cluster.insert("server", server.as_str().into());
    }
    if let Some(path) = &args.certificate_authority {
        set_file(cluster, "certificate-authority", path, args.embed_certs)?;
    }
    Ok(())
}

/// Updates a user's entry. A new certificate replaces a token, and a new token replaces a certificate.
pub(super) fn credentials(config: &mut Mapping, args: &SetCredentialsArgs) -> Result<()> {
    let files = [("client-certificate", &args.client_certificate), ("client-key", &args.client_key)];
    if args.embed_certs && files.iter().all(|(_, path)| path.is_none()) {
        bail!("--embed-certs requires --client-certificate or --client-key");
    }
    let user = entry_settings(config, "users", "user", &args.name)?;
    for (key, path) in files {
        if let Some(path) = path {
            set_file(user, key, path, args.embed_certs)?;
            user.remove("token");
        }
    }
    if let Some(token) = &args.token {
        for (key, _) in files {
            user.remove(key);
            user.remove(&format!("{key}-data"));
        }
        user.insert("token", token.as_str().into());
    }
    Ok(())
}

/// The inner mapping of a list's entry, such as `cluster` in an entry of `clusters`.
fn entry_settings<'a>(
    config: &'a mut Mapping,
    list: &str,
    field: &str,
    name: &str,
) -> Result<&'a mut Mapping> {
    let all = entries(config, list)?;
    let index = all.iter().position(|entry| has_name(entry, name)).unwrap_or_else(|| {
        all.push(new_entry(name, field));
        all.len() - 1
    });
    let found = all[index].get_mut(field).and_then(Value::as_object_mut);
    found.ok_or_else(|| anyhow!("{list}[{name}].{field}: expected a map"))
}

/// Stores a file's path or its embedded content, and removes the other one.
fn set_file(map: &mut Mapping, key: &str, path: &Path, is_embedded: bool) -> Result<()> {
    let data = format!("{key}-data");
    if is_embedded {
        let bytes = std::fs::read(path).with_context(|| format!("--{key} {}", path.display()))?;
        map.remove(key);
        map.insert(data, STANDARD.encode(text_file::to_utf8(&bytes)).into());
    } else {
        let path = std::path::absolute(path).with_context(|| format!("--{key} {}", path.display()))?;
        map.remove(data.as_str());
        map.insert(key, path.display().to_string().into());
    }
    Ok(())
}
