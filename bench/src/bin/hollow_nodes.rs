//! Runs many agents on the fake runtime in one process, for `cargo xtask bench scale`.
//!
//! Usage: `hollow_nodes IMAGE CONFIG...`, with one node configuration per agent.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_agent::{AgentConfig, run_hollow};
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
use xebec_runtime::fake::{Behavior, FakeRuntime};

/// The pause between two joins, so that they do not time out behind each other.
const JOIN_INTERVAL: Duration = Duration::from_millis(20);

/// The allocator of real agents.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    xebec_rpc::tls::install_provider();
    let (_, max_files) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, max_files, max_files)?;
    let mut args = std::env::args().skip(1);
    let image = args.next().ok_or("usage: hollow_nodes IMAGE CONFIG...")?;
    let mut nodes = JoinSet::new();
    for path in args {
        let config = AgentConfig::parse(&std::fs::read_to_string(path)?, &|_| None)?;
        let runtime = FakeRuntime::new();
        runtime.add_image(&image, Behavior::Run);
        runtime.add_image(&format!("xebec.local/system:{SYSTEM_IMAGE_TAG}"), Behavior::Run);
        nodes.spawn(run_hollow(config, Arc::new(runtime), CancellationToken::new()));
        tokio::time::sleep(JOIN_INTERVAL).await;
    }
    while let Some(ended) = nodes.join_next().await {
        ended??;
    }
    Ok(())
}
