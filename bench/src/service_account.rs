//! The ServiceAccount credentials of a system pod, mounted where the agent would mount them and visible
//! only to that process.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tempfile::TempDir;
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::json;
use xebec_kinds::resource_table;

use crate::masters::POLL_INTERVAL;

/// Where a pod finds its credentials.
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT: Duration = Duration::from_secs(10);

/// The token and CA certificate of an account in `kube-system`. Must outlive the process that uses
/// them.
pub(crate) struct PodCredentials(TempDir);

impl PodCredentials {
    /// Requests a token. Retries until a new cluster has created the account.
    pub(crate) async fn for_account(client: &Client, name: &str) -> Result<Self> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match Self::request(client, name).await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
                result => {
                    return result.with_context(|| format!("cannot get a token for ServiceAccount {name}"));
                }
            }
        }
    }

    async fn request(client: &Client, name: &str) -> Result<Self> {
        let accounts = resource_table::find("", "serviceaccounts").expect("the resource is built in");
        let request = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"audiences": []}});
        let request = Object::from_json(request.to_string().as_bytes())?;
        let response = client.create_subresource(accounts, "kube-system", name, "token", &request).await?;
        let config_maps = resource_table::find("", "configmaps").expect("the resource is built in");
        let ca = client.get(config_maps, "default", "kube-root-ca.crt").await?;
        let dir = TempDir::with_prefix("xebec-bench-account-")?;
        fs::write(dir.path().join("token"), response.text(&["status", "token"]))?;
        fs::write(dir.path().join("ca.crt"), ca.text(&["data", "ca.crt"]))?;
        fs::create_dir_all(MOUNT_PATH)?;
        Ok(Self(dir))
    }

    /// Extends a command that ends in `unshare`, so that it mounts the credentials and then executes
    /// the program that the caller appends. That program keeps the command's process ID.
    pub(crate) fn mount_in<'a>(&self, unshare: &'a mut Command) -> &'a mut Command {
        let script = format!("mount --bind \"$0\" {MOUNT_PATH} && exec \"$@\"");
        unshare.args(["--mount", "sh", "-c", &script]).arg(self.0.path())
    }
}
