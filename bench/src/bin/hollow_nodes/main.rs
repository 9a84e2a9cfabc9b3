//! Runs many nodes in one process, for `cargo xtask bench`. A hollow node is a real agent on the fake runtime.
//! A simulated one only makes the same requests, and takes a small part of the memory.
//!
//! Usage: `hollow_nodes hollow|simulated IMAGE CONFIG...`, with one node configuration per node.

mod simulated_pods;
mod simulated_watches;

use std::sync::Arc;

use anyhow::{Context as _, Result};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::runtime::Builder;
use xebec_agent::{AgentConfig, HollowNode};
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
use xebec_runtime::fake::{Behavior, FakeRuntime};

const USAGE: &str = "usage: hollow_nodes hollow|simulated IMAGE CONFIG...";
/// With more, they would time out behind each other.
const CONCURRENT_JOINS: usize = 24;

/// The allocator of real agents.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    // Tasks overflow into the global queue. By default, a busy worker seldom looks there, so that some nodes starve.
    Builder::new_multi_thread().enable_all().global_queue_interval(1).build()?.block_on(run())
}

async fn run() -> Result<()> {
    xebec_transport::tls::install_provider();
    let (_, max_files) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, max_files, max_files)?;
    let mut args = std::env::args().skip(1);
    let (kind, image) = args.next().zip(args.next()).context(USAGE)?;
    let starts = stream::iter(args).map(|path| start(kind == "simulated", &image, path));
    starts.buffer_unordered(CONCURRENT_JOINS).try_collect::<()>().await?;
    std::future::pending().await
}

async fn start(is_simulated: bool, image: &str, config_path: String) -> Result<()> {
    let config =
        AgentConfig::parse(&std::fs::read_to_string(config_path)?, &|_| None).map_err(anyhow::Error::msg)?;
    let name = config.name.clone();
    let address = config.address;
    let runtime = FakeRuntime::new();
    runtime.add_image(image, Behavior::Run);
    runtime.add_image(&format!("xebec.local/system:{SYSTEM_IMAGE_TAG}"), Behavior::Run);
    let node = HollowNode::join(config, Arc::new(runtime), xebec_validation::validate_static_pod).await?;
    let client = node.client();
    if is_simulated {
        simulated_watches::start(&client, &name).await;
        tokio::spawn(simulated_pods::run(client, name, address));
        tokio::spawn(node.run_without_pods());
    } else {
        tokio::spawn(node.run());
    }
    Ok(())
}
