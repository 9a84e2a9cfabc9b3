//! Follows the masters to new addresses. Other pods find them through the proxy. The proxy itself reads
//! them from a ConfigMap volume, which the node's agent keeps current.

use std::convert::Infallible;
use std::path::Path;

use xebec_client::{Client, Server};
use xebec_host::wakeups::FileWatch;

const VOLUME: &str = "/run/xebec/masters";
/// Its file with the masters, as `host:port,host:port`.
const SERVERS_FILE: &str = "servers";

/// Keeps the client's masters equal to those in the file. A missing or invalid file changes nothing.
pub(crate) async fn follow(client: Client) -> Infallible {
    let volume = Path::new(VOLUME);
    // An update replaces a link in the folder, and leaves the file as it is.
    let mut changes = FileWatch::start(volume);
    loop {
        let text = std::fs::read_to_string(volume.join(SERVERS_FILE)).unwrap_or_default();
        let servers: Result<Vec<Server>, _> = text.split(',').map(str::parse).collect();
        if let Some(servers) = servers.ok().filter(|servers| *servers != client.servers()) {
            tracing::info!(masters = text, "using these masters");
            client.set_servers(servers);
        }
        changes.check_due().await;
    }
}
