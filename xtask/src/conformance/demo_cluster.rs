//! The cluster of a conformance run: the demo, with the images of the suite.

use std::env;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use super::api_suites::API_SUITES;
use super::batch::BatchSettings;
use super::selection::TestSet;
use crate::commands::run_checked;

const DUAL_STACK: &str = "pod_cidr = '10.42.0.0/16,fd42::/48'\nservice_cidr = '10.43.0.0/16,fd43::/112'\n";

const POOL: &str = "load_balancer_pool = ['10.99.0.128-10.99.0.199']\n";

/// Parts of the names of the tests that skip themselves on two nodes.
const NEEDS_ZONES: [&str; 4] =
    ["Multi-AZ", "Topology Hints", "Traffic Distribution", "NodePort and HealthCheckNodePort"];
const ZONES: [(&str, [&str; 2]); 3] = [("a", ["n1", "n2"]), ("b", ["n3", "n4"]), ("c", ["n5", "n6"])];

/// What a test needs beyond the demo.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum ClusterLayout {
    Plain,
    WithPool,
    ThreeZones,
    /// One master, and two nodes that are virtual machines. Only here may a test enter its host.
    Guests,
}

impl ClusterLayout {
    pub(super) fn for_test(name: &str, set: TestSet) -> Self {
        if set == TestSet::Guests {
            Self::Guests
        } else if API_SUITES.iter().any(|api| api.needs_pool && name.starts_with(api.prefix)) {
            Self::WithPool
        } else if NEEDS_ZONES.iter().any(|part| name.contains(part)) {
            Self::ThreeZones
        } else {
            Self::Plain
        }
    }
}

/// The masters and their nodes. Dropping it saves their logs. They end with the sandbox.
pub(super) struct DemoCluster<'a> {
    dir: PathBuf,
    reports: &'a Path,
    pub(super) node_count: usize,
}

impl<'a> DemoCluster<'a> {
    pub(super) fn boot(settings: &BatchSettings, reports: &'a Path, layout: ClusterLayout) -> Result<Self> {
        let dir = env::var_os("XEBEC_DEMO_DIR").context("run this in scripts/sandbox.sh")?.into();
        let zones = if layout == ClusterLayout::ThreeZones { &ZONES[..] } else { &[] };
        let node_count = if zones.is_empty() { 2 } else { 6 };
        let cluster = Self { dir, reports, node_count };
        if layout == ClusterLayout::Guests {
            let mut boot = Command::new(settings.scripts.join("guest-cluster.sh"));
            run_checked(boot.args([&settings.binary, &settings.images]).stdout(Stdio::null()))?;
            return Ok(cluster);
        }
        let images = cluster.dir.join("images");
        fs::create_dir_all(&images)?;
        for archive in fs::read_dir(&settings.images)? {
            let archive = archive?;
            symlink(archive.path(), images.join(archive.file_name()))?;
        }
        // With that variable, the hosts have one family.
        if env::var_os("XEBEC_DEMO_FAMILY").is_none() {
            let pool = if layout == ClusterLayout::WithPool { POOL } else { "" };
            fs::write(cluster.dir.join("cluster.toml"), [DUAL_STACK, pool].concat())?;
        }

        let mut up = Command::new(settings.scripts.join("up.sh"));
        up.env("XEBEC_BIN", &settings.binary).env("XEBEC_DEMO_NODES", node_count.to_string());
        // Each node unpacks all images before it is Ready. If all clusters did so at once, up.sh would give up.
        let boot_lock = File::open(&settings.images)?;
        boot_lock.lock()?;
        run_checked(up.stdout(Stdio::null()))?;
        drop(boot_lock);

        for (zone, nodes) in zones {
            let mut xctl = Command::new(&settings.binary);
            xctl.args(["ctl", "--kubeconfig"]).arg(cluster.kubeconfig()).stdout(Stdio::null());
            run_checked(
                xctl.args(["label", "node"]).args(nodes).arg(format!("topology.kubernetes.io/zone={zone}")),
            )?;
        }
        Ok(cluster)
    }

    pub(super) fn kubeconfig(&self) -> PathBuf {
        self.dir.join("admin.kubeconfig")
    }
}

impl Drop for DemoCluster<'_> {
    fn drop(&mut self) {
        for host in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            // Only the folders of hosts have a log.
            let _ =
                fs::copy(host.path().join("log"), self.reports.join(host.file_name()).with_extension("log"));
        }
    }
}
