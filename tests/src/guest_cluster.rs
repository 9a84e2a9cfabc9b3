//! A cluster whose nodes are [minimal guests](crate::minimal_guest), each with a kernel of its own. The masters run beside
//! them. It needs a sandbox.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use tempfile::TempDir;
use xebec_model::node;

use crate::api_reader::ApiReader;
use crate::child_process::{expect_success, run_command_line};
use crate::masters::Masters;
use crate::minimal_guest::{MinimalGuest, provide_system};
use crate::objects::is_ready;
use crate::skips::root_or_skip;
use crate::suite::SharedCluster;
use crate::waiting::eventually;
use crate::{postgres, program_image, programs};

/// The address of the first master, and of the test.
pub const HOST_ADDRESS: &str = "10.0.2.1";
/// For any step. An emulated host is some ten times slower than this one.
pub const GUEST_TIMEOUT: Duration = Duration::from_secs(300);

/// What a cluster has.
#[derive(Clone, Copy)]
pub struct GuestLayout<'a> {
    /// They are `m1`, `m2` and so on.
    pub masters: u8,
    /// They are `n1`, `n2` and so on.
    pub nodes: u8,
    /// Lines of the masters' table `cluster`.
    pub settings: &'a str,
    /// See [`provide_system`].
    pub kernel: Option<&'a str>,
    /// Whether the nodes have [`postgres::IMAGE`]. They always have `xebec.local/busybox:1`.
    pub has_postgres: bool,
}

impl GuestLayout<'_> {
    /// The least that a replicated volume needs.
    pub const PAIR: Self = Self { masters: 1, nodes: 2, settings: "", kernel: None, has_postgres: false };
}

/// A running cluster.
pub struct GuestCluster {
    guests: Vec<MinimalGuest>,
    /// They run on this host.
    pub masters: Masters,
    /// For waits.
    pub api: ApiReader,
    dir: TempDir,
}

impl GuestCluster {
    /// Returns when the nodes are ready.
    ///
    /// # Panics
    /// If they do not get ready.
    #[must_use]
    pub fn boot(layout: GuestLayout<'_>) -> Option<Self> {
        if !root_or_skip("guests") {
            return None;
        }
        let system = provide_system(layout.kernel);
        let dir = tempfile::tempdir_in("/var/tmp").expect("a folder");
        let addresses = Vec::from_iter((1..=layout.masters).map(|number| format!("10.0.2.{number}")));
        run_command_line("ip link add lan address 52:54:00:00:00:00 type bridge");
        addresses
            .iter()
            .for_each(|address| run_command_line(&format!("ip address add {address}/24 dev lan")));
        run_command_line("ip link set lan up");
        let settings = format!("[cluster]\ndisable = ['ingress', 'dns', 'metrics']\n{}\n", layout.settings);
        let masters = Masters::at_addresses(&addresses, &settings);
        let mut cluster = Self { guests: Vec::new(), api: masters.xctl().reader(), masters, dir };

        let root = cluster.dir.path().join("root");
        fill_root(&system, &root, layout.has_postgres);
        for number in 1..=layout.nodes {
            let token = eventually("a token", GUEST_TIMEOUT, || cluster.xctl("token create"));
            let config = format!(
                "name = 'n{number}'\ndata_dir = '/node'\naddress = '10.0.2.1{number}'\n\
                 masters = ['{HOST_ADDRESS}:6443']\ntoken_file = '/token'\n"
            );
            fs::write(root.join("token"), token).expect("the file is written");
            fs::write(root.join("node.toml"), config).expect("the file is written");
            cluster.guests.push(MinimalGuest::new(number, &system, &root, cluster.dir.path()));
            cluster.start_node(&format!("n{number}"));
        }
        (1..=layout.nodes).for_each(|number| cluster.wait_for_node(&format!("n{number}")));
        Some(cluster)
    }

    /// The names of the nodes.
    #[must_use]
    pub fn nodes(&self) -> Vec<String> {
        (1..=self.guests.len()).map(|number| format!("n{number}")).collect()
    }

    /// Their hosts.
    #[must_use]
    pub fn guests(&self) -> &[MinimalGuest] {
        &self.guests
    }

    /// A folder that ends with the cluster.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The host of a node.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn guest(&mut self, node: &str) -> &mut MinimalGuest {
        &mut self.guests[node[1..].parse::<usize>().expect("a node's number") - 1]
    }

    /// Boots a host that is off, and starts its agent.
    pub fn start_node(&mut self, node: &str) {
        self.guest(node).power_on();
        self.start_agent(node);
    }

    /// The agent logs to the console.
    ///
    /// # Panics
    /// If the host does not answer.
    pub fn start_agent(&mut self, node: &str) {
        let start = "setsid /xebec node --config /node.toml >/dev/ttyS0 2>&1 & echo $! >/run/agent.pid";
        self.guest(node).run(start).expect("the agent starts");
    }

    /// Returns when a node is ready.
    pub fn wait_for_node(&self, name: &str) {
        self.wait_for(&format!("node {name} to be ready"), || {
            ensure!(is_ready(&self.api.get(node::KIND, "", name)?), "it is not");
            Ok(())
        });
    }

    /// As [`eventually`], with the time that guests need.
    pub fn wait_for<T>(&self, description: &str, probe: impl FnMut() -> Result<T>) -> T {
        eventually(description, GUEST_TIMEOUT, probe)
    }

    /// Runs `xctl` with words that single spaces separate.
    ///
    /// # Errors
    /// With its stderr, if it fails.
    pub fn xctl(&self, line: &str) -> Result<String> {
        self.masters.xctl().run(&Vec::from_iter(line.split(' ')))
    }

    /// As [`Self::xctl`].
    ///
    /// # Panics
    /// If it fails.
    pub fn expect_xctl(&self, line: &str) -> String {
        self.xctl(line).unwrap_or_else(|error| panic!("`xctl {line}` has failed: {error:#}"))
    }

    /// Applies a manifest.
    ///
    /// # Panics
    /// If it is refused.
    pub fn apply(&self, manifest: &str) {
        let file = self.dir.path().join("manifest.yaml");
        fs::write(&file, manifest).expect("the file is written");
        self.xctl(&format!("apply -f {}", file.display())).expect("the manifest is applied");
    }
}

impl SharedCluster for GuestCluster {
    fn logs(&self) -> String {
        let hosts = self.guests.iter().map(|guest| {
            let kernel = guest.run("cat /proc/drbd; dmesg | tail -n 60").unwrap_or_default();
            format!("==== {} ====\n{}{kernel}", guest.address(), guest.console())
        });
        let objects =
            ["get pods,pv -A -o yaml", "get events -A"].map(|line| self.xctl(line).unwrap_or_default());
        String::from_iter([self.masters.logs()].into_iter().chain(objects).chain(hosts))
    }
}

impl Drop for GuestCluster {
    fn drop(&mut self) {
        self.guests.clear();
        // The next cluster in this sandbox has links of the same names. Those that are missing do no harm.
        for link in (1..=9).map(|number| format!("guest{number}")).chain(["lan".to_owned()]) {
            let _ = Command::new("ip").args(["link", "delete", &link]).output();
        }
    }
}

/// Under emulation, unpacking an image would take long.
fn fill_root(system: &Path, root: &Path, has_postgres: bool) {
    expect_success(Command::new("cp").arg("-a").arg(system.join("root")).arg(root));
    expect_success(Command::new("strip").arg("-o").arg(root.join("xebec")).arg(programs::xebec()));
    program_image::import("busybox", Path::new("/bin/busybox"), &root.join("node"))
        .expect("the image is imported");
    if has_postgres {
        let archive = root.with_file_name("postgres.tar");
        postgres::pack_image(&programs::xebec(), &archive);
        let mut import = Command::new(programs::xebec());
        expect_success(
            import.args(["image", "import"]).arg(&archive).arg("--data-dir").arg(root.join("node")),
        );
    }
}
