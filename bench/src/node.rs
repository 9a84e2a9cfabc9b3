//! Real nodes, the first of them on the masters' host, and the image for their pods.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tempfile::TempDir;
use xebec_client::Client;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::condition;
use xebec_rpc::v1::create_token_request::Use as TokenUse;

use crate::hosts;
use crate::masters::{MasterGroup, POLL_INTERVAL, client_address};
use crate::process::ChildProcess;
use crate::sandbox::HOST_ADDRESS;

/// The names that nodes with pods can have.
pub(crate) const NODE_NAMES: [&str; 2] = ["n1", "n2"];
const SECOND_ADDRESS: &str = "10.98.0.22";
/// The image of all benchmark pods.
pub(crate) const IMAGE: &str = "xebec.local/bench:1";
/// Disables disk eviction, so that benchmarks also run on a nearly full disk.
const EVICTION_CONFIG: &str =
    "[eviction.hard]\n\"nodefs.available\" = \"0%\"\n\"nodefs.inodesFree\" = \"0%\"\n";
const TIMEOUT: Duration = Duration::from_secs(30);

/// A running agent. Dropping it kills the process.
pub(crate) struct NodeAgent {
    pub(crate) process: ChildProcess,
    _dir: TempDir,
}

impl NodeAgent {
    /// Joins the node `n1` and waits until it is Ready.
    pub(crate) async fn join(xebec: &Path, masters: &MasterGroup) -> Result<Self> {
        Self::start(xebec, masters, NODE_NAMES[0], &HOST_ADDRESS.to_string(), Command::new(xebec)).await
    }

    /// The same for `n2`, which gets a host of its own.
    pub(crate) async fn join_second(xebec: &Path, masters: &MasterGroup) -> Result<Self> {
        let name = NODE_NAMES[1];
        hosts::create(&[name])?;
        hosts::connect_to_masters(name, SECOND_ADDRESS)?;
        Self::start(xebec, masters, name, SECOND_ADDRESS, hosts::command(name, xebec)).await
    }

    async fn start(
        xebec: &Path,
        masters: &MasterGroup,
        name: &str,
        address: &str,
        mut command: Command,
    ) -> Result<Self> {
        let dir = TempDir::with_prefix("xebec-bench-node-")?;
        let images = pack_image(xebec, dir.path())?;
        let path = |name: &str| dir.path().join(name);
        fs::write(path("token"), masters.create_token(TokenUse::Node).await?)?;
        let config = format!(
            "name = \"{name}\"\ndata_dir = \"{}\"\naddress = \"{address}\"\nmasters = [\"{}\"]\ntoken_file = \"{}\"\nimages_dir = \"{}\"\n{EVICTION_CONFIG}",
            path("data").display(),
            client_address(0),
            path("token").display(),
            images.display(),
        );
        fs::write(path("node.toml"), config)?;
        let process =
            ChildProcess::start(command.arg("node").arg("--config").arg(path("node.toml")), &path("log"))?;
        let node = Self { process, _dir: dir };
        wait_until_ready(&masters.client(0)?, name, TIMEOUT).await?;
        Ok(node)
    }
}

/// Packs an image with busybox and returns the directory of its archive.
fn pack_image(xebec: &Path, dir: &Path) -> Result<PathBuf> {
    let root = dir.join("root");
    let images = dir.join("images");
    fs::create_dir_all(root.join("bin"))?;
    fs::create_dir_all(&images)?;
    fs::copy("/bin/busybox", root.join("bin/busybox"))
        .context("cannot copy /bin/busybox: install the package busybox-static")?;
    let output = Command::new(xebec)
        .args(["image", "pack"])
        .arg(&root)
        .args(["--name", IMAGE, "--entrypoint", "/bin/busybox", "--output"])
        .arg(images.join("bench.tar"))
        .output()?;
    ensure!(
        output.status.success(),
        "`xebec image pack` failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(images)
}

/// Waits until a node is Ready.
pub(crate) async fn wait_until_ready(client: &Client, name: &str, timeout: Duration) -> Result<()> {
    let resource = resource_table::find("", "nodes").expect("the resource is built in");
    let deadline = Instant::now() + timeout;
    loop {
        if client.get(resource, "", name).await.is_ok_and(|node| condition::is_true(&node, "Ready")) {
            return Ok(());
        }
        if Instant::now() > deadline {
            bail!("node {name} does not become Ready");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// A pod spec with one sleeping container and no grace period.
pub(crate) fn pod_spec() -> xebec_json::Value {
    json!({
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": IMAGE, "imagePullPolicy": "Never", "args": ["sleep", "3600"]}],
    })
}
