//! `xebec up`: a whole cluster in one process, one master and one node.

mod config;
mod node_token;

use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio_util::sync::CancellationToken;
use xebec_master::MasterError;

pub(crate) use self::config::{NODE_FOLDER, UpConfig};
use self::node_token::NodeTokenSupplier;
use crate::address_change::follow_host_address;
use crate::config_file::ConfigFile;
use crate::private_file::write_private;
use crate::{host_address, systemd};

/// The interval between two checks of the master's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The file with the current address, for programs that look for the master.
const ADDRESS_FILE: &str = "address";

/// The arguments of `xebec up`.
#[derive(clap::Args)]
pub(crate) struct UpArgs {
    /// A TOML configuration file. The other flags override it.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The folder for all data of the cluster. By default, /var/lib/xebec.
    #[arg(long)]
    data_dir: Option<PathBuf>,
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
    /// The addresses of pods in a new cluster. By default, 10.42.0.0/16.
    #[arg(long, value_name = "CIDR")]
    pod_cidr: Option<String>,
    /// The addresses of Services in a new cluster, a /16. By default, 10.43.0.0/16.
    #[arg(long, value_name = "CIDR")]
    service_cidr: Option<String>,
}

impl UpArgs {
    /// The settings of the file, if any, overridden by the flags.
    fn into_config(self) -> Result<UpConfig> {
        let mut config = match &self.config {
            Some(path) => ConfigFile::read(path)?.parse(UpConfig::parse)?,
            None => UpConfig::default(),
        };
        config.data_dir = self.data_dir.unwrap_or(config.data_dir);
        config.address = self.address.or(config.address);
        config.images_dir = self.images;
        config.registries_file = self.registries;
        config.cluster.pod_cidr = self.pod_cidr.or(config.cluster.pod_cidr);
        config.cluster.service_cidr = self.service_cidr.or(config.cluster.service_cidr);
        config.check().map_err(anyhow::Error::msg)?;
        Ok(config)
    }
}

/// Runs the master and the node until `stop`, or until one of them fails.
pub(crate) async fn run(args: UpArgs, stop: CancellationToken) -> Result<()> {
    let config = args.into_config()?;
    match config.address {
        Some(address) => run_at(&config, address, stop).await,
        None => follow_host_address(stop, async |address, stop| run_at(&config, address, stop).await).await,
    }
}

/// The configuration of the package's `xebec.service`, if that has run on this host. Otherwise the host
/// runs the separate services of master and node, or none.
pub(crate) fn installed_config(path: &Path) -> Result<Option<UpConfig>> {
    let config = ConfigFile::read(path)?.parse(UpConfig::parse)?;
    Ok(config.data_dir.join(ADDRESS_FILE).exists().then_some(config))
}

/// The configuration of the master at the address of its last run.
pub(crate) fn last_master_config(config: &UpConfig) -> xebec_master::MasterConfig {
    let text = std::fs::read_to_string(config.data_dir.join(ADDRESS_FILE)).unwrap_or_default();
    // Earlier versions did not record the address, and used the one at their start.
    config.master_at(text.trim().parse().unwrap_or_else(|_| host_address::current_address()))
}

async fn run_at(config: &UpConfig, address: IpAddr, stop: CancellationToken) -> Result<()> {
    let data_dir = &config.data_dir;
    let kubeconfig = config.kubeconfig_path();
    let master = config.master_at(address);
    let node = config.node_at(address).map_err(anyhow::Error::msg)?;
    if !master.data_dir.exists() && master.join.is_empty() {
        anyhow::ensure!(
            kubeconfig.exists() || !node.data_dir.exists() || xebec_agent::needs_token(&node)?,
            "{} belongs to a node of an existing cluster: run `xebec node` (xebec-node.service) instead",
            node.data_dir.display()
        );
        // The networks cannot change once the cluster exists.
        xebec_runtime::check_cluster_networks(master.cluster.pod_cidr(), master.cluster.service_cidr())
            .await?;
    }
    // The user may share this folder, so keep the permissions of an existing one. The master and
    // the node restrict their own subfolders.
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(data_dir);
    created.with_context(|| data_dir.display().to_string())?;
    let address_file = data_dir.join(ADDRESS_FILE);
    let address = address.to_string();
    // The master must start on a full disk too.
    if !std::fs::read_to_string(&address_file).is_ok_and(|known| known == address) {
        write_private(&address_file, &address)?;
    }
    // The master stops after the agent, so that it can store the agent's last reports.
    let master_stop = CancellationToken::new();
    let node = async {
        stop.run_until_cancelled(wait_until_member(&master)).await;
        let tokens = NodeTokenSupplier { master: &master, node: &node, kubeconfig: &kubeconfig };
        let outcome = run_node(&tokens, stop).await;
        master_stop.cancel();
        outcome
    };
    let mut master = xebec_master::run(master.clone(), master_stop.clone());
    let mut node = Box::pin(node);
    tokio::select! {
        ended = &mut master => match ended {
            Err(MasterError::Removed { .. }) => {
                tracing::warn!("this host's master was removed from the cluster: running only the node");
                node.await
            }
            Err(error @ MasterError::Replaced { .. }) => {
                tracing::warn!("running only the node: {error}");
                node.await
            }
            // It ended without being stopped, so it failed.
            ended => crate::master::restart_for_rebuild(ended),
        },
        outcome = &mut node => {
            master.await?;
            outcome
        }
    }
}

async fn run_node(tokens: &NodeTokenSupplier<'_>, stop: CancellationToken) -> Result<()> {
    match stop.run_until_cancelled(tokens.prepare_start()).await {
        Some(prepared) => prepared?,
        None => return Ok(()),
    }
    systemd::notify_ready();
    let agent = xebec_agent::run(tokens.node.clone(), xebec_validation::validate_static_pod, stop);
    tokio::select! {
        ended = agent => Ok(ended?),
        never = tokens.supply_after_expiry() => match never {},
    }
}

/// Waits until the master belongs to a cluster.
/// There is no timeout: a large restore takes long, and a master that fails ends the process.
async fn wait_until_member(master: &xebec_master::MasterConfig) {
    while matches!(xebec_master::is_member(master), Ok(false)) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
