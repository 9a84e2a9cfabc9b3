//! `xebec check`: says what this host lacks, before the first start.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use anyhow::{Result, ensure};
use xebec_runtime::HostFinding;

use crate::config_file::{ConfigFile, UP_CONFIG};
use crate::master::{CLIENT_PORT, PEER_PORT};
use crate::node_args::{NodeArgs, is_node_dir};
use crate::up::UpConfig;

/// Fails if something is missing.
pub(crate) async fn run(node: NodeArgs) -> Result<()> {
    ensure!(
        nix::unistd::geteuid().is_root(),
        "run this as root: it tries namespaces, mounts and firewall rules"
    );
    let dir = std::path::absolute(node.node_dir()?)?;
    let mut findings = xebec_runtime::check_kernel(&dir);
    findings.push(xebec_runtime::check_container(&dir).await);
    // Later, the ports and the networks are Xebec's own.
    if !is_node_dir(&dir) {
        findings.extend(find_conflicts().await?);
    }
    for HostFinding { subject, problem } in &findings {
        match problem {
            None => println!("ok      {subject}"),
            Some(problem) => println!("FAILED  {subject}: {problem}"),
        }
    }
    // Most clusters never use the class, so this is no failure.
    match xebec_agent::find_replication_support().cure() {
        None => println!("ok      the class replicated"),
        Some(cure) => println!("note    the class replicated: to use it, {cure}"),
    }
    let failed = findings.iter().filter(|finding| finding.problem.is_some()).count();
    ensure!(failed == 0, "{failed} of {} checks have failed", findings.len());
    Ok(())
}

/// What another cluster on this host would have taken.
async fn find_conflicts() -> Result<Vec<HostFinding>> {
    let installed = Path::new(UP_CONFIG);
    let UpConfig { cluster, .. } = if installed.exists() {
        ConfigFile::read(installed)?.parse(UpConfig::parse)?
    } else {
        UpConfig::default()
    };
    let networks = xebec_runtime::check_cluster_networks(cluster.pod_cidr(), cluster.service_cidr()).await;
    let ports = [CLIENT_PORT, PEER_PORT].map(|port| {
        let explain =
            |error| format!("{error}: a master needs it: stop the program that `ss -ltp` shows there");
        HostFinding::new(
            format!("port {port}"),
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).map_err(explain),
        )
    });
    let logs = ["/var/log/pods", "/var/log/containers"].map(|path| {
        let has_files = std::fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some());
        let problem = has_files
            .then(|| "it has the logs of another cluster: move it away, for log shippers".to_owned());
        HostFinding { subject: path.to_owned(), problem }
    });
    Ok(ports
        .into_iter()
        .chain(logs)
        .chain([HostFinding::new("networks of pods and Services", networks)])
        .collect())
}
