//! Runs the conformance tests of `sigs.k8s.io/network-policy-api`. They share their pods, so they run one after the other.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::suite::TestResults;
use crate::commands::read_output;

/// Begins the name of each test.
pub(super) const PREFIX: &str = "[ClusterNetworkPolicy] ";
pub(super) const PROGRAM: &str = "network-policy-api.test";
/// The tests that both tiers have. The program cannot list them.
const OF_EACH_TIER: &str =
    "EgressNamedPort EgressTCP EgressUDP IngressNamedPort IngressTCP IngressUDP PodSelector SamePriority";
const WITH_SCTP: &str = "EgressInlineCIDRPeers EgressNodePeers EgressSCTP Gress IngressSCTP PortRange";

pub(super) fn test_names() -> Vec<String> {
    let topics =
        OF_EACH_TIER.split(' ').chain(WITH_SCTP.split(' ').filter(|_| Path::new("/proc/net/sctp").exists()));
    let tests = topics
        .flat_map(|topic| [("Admin", topic), ("Baseline", topic)])
        .chain([("Admin", "Integration"), ("Admin", "PriorityField")]);
    tests.map(|(tier, topic)| format!("{PREFIX}CNP{tier}Tier{topic}")).collect()
}

pub(super) fn run(
    programs: &Path,
    kubeconfig: &Path,
    names: &[&str],
    minutes: u32,
    log: &Path,
) -> Result<TestResults> {
    if names.is_empty() {
        return Ok(TestResults::new());
    }
    let command = |name: &str| {
        let mut command = Command::new(programs.join(name));
        command.env("KUBECONFIG", kubeconfig);
        command
    };
    let definition = programs
        .join("network-policy-crds/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml");
    read_output(command("kubectl").args(["create", "-f"]).arg(&definition))?;
    read_output(command("kubectl").args(["wait", "--for=condition=Established", "-f"]).arg(&definition))?;
    let (pattern, file) = (names.join("|").replace(PREFIX, ""), File::create(log)?);
    let arguments =
        [format!("-test.run=^TestConformance$/^({pattern})$"), format!("-test.timeout={minutes}m")];
    // The exit status says less than the log.
    command(PROGRAM)
        .args(["-test.v", "-all-features"])
        .args(arguments)
        .stderr(file.try_clone()?)
        .stdout(file)
        .status()?;
    let text = fs::read_to_string(log)?;
    let result = |name: &str| {
        let has_passed = text.contains(&format!("--- PASS: TestConformance/{} ", name.replace(PREFIX, "")));
        has_passed.then_some(()).ok_or_else(|| format!("see {}", log.display()))
    };
    Ok(names.iter().map(|name| ((*name).to_owned(), result(name))).collect())
}
