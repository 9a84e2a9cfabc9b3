//! `xebec up`: a whole cluster in one process, one master and one node, for a laptop.
//!
//! Both use the host's address. When the address changes, both stop cleanly and the process restarts
//! with the new one. Pods keep running.

use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio_util::sync::CancellationToken;
use xebec_client::{Client, Reason};
use xebec_rpc::v1;
use xebec_rpc::v1::cluster_client::ClusterClient;

use crate::host_address::{self, HostAddress};

/// The ports of the master.
const CLIENT_PORT: u16 = 6443;
const PEER_PORT: u16 = 6444;
/// The lifetime of the node's join token, in seconds.
const TOKEN_SECONDS: u32 = 600;
/// How long the master may take to write the kubeconfig, and to publish its address.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between two checks of the master's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The file with the current address, for programs that look for the master.
const ADDRESS_FILE: &str = "address";

/// The arguments of `xebec up`.
#[derive(clap::Args)]
pub(crate) struct UpArgs {
    /// The folder for all data of the cluster.
    #[arg(long, default_value = "/var/lib/xebec")]
    data_dir: PathBuf,
    /// A folder of image archives that are imported at start.
    #[arg(long)]
    images: Option<PathBuf>,
    /// A file with mirrors, credentials and certificates of image registries. By default,
    /// /etc/xebec/registries.yaml and /etc/rancher/k3s/registries.yaml.
    #[arg(long, value_name = "FILE")]
    registries: Option<PathBuf>,
    /// The address to advertise. By default, waits for the host's address and follows its changes.
    #[arg(long)]
    address: Option<IpAddr>,
}

/// Runs the master and the node until `stop`, or until one of them fails.
pub(crate) async fn run(args: UpArgs, stop: CancellationToken) -> Result<()> {
    let Some(address) = args.address else {
        let Some(address) = stop.run_until_cancelled(host_address::wait_for_address()).await else {
            return Ok(());
        };
        return run_until_address_changes(&args, address, stop).await;
    };
    run_at(&args, address, stop).await
}

/// Runs both until the host's address changes, then restarts the process.
async fn run_until_address_changes(
    args: &UpArgs,
    address: HostAddress,
    stop: CancellationToken,
) -> Result<()> {
    let restart = stop.child_token();
    let watch_address = async {
        let next = IpAddr::from(host_address::next_address(address).await);
        let address = IpAddr::from(address);
        tracing::warn!(%address, %next, "host address changed: restarting the master and the node; pods keep running");
        restart.cancel();
        std::future::pending::<()>().await;
    };
    tokio::select! {
        outcome = run_at(args, address.into(), restart.clone()) => outcome?,
        () = watch_address => {}
    }
    if restart.is_cancelled() && !stop.is_cancelled() { Err(restart_process()) } else { Ok(()) }
}

/// Replaces this process with a new one of the same program. Returns only if that fails.
fn restart_process() -> anyhow::Error {
    // After an upgrade, the running binary's path may no longer exist.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut args = std::env::args_os();
    let mut command = std::process::Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    command.arg0(args.next().unwrap_or_else(|| "xebec".into())).args(args);
    anyhow::Error::new(command.exec()).context("failed to restart at the new address: run `xebec up` again")
}

async fn run_at(args: &UpArgs, address: IpAddr, stop: CancellationToken) -> Result<()> {
    let data_dir = &args.data_dir;
    let kubeconfig = kubeconfig_path(data_dir);
    let master = master_config_at(data_dir, address);
    let node = xebec_agent::AgentConfig {
        name: "n1".to_owned(),
        data_dir: data_dir.join("node"),
        address,
        masters: vec![master.client_address.clone()],
        token_file: Some(data_dir.join("token")),
        images_dir: args.images.clone(),
        registries: Default::default(),
        registries_file: args.registries.clone(),
        network: Default::default(),
        labels: Default::default(),
        system_reserved: Default::default(),
        eviction: xebec_agent::EvictionConfig::for_shared_disk(),
        pod_pids_limit: xebec_agent::DEFAULT_POD_PIDS_LIMIT,
    };
    // The user may share this folder, so keep the permissions of an existing one. The master and
    // the node restrict their own subfolders.
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(data_dir);
    created.with_context(|| data_dir.display().to_string())?;
    write_private(&data_dir.join(ADDRESS_FILE), &address.to_string())?;
    // The master stops after the agent, so that it can store the agent's last reports.
    let master_stop = CancellationToken::new();
    let node = async {
        let outcome = run_node(&kubeconfig, node, stop).await;
        master_stop.cancel();
        outcome
    };
    let mut master = xebec_master::run(master, master_stop.clone());
    let mut node = Box::pin(node);
    tokio::select! {
        // The master ended without being stopped, so it failed.
        ended = &mut master => Ok(ended?),
        outcome = &mut node => {
            master.await?;
            outcome
        }
    }
}

/// The configuration of the master that last ran with this data folder.
pub(crate) fn master_config(data_dir: &Path) -> xebec_master::MasterConfig {
    let text = std::fs::read_to_string(data_dir.join(ADDRESS_FILE)).unwrap_or_default();
    // Earlier versions did not record the address, and used the one at their start.
    master_config_at(data_dir, text.trim().parse().unwrap_or_else(|_| host_address::current_address()))
}

fn master_config_at(data_dir: &Path, address: IpAddr) -> xebec_master::MasterConfig {
    xebec_master::MasterConfig {
        name: "m1".to_owned(),
        data_dir: data_dir.join("master"),
        client_address: std::net::SocketAddr::new(address, CLIENT_PORT).to_string(),
        peer_address: std::net::SocketAddr::new(address, PEER_PORT).to_string(),
        bootstrap: true,
        join: Vec::new(),
        token_file: None,
        admin_kubeconfig: Some(kubeconfig_path(data_dir)),
        cluster: xebec_master::config::ClusterConfig::default(),
    }
}

fn kubeconfig_path(data_dir: &Path) -> PathBuf {
    data_dir.join("admin.kubeconfig")
}

async fn run_node(kubeconfig: &Path, node: xebec_agent::AgentConfig, stop: CancellationToken) -> Result<()> {
    let prepared = stop.run_until_cancelled(async {
        match &node.token_file {
            Some(path) if xebec_agent::needs_token(&node)? => create_join_token(kubeconfig, path).await,
            _ => {
                wait_until_master_is_published(&node).await;
                Ok(())
            }
        }
    });
    match prepared.await {
        Some(prepared) => prepared?,
        None => return Ok(()),
    }
    Ok(xebec_agent::run(node, stop).await?)
}

/// Waits until the cluster has published the master's current address. The node's proxy reads it at
/// its start and has no other way to find the master.
async fn wait_until_master_is_published(node: &xebec_agent::AgentConfig) {
    let master = &node.masters[0];
    let is_published = async || -> Result<bool> {
        match xebec_agent::client(node)?.find(("", "configmaps"), "kube-system", "masters").await {
            Ok(masters) => Ok(masters.is_none_or(|masters| masters.text(&["data", "servers"]) == master)),
            // A node can read only the objects that its pods use, and has no proxy pod yet.
            Err(error) if error.reason == Reason::Forbidden => Ok(true),
            Err(error) => Err(error.into()),
        }
    };
    let published = async {
        loop {
            match is_published().await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, "the master does not answer yet"),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(STARTUP_TIMEOUT, published).await.is_err() {
        tracing::warn!(master, "the master's address is not published yet; starting the node anyway");
    }
}

/// Creates the token with which the node joins.
async fn create_join_token(kubeconfig: &Path, path: &Path) -> Result<()> {
    let deadline = tokio::time::Instant::now() + STARTUP_TIMEOUT;
    while !kubeconfig.exists() {
        anyhow::ensure!(
            tokio::time::Instant::now() < deadline,
            "the master did not come up within {STARTUP_TIMEOUT:?}"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let client = Client::from_kubeconfig(kubeconfig)?;
    let request = v1::CreateTokenRequest { ttl_seconds: TOKEN_SECONDS, ..Default::default() };
    let channel = client.channel().await?;
    let token = ClusterClient::new(channel).create_token(request).await?.into_inner().token;
    write_private(path, &token)
}

fn write_private(path: &Path, text: &str) -> Result<()> {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;
    let mut options = std::fs::OpenOptions::new();
    let file = options.write(true).create(true).truncate(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes())).with_context(|| path.display().to_string())
}
