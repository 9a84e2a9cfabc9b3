//! Prevents a bootstrap master that lost its data folder from creating a second cluster. An empty
//! folder looks like a first start, so other traces of a cluster are checked: the admin's kubeconfig
//! and the other masters.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpStream;

use crate::config::MasterConfig;
use crate::error::MasterError;

/// How long another master may take to accept a connection. A first start waits for this only if
/// the other hosts drop its packets.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(250);

/// Looks for traces of an existing cluster, and describes the first one. `was_founding` means that an
/// earlier start began to found one: it may have written the kubeconfig itself, so the kubeconfig is ignored.
pub(crate) async fn find_existing_cluster(config: &MasterConfig, was_founding: bool) -> Option<String> {
    let kubeconfig = config.admin_kubeconfig.as_ref().filter(|path| !was_founding && path.exists());
    if let Some(path) = kubeconfig {
        return Some(format!("its admin_kubeconfig exists at {}", path.display()));
    }
    let others = config.join.iter().filter(|address| **address != config.client_address);
    let reachable = join_all(others.map(|address| probe(address))).await;
    reachable.into_iter().flatten().next().map(|address| format!("a master answers at {address}"))
}

/// Returns the address if it accepts a connection.
async fn probe(address: &str) -> Option<&str> {
    let parsed: SocketAddr = address.parse().ok()?;
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(parsed)).await;
    matches!(connected, Ok(Ok(_))).then_some(address)
}

/// Whether the configuration allows this master to join the existing cluster.
pub(crate) fn can_join_existing(config: &MasterConfig) -> bool {
    !config.join.is_empty() && config.token_file.as_ref().is_some_and(|path| path.exists())
}

/// The error for a bootstrap master of an existing cluster, with the possible solutions.
pub(crate) fn second_cluster_error(config: &MasterConfig, evidence: &str) -> MasterError {
    let dir = config.data_dir.display();
    let name = &config.name;
    MasterError::Refused(format!(
        "data_dir = {dir} contains no master data, but a cluster already exists ({evidence}): bootstrap \
         would create a second one; if the data disk is not mounted, mount it and restart; if the data is \
         lost, to rejoin: remove the old member (`xctl cluster remove-master {name}`), save a master token \
         (`xctl token create --master`) to token_file, list the other masters in join, and restart; in a \
         cluster of one or two masters, restore a backup instead; to abandon the old cluster instead: \
         stop its masters and remove the admin's kubeconfig"
    ))
}

#[cfg(test)]
mod tests {
    use xebec_tests::closed_port::ClosedPort;

    use super::*;
    use crate::config::founder_config;

    fn config(extra_lines: &str) -> MasterConfig {
        founder_config("/data".as_ref(), extra_lines)
    }

    #[tokio::test]
    async fn first_start_finds_no_existing_cluster() {
        let closed = ClosedPort::bind();
        let address = closed.address();
        let first =
            config(&format!("join = [\"127.0.0.1:1\", \"{address}\"]\nadmin_kubeconfig = \"/nowhere/k\""));
        assert_eq!(find_existing_cluster(&first, false).await, None);
    }

    #[tokio::test]
    async fn kubeconfig_indicates_a_cluster_unless_its_creation_was_interrupted() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let path = dir.path().join("admin.kubeconfig");
        std::fs::write(&path, "{}").expect("written");
        let config = config(&format!("admin_kubeconfig = {path:?}"));
        let found = find_existing_cluster(&config, false).await;
        assert_eq!(found, Some(format!("its admin_kubeconfig exists at {}", path.display())));
        assert_eq!(find_existing_cluster(&config, true).await, None);
        let refused = second_cluster_error(&config, &found.expect("cluster is detected")).to_string();
        assert!(
            refused.contains("remove-master m1") && refused.contains("token create --master"),
            "{refused}"
        );
        assert!(!can_join_existing(&config));
    }

    #[tokio::test]
    async fn reachable_master_indicates_a_cluster() {
        let other = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = other.local_addr().expect("bound").to_string();
        let config = config(&format!("join = [{address:?}]"));
        assert_eq!(
            find_existing_cluster(&config, true).await,
            Some(format!("a master answers at {address}"))
        );
    }
}
