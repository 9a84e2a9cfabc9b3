//! Nodes that start no containers, all in one process.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use xebec_apimachinery::object::Object;
use xebec_client::{Client, ListParams};
use xebec_kinds::resource_table;
use xebec_model::taint::taints;
use xebec_model::{condition, node};
use xebec_rpc::v1::create_token_request::Use as TokenUse;

use crate::BenchOptions;
use crate::masters::{MasterGroup, client_address};
use crate::node::IMAGE;
use crate::process::ChildProcess;
use crate::wait::retry_overload;

const ZONES: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(1800);
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// What stands in for a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// A real agent on the fake runtime.
    Hollow,
    /// A task that makes the same requests.
    Simulated,
}

/// The running nodes. Dropping this kills them.
pub(crate) struct HollowNodes {
    pub(crate) process: ChildProcess,
    dir: TempDir,
}

impl HollowNodes {
    /// Joins nodes and waits until all take pods.
    pub(crate) async fn join(
        options: &BenchOptions,
        masters: &MasterGroup,
        count: usize,
        kind: NodeKind,
    ) -> Result<Self> {
        let program =
            options.hollow_nodes.as_ref().context("--hollow-nodes is missing: use `cargo xtask bench`")?;
        // Real nodes do not share the master's disk.
        let dir = TempDir::with_prefix_in("xebec-bench-hollow-", "/dev/shm")?;
        fs::write(dir.path().join("token"), masters.create_token(TokenUse::Node).await?)?;
        let mut command = Command::new(program);
        command.arg(if kind == NodeKind::Hollow { "hollow" } else { "simulated" }).arg(IMAGE);
        for index in 0..count {
            let path = dir.path().join(format!("{index}.toml"));
            fs::write(&path, node_config(dir.path(), index, masters.processes.len()))?;
            command.arg(path);
        }
        let nodes = Self { process: ChildProcess::start(&mut command, &dir.path().join("log"))?, dir };
        nodes.wait_until_schedulable(&masters.client(0)?, count).await?;
        Ok(nodes)
    }

    async fn wait_until_schedulable(&self, client: &Client, count: usize) -> Result<()> {
        let resource = resource_table::find("", "nodes").expect("the resource is built in");
        let takes_pods = |node: &&Object| condition::is_true(node, "Ready") && taints(node).is_empty();
        let fields = vec![node::spec::TAINTS.to_string(), node::status::CONDITIONS.to_string()];
        let params = ListParams { fields, ..ListParams::default() };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let nodes = retry_overload(|| client.list(resource, "", &params)).await?.items;
            let ready = nodes.iter().filter(takes_pods).count();
            if ready == count {
                return Ok(());
            }
            let log = fs::read_to_string(self.dir.path().join("log"))?;
            ensure!(log.is_empty(), "the hollow nodes failed: {log}");
            ensure!(Instant::now() < deadline, "only {ready} of {count} hollow nodes became Ready");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

pub(crate) fn node_name(index: usize) -> String {
    format!("hollow-{index}")
}

/// Nothing listens on a hollow node's address.
fn node_config(dir: &Path, index: usize, masters: usize) -> String {
    let dir = dir.display();
    let master = client_address(index % masters);
    let zone = index % ZONES;
    let name = node_name(index);
    let address = format!("10.97.{}.{}", index / 250, index % 250 + 1);
    format!(
        "name = \"{name}\"\ndata_dir = \"{dir}/{index}\"\naddress = \"{address}\"\nmasters = [\"{master}\"]\n\
         token_file = \"{dir}/token\"\n[labels]\n\"topology.kubernetes.io/zone\" = \"zone-{zone}\"\n"
    )
}
