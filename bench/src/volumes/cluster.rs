//! The cluster under test: a master and a node on one host, as on a single server, and `xctl`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;
use xebec_client::Client;
use xebec_json::json;
use xebec_tests::waiting::try_eventually;

use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::node::{NodeAgent, pod_spec};
use crate::objects::create;
use crate::process::{ChildProcess, read_output};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Dropping it kills the master and the agents.
pub(super) struct VolumeCluster {
    pub(super) xebec: PathBuf,
    pub(super) client: Client,
    // Fields are dropped in this order.
    pub(super) nodes: Vec<NodeAgent>,
    masters: MasterGroup,
    pub(super) dir: TempDir,
}

impl VolumeCluster {
    pub(super) async fn start(options: &BenchOptions) -> Result<Self> {
        let masters = MasterGroup::boot(&options.xebec, 1).await?;
        Ok(Self {
            xebec: options.xebec.clone(),
            client: masters.client(0)?,
            nodes: vec![NodeAgent::join(&options.xebec, &masters).await?],
            masters,
            dir: TempDir::with_prefix("xebec-bench-volumes-")?,
        })
    }

    /// Adds the node `n2`.
    pub(super) async fn add_node(&mut self) -> Result<()> {
        self.nodes.push(NodeAgent::join_second(&self.xebec, &self.masters).await?);
        Ok(())
    }

    /// The master and the agents.
    pub(super) fn processes(&self) -> impl Iterator<Item = &ChildProcess> {
        self.masters.processes.iter().chain(self.nodes.iter().map(|node| &node.process))
    }

    /// The arguments are separated by single spaces.
    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.xebec);
        command.args(["ctl", "--kubeconfig"]).arg(self.masters.kubeconfig_path()).args(arguments.split(' '));
        command
    }

    pub(super) fn xctl(&self, arguments: &str) -> Result<String> {
        read_output(&mut self.command(arguments))
    }

    /// Runs `xctl` until it succeeds.
    pub(super) fn await_xctl(&self, arguments: &str) -> Result<String> {
        try_eventually(arguments, TIMEOUT, || self.xctl(arguments))
    }

    /// Starts the idle pod `files-0`, and returns the folder of its claim `data-files-0`.
    pub(super) async fn create_folder(&self) -> Result<PathBuf> {
        let mut pod = pod_spec();
        pod["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
        let claim = json!({"metadata": {"name": "data", "annotations": {"xebec.io/backup": "false"}},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}});
        let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"namespace": "default", "name": "files"},
            "spec": {"selector": {"matchLabels": {"app": "files"}}, "volumeClaimTemplates": [claim],
                "template": {"metadata": {"labels": {"app": "files"}}, "spec": pod}}});
        create(&self.client, &set).await?;
        self.await_xctl("exec files-0 -- /bin/busybox true")?;
        let volume = self.xctl("get pvc/data-files-0 -o jsonpath={.spec.volumeName}")?;
        Ok(self.xctl(&format!("get pv/{volume} -o jsonpath={{.spec.local.path}}"))?.into())
    }

    /// Returns when the leader has nothing left to do at the new target.
    pub(super) fn enable_backups(&self, target: &Path) -> Result<()> {
        let passphrase = self.passphrase_file()?;
        self.xctl(&format!(
            "backups enable {} --passphrase-file {}",
            target.display(),
            passphrase.display()
        ))?;
        self.xctl("backups prune").map(drop)
    }

    pub(super) fn passphrase_file(&self) -> Result<PathBuf> {
        let path = self.dir.path().join("passphrase");
        std::fs::write(&path, "three masts")?;
        Ok(path)
    }
}
