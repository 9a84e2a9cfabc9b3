//! The cluster of a conformance run: the demo, with the images of the suite.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

use super::api_suites::API_SUITES;
use crate::commands::{read_output, run_checked};

/// Short, because it holds Unix sockets.
const DEMO_DIR: &str = "/var/lib/xebec-conformance";

const DUAL_STACK: &str = "pod_cidr = '10.42.0.0/16,fd42::/48'\nservice_cidr = '10.43.0.0/16,fd43::/112'\n";

const POOL: &str = "load_balancer_pool = ['10.99.0.128-10.99.0.199']\n";

/// Parts of the names of the tests that skip themselves on two nodes.
const NEEDS_ZONES: [&str; 3] = ["Topology Hints", "Traffic Distribution", "NodePort and HealthCheckNodePort"];
const ZONES: [(&str, [&str; 2]); 3] = [("a", ["n1", "n2"]), ("b", ["n3", "n4"]), ("c", ["n5", "n6"])];

/// What a test needs beyond the demo.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClusterLayout {
    Plain,
    WithPool,
    ThreeZones,
}

impl ClusterLayout {
    pub(super) fn for_test(name: &str) -> Self {
        if API_SUITES.iter().any(|api| api.needs_pool && name.starts_with(api.prefix)) {
            Self::WithPool
        } else if NEEDS_ZONES.iter().any(|part| name.contains(part)) {
            Self::ThreeZones
        } else {
            Self::Plain
        }
    }

    pub(super) fn report_folder(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::WithPool => "with-pool",
            Self::ThreeZones => "three-zones",
        }
    }
}

/// Three masters and their nodes. Dropping it saves their logs and removes them.
pub(super) struct DemoCluster<'a> {
    scripts: &'a Path,
    reports: &'a Path,
    /// The lock of the end-to-end tests, which use the same network namespaces.
    _machine_lock: File,
    pub(super) node_count: usize,
}

impl<'a> DemoCluster<'a> {
    pub(super) fn boot(
        scripts: &'a Path,
        binary: &Path,
        reports: &'a Path,
        layout: ClusterLayout,
    ) -> Result<Self> {
        let lock = File::create("/run/xebec-demo.lock").context("run this as root")?;
        lock.lock()?;
        ensure!(!Path::new("/run/netns/xeb-m1").exists(), "a demo is running: end it with scripts/down.sh");
        let archives = read_output(Command::new(scripts.join("conformance-images.sh")).arg(binary))?;
        let (node_count, zones) =
            if layout == ClusterLayout::ThreeZones { (6, &ZONES[..]) } else { (2, &[][..]) };
        let cluster = Self { scripts, reports, _machine_lock: lock, node_count };
        // An interrupted run leaves its data behind.
        cluster.remove()?;
        let images = Path::new(DEMO_DIR).join("images");
        fs::create_dir_all(&images)?;
        for archive in fs::read_dir(archives)? {
            let archive = archive?;
            symlink(archive.path(), images.join(archive.file_name()))?;
        }
        // With that variable, the hosts have one family.
        if std::env::var_os("XEBEC_DEMO_FAMILY").is_none() {
            fs::write(
                Path::new(DEMO_DIR).join("cluster.toml"),
                [DUAL_STACK, if layout == ClusterLayout::WithPool { POOL } else { "" }].concat(),
            )?;
        }

        run_checked(
            cluster.script("up.sh").env("XEBEC_BIN", binary).env("XEBEC_DEMO_NODES", node_count.to_string()),
        )?;
        for (zone, nodes) in zones {
            let mut xctl = Command::new(binary);
            xctl.args(["ctl", "--kubeconfig"]).arg(cluster.kubeconfig()).stdout(Stdio::null());
            run_checked(
                xctl.args(["label", "node"]).args(nodes).arg(format!("topology.kubernetes.io/zone={zone}")),
            )?;
        }
        Ok(cluster)
    }

    pub(super) fn kubeconfig(&self) -> PathBuf {
        Path::new(DEMO_DIR).join("admin.kubeconfig")
    }

    fn remove(&self) -> Result<()> {
        run_checked(&mut self.script("down.sh"))
    }

    fn script(&self, name: &str) -> Command {
        let mut command = Command::new(self.scripts.join(name));
        command.env("XEBEC_DEMO_DIR", DEMO_DIR).stdout(Stdio::null());
        command
    }
}

impl Drop for DemoCluster<'_> {
    fn drop(&mut self) {
        for host in fs::read_dir(DEMO_DIR).into_iter().flatten().flatten() {
            // Only the folders of hosts have a log.
            let _ =
                fs::copy(host.path().join("log"), self.reports.join(host.file_name()).with_extension("log"));
        }
        if let Err(error) = self.remove() {
            eprintln!("xtask: {error:#}");
        }
    }
}
