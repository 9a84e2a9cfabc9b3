//! A group of real masters that share one IP address and use different ports.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use http_body_util::BodyExt as _;
use tempfile::TempDir;
use xebec_client::{Client, Kubeconfig, Server};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::create_token_request::Use as TokenUse;
use xebec_rpc::v1::{ClusterStatusRequest, ClusterStatusResponse, CreateTokenRequest};

use crate::api::connection::{ApiEndpoint, ApiRequest};
use crate::process::ChildProcess;
use crate::sandbox::HOST_ADDRESS;

/// The size of all stored objects.
pub(crate) const OBJECT_BYTES_METRIC: &str = "xebec_store_object_bytes";
const TIMEOUT: Duration = Duration::from_secs(20);
/// The pause between checks while waiting for a condition.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The running members. Dropping this kills them.
pub(crate) struct MasterGroup {
    pub(crate) processes: Vec<ChildProcess>,
    dir: TempDir,
    xebec: PathBuf,
    /// Further tables for each master's configuration.
    extra_config: &'static str,
    /// Added to every port.
    port_offset: usize,
}

impl MasterGroup {
    /// Starts `count` masters and waits until all are voters.
    pub(crate) async fn boot(xebec: &Path, count: usize) -> Result<Self> {
        Self::boot_with(xebec, count, "").await
    }

    /// Like [`MasterGroup::boot`], with further tables for each master's configuration.
    pub(crate) async fn boot_with(xebec: &Path, count: usize, extra_config: &'static str) -> Result<Self> {
        Self::boot_at(new_dir()?, xebec, count, extra_config, 0).await
    }

    /// Like [`MasterGroup::boot_with`], on ports that another group leaves free.
    pub(crate) async fn boot_beside(xebec: &Path, count: usize, extra_config: &'static str) -> Result<Self> {
        Self::boot_at(new_dir()?, xebec, count, extra_config, 10).await
    }

    /// Like [`MasterGroup::boot`], in a folder that may have each [`data_dir`] already.
    pub(crate) async fn boot_in(dir: TempDir, xebec: &Path, count: usize) -> Result<Self> {
        Self::boot_at(dir, xebec, count, "", 0).await
    }

    async fn boot_at(
        dir: TempDir,
        xebec: &Path,
        count: usize,
        extra_config: &'static str,
        port_offset: usize,
    ) -> Result<Self> {
        let mut masters =
            Self { processes: Vec::new(), dir, xebec: xebec.to_owned(), extra_config, port_offset };
        for index in 0..count {
            if index > 0 {
                let token = masters.create_token(TokenUse::Master).await?;
                fs::write(masters.path(index, "token"), token)?;
            }
            let process = masters.start(index)?;
            masters.processes.push(process);
            masters.wait_for_voters(index + 1).await?;
        }
        Ok(masters)
    }

    /// Starts or restarts one master on its data directory.
    pub(crate) fn start(&self, index: usize) -> Result<ChildProcess> {
        let config = self.path(index, "toml");
        fs::write(&config, self.config(index))?;
        ChildProcess::start(
            Command::new(&self.xebec).arg("master").arg("--config").arg(config),
            &self.path(index, "log"),
        )
    }

    fn config(&self, index: usize) -> String {
        let name = name(index);
        let dir = self.dir.path().display();
        let mut text = format!(
            "name = \"{name}\"\ndata_dir = \"{dir}/{name}\"\nclient_address = \"{}\"\npeer_address = \"{HOST_ADDRESS}:{}\"\n",
            client_address(self.port_offset + index),
            6500 + self.port_offset + index,
        );
        if index == 0 {
            text += &format!("bootstrap = true\nadmin_kubeconfig = \"{dir}/admin.kubeconfig\"\n");
        } else {
            text += &format!(
                "join = [\"{}\"]\ntoken_file = \"{dir}/{name}.token\"\n",
                client_address(self.port_offset)
            );
        }
        text + self.extra_config
    }

    /// The administrator's kubeconfig, which the first master writes.
    pub(crate) fn kubeconfig_path(&self) -> PathBuf {
        self.dir.path().join("admin.kubeconfig")
    }

    /// The path of a master's file, such as `m1.log`.
    pub(crate) fn path(&self, index: usize, extension: &str) -> PathBuf {
        self.dir.path().join(format!("{}.{extension}", name(index)))
    }

    /// A client that tries the master `first` before the others. Fails until the kubeconfig exists.
    pub(crate) fn client(&self, first: usize) -> Result<Client> {
        let config = Kubeconfig::read(&self.kubeconfig_path())?;
        let count = self.processes.len().max(1);
        let servers = (0..count).map(|i| client_address(self.port_offset + (first + i) % count).parse());
        Ok(Client::new(servers.collect::<Result<Vec<Server>, _>>()?, &config.credentials)?)
    }

    /// The cluster status, from the first master that responds.
    pub(crate) async fn status(&self, first: usize) -> Result<ClusterStatusResponse> {
        let channel = self.client(first)?.channel().await?;
        Ok(ClusterClient::new(channel).status(ClusterStatusRequest {}).await?.into_inner())
    }

    /// Creates a join token.
    pub(crate) async fn create_token(&self, usage: TokenUse) -> Result<String> {
        let request = CreateTokenRequest { ttl_seconds: 3600, r#use: usage.into(), ..Default::default() };
        let channel = self.client(0)?.channel().await?;
        Ok(ClusterClient::new(channel).create_token(request).await?.into_inner().token)
    }

    /// Waits for a leader and returns its index. Asks the master `first` before the others.
    pub(crate) async fn leader(&self, first: usize) -> Result<usize> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let leader = self.status(first).await.map(|status| status.leader).unwrap_or_default();
            if let Some(index) = (0..self.processes.len()).find(|index| name(*index) == leader) {
                return Ok(index);
            }
            ensure!(Instant::now() < deadline, "timed out waiting for a leader");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the group has this many reachable voters and a leader.
    pub(crate) async fn wait_for_voters(&self, count: usize) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Ok(status) = self.status(0).await
                && !status.leader.is_empty()
                && status.masters.iter().filter(|master| master.voter && master.reachable).count() >= count
            {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("timed out waiting for {count} voters: see the logs in {}", self.dir.path().display());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        self.processes.iter().map(ChildProcess::cpu_time).sum()
    }

    /// The REST API of one master, for the administrator.
    pub(crate) fn endpoint(&self, index: usize) -> Result<ApiEndpoint> {
        ApiEndpoint::new(
            &client_address(self.port_offset + index),
            &Kubeconfig::read(&self.kubeconfig_path())?.credentials,
        )
    }

    /// The labels and the value of each sample of one of the first master's metrics.
    pub(crate) async fn samples(&self, metric: &str) -> Result<Vec<(String, f64)>> {
        let body = self.endpoint(0)?.connect().await?.open(ApiRequest::get("/metrics".to_owned())).await?;
        let body = body.collect().await?.to_bytes();
        let samples =
            str::from_utf8(&body)?.lines().filter_map(|line| line.strip_prefix(metric)?.rsplit_once(' '));
        samples
            .map(|(labels, value)| Ok((labels.trim_matches(['{', '}']).to_owned(), value.parse()?)))
            .collect()
    }

    pub(crate) async fn metric(&self, name: &str) -> Result<f64> {
        Ok(self.samples(name).await?.first().with_context(|| format!("the master has no metric {name}"))?.1)
    }
}

fn new_dir() -> Result<TempDir> {
    Ok(TempDir::with_prefix("xebec-bench-")?)
}

/// The folder of one master, within that of its group.
pub(crate) fn data_dir(group_dir: &Path, index: usize) -> PathBuf {
    group_dir.join(name(index))
}

fn name(index: usize) -> String {
    format!("m{}", index + 1)
}

/// The address of a master's API.
pub(crate) fn client_address(index: usize) -> String {
    format!("{HOST_ADDRESS}:{}", 6443 + index)
}
