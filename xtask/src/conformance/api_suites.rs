//! Runs the conformance suites of the APIs that come as CRDs. Each is one test program of Go.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::suite::TestResults;
use crate::commands::read_output;

pub(super) struct ApiSuite {
    /// Begins the name of each test.
    pub(super) prefix: &'static str,
    pub(super) program: &'static str,
    /// How `kubectl create` finds the CRDs among the programs.
    definitions: &'static str,
    arguments: &'static [&'static str],
    /// Whether it needs a cluster with a pool for load balancers.
    pub(super) needs_pool: bool,
    list_tests: fn(&Path) -> Result<Vec<String>>,
}

pub(super) const API_SUITES: [ApiSuite; 2] = [
    ApiSuite {
        prefix: "[ClusterNetworkPolicy] ",
        program: "network-policy-api.test",
        definitions: "-f=network-policy-crds/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml",
        arguments: &["-all-features"],
        needs_pool: false,
        list_tests: policy_tests,
    },
    // It reads the features from the status of the class. A test that it skips counts as failed.
    ApiSuite {
        prefix: "[GatewayAPI] ",
        program: "gateway-api.test",
        definitions: "-k=gateway-api/config/crd/experimental",
        arguments: &["-gateway-class=xebec", "-usable-address=10.99.0.199", "-unusable-address=192.0.2.1"],
        needs_pool: true,
        list_tests: gateway_tests,
    },
];

impl ApiSuite {
    pub(super) fn test_names(&self, programs: &Path) -> Result<Vec<String>> {
        Ok((self.list_tests)(programs)?.iter().map(|name| [self.prefix, name].concat()).collect())
    }

    /// Runs some of its tests, and writes its log to `reports`.
    pub(super) fn run(
        &self,
        programs: &Path,
        kubeconfig: &Path,
        selected: &[&str],
        minutes: u32,
        reports: &Path,
    ) -> Result<TestResults> {
        let names: Vec<_> = selected.iter().filter_map(|name| name.strip_prefix(self.prefix)).collect();
        let command = |name: &str| {
            let mut command = Command::new(programs.join(name));
            command.env("KUBECONFIG", kubeconfig).current_dir(programs);
            command
        };
        read_output(command("kubectl").args(["create", self.definitions]))?;
        read_output(command("kubectl").args(["wait", "--for=condition=Established", "crd", "--all"]))?;
        let log = reports.join(self.program).with_extension("log");
        let pattern = names.join("|");
        let file = File::create(&log)?;
        let limits =
            [format!("-test.run=^TestConformance$/^({pattern})$"), format!("-test.timeout={minutes}m")];
        // The exit status says less than the log.
        command(self.program)
            .arg("-test.v")
            .args(self.arguments)
            .args(limits)
            .stderr(file.try_clone()?)
            .stdout(file)
            .status()?;
        let text = fs::read_to_string(&log)?;
        let result = |name: &str| {
            let has_passed = text.contains(&format!("--- PASS: TestConformance/{name} "));
            has_passed.then_some(()).ok_or_else(|| format!("see {}", log.display()))
        };
        Ok(names.iter().map(|name| ([self.prefix, name].concat(), result(name))).collect())
    }
}

fn gateway_tests(programs: &Path) -> Result<Vec<String>> {
    Ok(fs::read_to_string(programs.join("gateway-api-tests"))?.lines().map(str::to_owned).collect())
}

/// The tests of ClusterNetworkPolicy that both tiers have. The program cannot list them.
const OF_EACH_TIER: &str =
    "EgressNamedPort EgressTCP EgressUDP IngressNamedPort IngressTCP IngressUDP PodSelector SamePriority";
const WITH_SCTP: &str = "EgressInlineCIDRPeers EgressNodePeers EgressSCTP Gress IngressSCTP PortRange";

fn policy_tests(_programs: &Path) -> Result<Vec<String>> {
    let mut topics: Vec<&str> = OF_EACH_TIER.split(' ').collect();
    if Path::new("/proc/net/sctp").exists() {
        topics.extend(WITH_SCTP.split(' '));
    }
    let tests = topics
        .into_iter()
        .flat_map(|topic| [("Admin", topic), ("Baseline", topic)])
        .chain([("Admin", "Integration"), ("Admin", "PriorityField")]);
    Ok(tests.map(|(tier, topic)| format!("CNP{tier}Tier{topic}")).collect())
}
