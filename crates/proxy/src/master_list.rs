//! Follows the masters to new addresses. Other pods find them through the proxy. The proxy itself reads
//! them from a ConfigMap volume, which the node's agent keeps current.

use std::convert::Infallible;
use std::time::Duration;

use xebec_client::{Client, Server};

/// The file with the masters, as `host:port,host:port`.
const MASTERS_PATH: &str = "/run/xebec/masters/servers";
/// How often to read the file.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps the client's masters equal to those in the file. A missing or invalid file changes nothing.
pub(crate) async fn follow(client: Client) -> Infallible {
    loop {
        let text = std::fs::read_to_string(MASTERS_PATH).unwrap_or_default();
        let servers: Result<Vec<Server>, _> = text.split(',').map(str::parse).collect();
        if let Some(servers) = servers.ok().filter(|servers| *servers != client.servers()) {
            tracing::info!(masters = text, "using these masters");
            client.set_servers(servers);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
