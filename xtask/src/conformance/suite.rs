//! Runs Kubernetes' `e2e.test` through ginkgo, and reads its report.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xebec_json::Value;

use super::demo_cluster::DemoCluster;
use super::storage_classes;
use crate::commands::read_output;

/// How much of a failure is printed. The log has all of it.
const MAX_MESSAGE_WORDS: usize = 60;

/// Optional parts of Kubernetes that Xebec has.
const FEATURES: [&str; 2] = ["[Feature:NetworkPolicy]", "[Feature:IPv6DualStack]"];

/// Parts of names that keep a test out of the extended set.
const NOT_EXTENDED: &[&str] = &[
    // Labels
    "[Conformance]",
    "[Feature:",
    "[Disruptive]",
    "[Flaky]",
    "[Driver",
    "[Alpha]",
    "[Provider:",
    "[sig-windows]",
    // A cloud, a storage driver or a registry
    "CSI Mock",
    "MutableCSINode",
    "Volume metrics",
    "DynamicProvisioner External",
    "Deploy clustered applications",
    "when running a container with a new image",
    // Access to the host, as through its process 1
    "PersistentVolumes",
    "Mount propagation",
    "RuntimeClass with scheduling without taints",
    "kubelet host cleanup",
    "AppArmor",
    "KubeProxy",
    "Pod with an SCTP HostPort",
    "basic SCTP service",
];

/// Parts of the names of the tests that run in guests.
const IN_GUESTS: [&str; 3] =
    ["PersistentVolumes-local", "Mount propagation", "[sig-node] Pod Level Resources"];
/// Parts of the names of those tests of `NodeConformance` that run there too.
const ABOUT_RESOURCES: [&str; 6] = ["Resize", "cpu", "memory", "PrivilegedPod", "HostPath", "Sysctls"];

/// The result of each test that ran, by name.
pub(super) type TestResults = BTreeMap<String, Result<(), String>>;

/// The built programs of the suite.
pub(super) struct ConformanceSuite {
    pub(super) programs: PathBuf,
}

impl ConformanceSuite {
    pub(super) fn build(scripts: &Path) -> Result<Self> {
        let mut script = Command::new(scripts.join("kubernetes-programs.sh"));
        Ok(Self {
            programs: read_output(
                script.args(["e2e.test", "ginkgo", "kubectl"]).args(super::API_SUITES.map(|api| api.program)),
            )?
            .into(),
        })
    }

    /// The conformance tests, and those of the [`FEATURES`].
    pub(super) fn test_names(&self) -> Result<Vec<String>> {
        let list = read_output(Command::new(self.programs.join("e2e.test")).arg("--list-conformance-tests"))?;
        let tests: Vec<Value> = serde_yaml_ng::from_str(&list)?;
        let all = self.all_names()?;
        let of_features = all.iter().map(String::as_str).filter(|name| {
            FEATURES.iter().any(|it| name.contains(it)) && !name.contains("[Feature:SCTPConnectivity]")
        });
        Ok(tests.iter().map(|test| text(&test["codename"])).chain(of_features).map(str::to_owned).collect())
    }

    /// The tests beyond conformance that need only a cluster.
    pub(super) fn extended_names(&self) -> Result<Vec<String>> {
        Ok(self
            .all_names()?
            .into_iter()
            .filter(|name| !NOT_EXTENDED.iter().any(|part| name.contains(part)))
            .collect())
    }

    /// The tests that depend on the version of cgroups, or enter the process 1 of their node.
    pub(super) fn guest_names(&self) -> Result<Vec<String>> {
        let mut names = self.all_names()?;
        names.retain(|name| {
            let has_any = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
            let is_about_resources = name.contains("[NodeConformance]") && has_any(&ABOUT_RESOURCES);
            (has_any(&IN_GUESTS) || is_about_resources || storage_classes::is_selected(name))
                && !has_any(&["gce-localssd", "[Alpha]"])
        });
        Ok(names)
    }

    fn all_names(&self) -> Result<Vec<String>> {
        let mut command = Command::new(self.programs.join("e2e.test"));
        let list = read_output(command.arg("--list-tests").args(storage_classes::flags()))?;
        // The lines that it logs for each storage class are indented less.
        let tests = list.lines().filter_map(|line| line.strip_prefix("    ")?.split_once(": "));
        Ok(tests.map(|(_, name)| name.to_owned()).collect())
    }

    /// Runs tests and writes `output` with the extensions `log` and `json`.
    pub(super) fn run(
        &self,
        cluster: &DemoCluster<'_>,
        names: &[&str],
        jobs: u32,
        minutes: u32,
        output: &Path,
    ) -> Result<TestResults> {
        // Without a focus, ginkgo would run every test of Kubernetes.
        if names.is_empty() {
            return Ok(TestResults::new());
        }
        let log = output.with_extension("log");
        let report = output.with_extension("json");
        let log_file = File::create(&log)?;
        // An earlier report must not pass for this one.
        File::create(&report)?;
        // The exit status says less than the report.
        Command::new(self.programs.join("ginkgo"))
            .args([
                "--no-color",
                "--silence-skips",
                // Otherwise a process of the suite that crashes leaves no word.
                "--output-interceptor-mode=none",
                &format!("--procs={jobs}"),
                &format!("--timeout={minutes}m"),
            ])
            .args(names.iter().map(|name| format!(r"--focus=\Q{name}\E\s*$")))
            .arg(format!("--json-report={}", report.display()))
            .arg(self.programs.join("e2e.test"))
            .args([
                "--",
                "--provider=skeleton",
                &format!("--num-nodes={}", cluster.node_count),
                &format!("--kubeconfig={}", cluster.kubeconfig().display()),
            ])
            .arg(format!("--kubectl-path={}", self.programs.join("kubectl").display()))
            .args(storage_classes::flags())
            .stderr(log_file.try_clone()?)
            .stdout(log_file)
            .status()
            .context("cannot run ginkgo")?;
        let report: Value = serde_json::from_slice(&fs::read(report)?).unwrap_or_default();
        ensure!(report[0].is_object(), "the suite wrote no report: see {}", log.display());
        Ok(items(&report[0]["SpecReports"]).filter_map(read_result).collect())
    }
}

fn read_result(test: &Value) -> Option<(String, Result<(), String>)> {
    let result = match text(&test["State"]) {
        // A test that skips itself has a message.
        "skipped" | "pending" if text(&test["Failure"]["Message"]).is_empty() => return None,
        "passed" => Ok(()),
        _ => Err(join(text(&test["Failure"]["Message"]).split_whitespace().take(MAX_MESSAGE_WORDS))),
    };
    let name = items(&test["ContainerHierarchyTexts"]).chain([&test["LeafNodeText"]]).map(text);
    Some((join(name.filter(|part| !part.is_empty())), result))
}

fn join<'a>(words: impl Iterator<Item = &'a str>) -> String {
    words.collect::<Vec<_>>().join(" ")
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
