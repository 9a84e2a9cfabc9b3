//! Masters without nodes, in a temporary directory. They listen on unique loopback
//! addresses, or each on a host of a [`HostNetwork`].

mod process;

use std::fs;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use tempfile::TempDir;
use xebec_json::Value;

use crate::host_network::HostNetwork;
use crate::kubectl::Kubectl;
use crate::permissions::write_private;
use crate::programs;
use crate::small_disk::SmallDisk;
use crate::suite::SharedCluster;
use crate::waiting::eventually;
use crate::xctl::Xctl;

/// How long a master may take to respond, to become a voter or to exit.
const TIMEOUT: Duration = Duration::from_secs(20);
const DISK_MIB: u32 = 400;

/// Running masters. Dropping this kills them.
pub struct Masters {
    masters: Vec<MasterProcess>,
    hosts: Option<HostNetwork>,
    dir: TempDir,
}

/// One master, with its process if it is running.
struct MasterProcess {
    name: String,
    address: String,
    child: Option<Child>,
    program: PathBuf,
    disk: Option<SmallDisk>,
}

impl Masters {
    /// One master on loopback.
    ///
    /// # Panics
    /// With its log, if it does not come up.
    #[must_use]
    pub fn one() -> Self {
        Self::boot(1, None, "")
    }

    /// Three masters on loopback.
    ///
    /// # Panics
    /// With their logs, if they do not come up.
    #[must_use]
    pub fn three() -> Self {
        Self::three_with_settings("")
    }

    /// Three masters on loopback. The configuration of the first one ends with `settings`.
    ///
    /// # Panics
    /// With their logs, if they do not come up.
    #[must_use]
    pub fn three_with_settings(settings: &str) -> Self {
        Self::boot(3, None, settings)
    }

    /// One master on each of these addresses of this host. The configuration of the first one ends with `settings`.
    ///
    /// # Panics
    /// With their logs, if they do not come up.
    #[must_use]
    pub fn at_addresses(addresses: &[String], settings: &str) -> Self {
        let mut cluster = Self::plan(addresses.len().try_into().expect("they are few"), None);
        for (master, address) in cluster.masters.iter_mut().zip(addresses) {
            master.address.clone_from(address);
        }
        cluster.add_all(settings)
    }

    /// Three masters on three hosts. Without root, skips the test and returns `None`.
    ///
    /// # Panics
    /// With their logs, if they do not come up.
    #[must_use]
    pub fn on_hosts() -> Option<Self> {
        Some(Self::boot(3, Some(HostNetwork::new(3)?), ""))
    }

    /// Masters that run `program`, each on a host and a disk of its own. Without root, skips the test and
    /// returns `None`.
    ///
    /// # Panics
    /// With their logs, if they do not come up.
    #[must_use]
    pub fn on_hosts_with_disks(count: u8, program: &Path) -> Option<Self> {
        let mut cluster = Self::plan(count, Some(HostNetwork::new(count)?));
        for master in &mut cluster.masters {
            master.program = program.to_owned();
            master.disk = Some(SmallDisk::mount(DISK_MIB));
        }
        Some(cluster.add_all(""))
    }

    fn boot(count: u8, hosts: Option<HostNetwork>, settings: &str) -> Self {
        Self::plan(count, hosts).add_all(settings)
    }

    fn plan(count: u8, hosts: Option<HostNetwork>) -> Self {
        let dir = tempfile::tempdir().expect("the directory is created");
        let loopback = unique_loopback_addresses();
        let master = |number| MasterProcess {
            name: format!("m{number}"),
            address: hosts.as_ref().map_or_else(|| loopback(number), |hosts| hosts.address(number)),
            child: None,
            program: programs::xebec(),
            disk: None,
        };
        let masters = (1..=count).map(master).collect();
        Self { masters, hosts, dir }
    }

    fn add_all(mut self, settings: &str) -> Self {
        for index in 0..self.masters.len() {
            self.add_master(index, if index == 0 { settings } else { "" });
        }
        // Only then does a master heal from the others. The releases have no such record.
        let healing =
            self.masters.iter().filter(|it| self.masters.len() > 1 && it.program == programs::xebec());
        for MasterProcess { name, .. } in healing {
            let record = self.data_dir(name).join("replicated");
            self.eventually(&format!("{name} to know that it is not alone"), || Ok(fs::metadata(&record)?));
        }
        self
    }

    /// Starts a master for the first time. The first one bootstraps the cluster, and the others join it.
    fn add_master(&mut self, index: usize, settings: &str) {
        let name = self.masters[index].name.clone();
        fs::create_dir_all(self.master_dir(&name)).expect("the directory is accessible");
        self.write_config(&name, &(self.config(index) + settings));
        if index > 0 {
            self.write_token(&name);
        }
        self.start(&name);
        self.wait_for_voter(&self.xctl(), &name);
    }

    /// Waits until the master that `xctl` reaches counts `name` among the voters.
    pub fn wait_for_voter(&self, xctl: &Xctl, name: &str) {
        let reader = xctl.reader();
        self.eventually(&format!("{name} to become a voter"), || {
            let voters = reader.voters()?;
            ensure!(voters.iter().any(|voter| voter == name), "the voters are {voters:?}");
            Ok(())
        });
    }

    fn write_token(&self, name: &str) {
        let token =
            self.eventually("a token", || self.xctl().run(&["token", "create", "--master", "--ttl", "10m"]));
        write_private(&self.master_dir(name).join("token"), &token);
    }

    /// Starts a removed master with an empty folder and a new token.
    ///
    /// # Panics
    /// If it runs.
    pub fn rejoin(&mut self, name: &str) {
        fs::remove_dir_all(self.data_dir(name)).expect("the folder is removed");
        self.write_token(name);
        self.start(name);
    }

    /// The binary of a master's next start.
    pub fn set_program(&mut self, name: &str, program: PathBuf) {
        let index = self.index(name);
        self.masters[index].program = program;
    }

    fn config(&self, index: usize) -> String {
        let MasterProcess { name, address, .. } = &self.masters[index];
        let dir = self.master_dir(name);
        let others = self.masters.iter().filter(|other| other.name != *name);
        let join: Vec<String> = others.map(|other| format!("{}:6443", other.address)).collect();
        let mut text = format!(
            "name = {name:?}\ndata_dir = {:?}\nclient_address = \"{address}:6443\"\n\
             peer_address = \"{address}:6444\"\njoin = {join:?}\ntoken_file = {:?}\n",
            self.data_dir(name),
            dir.join("token"),
        );
        if index == 0 {
            text.push_str(&format!("bootstrap = true\nadmin_kubeconfig = {:?}\n", self.kubeconfig()));
        } else {
            text.push_str(&format!("admin_kubeconfig = {:?}\n", self.local_kubeconfig(name)));
        }
        text
    }

    /// The path of a master's configuration.
    #[must_use]
    pub fn config_path(&self, name: &str) -> PathBuf {
        self.master_dir(name).join("master.toml")
    }

    /// Returns a master's configuration.
    ///
    /// # Panics
    /// If it cannot be read.
    #[must_use]
    pub fn read_config(&self, name: &str) -> String {
        fs::read_to_string(self.config_path(name)).expect("the file is readable")
    }

    /// Replaces a master's configuration, for its next start.
    ///
    /// # Panics
    /// If it cannot be written.
    pub fn write_config(&self, name: &str, config: &str) {
        fs::write(self.config_path(name), config).expect("the file is written");
    }

    /// Stops a master, and starts it with this configuration.
    ///
    /// # Panics
    /// If its configuration cannot be written.
    pub fn restart_with(&mut self, name: &str, config: &str) {
        self.terminate(name);
        self.write_config(name, config);
        self.start(name);
    }

    /// Configures a stopped master with a new loopback address, and with these masters in `join`.
    ///
    /// # Panics
    /// If its configuration cannot be written.
    pub fn change_address(&mut self, name: &str, join: &[&str]) {
        let index = self.index(name);
        let new = unique_loopback_addresses()(1);
        let old = std::mem::replace(&mut self.masters[index].address, new.clone());
        let join: Vec<String> = join.iter().map(|other| self.client_address(other)).collect();
        let text = self.read_config(name).replace(&format!("{old}:"), &format!("{new}:"));
        let kept: Vec<&str> = text.lines().filter(|line| !line.starts_with("join = ")).collect();
        self.write_config(name, &format!("join = {join:?}\n{}\n", kept.join("\n")));
    }

    /// The path of the admin kubeconfig that this master writes.
    #[must_use]
    pub fn local_kubeconfig(&self, name: &str) -> PathBuf {
        if self.index(name) == 0 { self.kubeconfig() } else { self.master_dir(name).join("admin.kubeconfig") }
    }

    /// Returns `xctl` with the admin kubeconfig, which lists every master.
    #[must_use]
    pub fn xctl(&self) -> Xctl {
        Xctl::new(&self.kubeconfig())
    }

    /// A command of `xebec` with a master's configuration. It runs in [`Masters::dir`].
    #[must_use]
    pub fn command(&self, name: &str, words: &[&str]) -> Command {
        let mut command = Command::new(programs::xebec());
        command.args(words).arg("--config").arg(self.config_path(name)).current_dir(self.dir());
        command
    }

    /// Returns kubectl with the admin kubeconfig.
    #[must_use]
    pub fn kubectl(&self) -> Kubectl {
        Kubectl::new(&self.kubeconfig())
    }

    /// Returns `xctl` with an admin kubeconfig that lists only this master.
    ///
    /// # Panics
    /// If there is no kubeconfig yet.
    #[must_use]
    pub fn xctl_for(&self, name: &str) -> Xctl {
        let mut config = self.admin_config();
        self.point_to(name, &mut config);
        let path = self.dir.path().join(format!("only-{name}.kubeconfig"));
        write_private(&path, &config.to_string());
        Xctl::new(&path)
    }

    /// Makes a parsed kubeconfig list only this master.
    pub fn point_to(&self, name: &str, kubeconfig: &mut Value) {
        let cluster = &mut kubeconfig["clusters"][0]["cluster"];
        cluster["server"] = format!("https://{}", self.client_address(name)).into();
        cluster["extensions"] = Value::Array(Vec::new());
    }

    /// Returns the parsed admin kubeconfig.
    ///
    /// # Panics
    /// If there is none yet.
    #[must_use]
    pub fn admin_config(&self) -> Value {
        let text = fs::read_to_string(self.kubeconfig()).expect("the file is readable");
        serde_json::from_str(&text).expect("the JSON is valid")
    }

    /// Writes `ca.crt`, `admin.crt` and `admin.key` to [`Masters::dir`], for curl and grpcurl.
    ///
    /// # Panics
    /// If the admin kubeconfig does not contain them.
    pub fn write_admin_credentials(&self) {
        let config = self.admin_config();
        let cluster = &config["clusters"][0]["cluster"];
        let user = &config["users"][0]["user"];
        for (name, encoded) in [
            ("ca.crt", &cluster["certificate-authority-data"]),
            ("admin.crt", &user["client-certificate-data"]),
            ("admin.key", &user["client-key-data"]),
        ] {
            let pem = BASE64_STANDARD.decode(encoded.as_str().expect("the field is a string"));
            let pem = String::from_utf8(pem.expect("the field is base64")).expect("PEM is UTF-8");
            write_private(&self.dir().join(name), &pem);
        }
    }

    /// The path of the admin kubeconfig.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("admin.kubeconfig")
    }

    /// The process ID of a master.
    ///
    /// # Panics
    /// If it is not running.
    #[must_use]
    pub fn pid(&self, name: &str) -> u32 {
        self.masters[self.index(name)].child.as_ref().expect("the master runs").id()
    }

    /// host:port of a master's API.
    #[must_use]
    pub fn client_address(&self, name: &str) -> String {
        format!("{}:6443", self.masters[self.index(name)].address)
    }

    /// host:port of a master's Raft endpoint.
    #[must_use]
    pub fn peer_address(&self, name: &str) -> String {
        format!("{}:6444", self.masters[self.index(name)].address)
    }

    /// Every master's name.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.masters.iter().map(|master| master.name.clone()).collect()
    }

    /// The directory that contains all files of the cluster.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The directory with a master's configuration, log and data.
    #[must_use]
    pub fn master_dir(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// A master's `data_dir`.
    #[must_use]
    pub fn data_dir(&self, name: &str) -> PathBuf {
        let disk = self.masters[self.index(name)].disk.as_ref();
        disk.map_or_else(|| self.master_dir(name), |disk| disk.path().to_owned()).join("data")
    }

    /// A master's own disk.
    ///
    /// # Panics
    /// If it has none.
    #[must_use]
    pub fn disk(&self, name: &str) -> &SmallDisk {
        self.masters[self.index(name)].disk.as_ref().expect("this master has a disk")
    }

    /// The number of a master's host.
    #[must_use]
    pub fn number(&self, name: &str) -> u8 {
        self.index(name) as u8 + 1
    }

    /// Returns a master's log.
    #[must_use]
    pub fn log(&self, name: &str) -> String {
        fs::read_to_string(self.master_dir(name).join("log")).unwrap_or_default()
    }

    /// The network that the masters run on.
    ///
    /// # Panics
    /// If they run on loopback.
    #[must_use]
    pub fn hosts(&self) -> &HostNetwork {
        self.hosts.as_ref().expect("these masters are on hosts")
    }

    /// Asserts that a master has not panicked, and that the cluster answers.
    ///
    /// # Panics
    /// If not.
    pub fn assert_healthy(&self, name: &str) {
        let log = self.log(name);
        assert!(!log.contains("panicked"), "{log}");
        self.xctl().json(&["cluster", "status"]).expect("the master still responds");
    }

    /// Waits for a leader, and returns its name.
    #[must_use]
    pub fn wait_for_leader(&self) -> String {
        let reader = self.xctl().reader();
        self.eventually("a leader", || reader.leader())
    }

    /// Like [`eventually`], but prints every master's log on a timeout.
    pub fn eventually<T>(&self, description: &str, probe: impl FnMut() -> Result<T>) -> T {
        let _guard = LogsOnPanic(self);
        eventually(description, TIMEOUT, probe)
    }

    /// Like [`Masters::eventually`], and meanwhile starts masters again that exit.
    pub fn supervise_until(&mut self, description: &str, mut probe: impl FnMut() -> Result<()>) {
        let guard = LogsOnPanic(self);
        eventually(description, 2 * TIMEOUT, || {
            for index in 0..guard.0.masters.len() {
                let MasterProcess { name, child, .. } = &mut guard.0.masters[index];
                if child.take_if(|child| !matches!(child.try_wait(), Ok(None))).is_some() {
                    let name = name.clone();
                    guard.0.start(&name);
                }
            }
            probe()
        });
    }

    /// Returns the index of a master in `masters`.
    fn index(&self, name: &str) -> usize {
        self.masters.iter().position(|master| master.name == name).expect("a master has this name")
    }
}

impl SharedCluster for Masters {
    fn logs(&self) -> String {
        self.names().iter().map(|name| format!("--- {name}\n{}\n", self.log(name))).collect()
    }
}

impl Drop for Masters {
    fn drop(&mut self) {
        for master in &mut self.masters {
            if let Some(mut child) = master.child.take() {
                let _ = child.kill();
                let _ = child.wait();
            }
        }
    }
}

/// Shows the logs when a wait ends in a panic.
struct LogsOnPanic<M: Deref<Target = Masters>>(M);

impl<M: Deref<Target = Masters>> Drop for LogsOnPanic<M> {
    #[allow(clippy::print_stderr, reason = "a timeout prints the masters' logs")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprint!("{}", self.0.logs());
        }
    }
}

/// Picks a /29 of 127.0.0.0/8 from the process ID and a counter. Returns a function from a master's
/// number to its address.
fn unique_loopback_addresses() -> impl Fn(u8) -> String {
    static CLUSTERS: AtomicU8 = AtomicU8::new(0);
    let first = u16::from(CLUSTERS.fetch_add(1, Ordering::Relaxed) % 31) * 8;
    let [.., high, low] = std::process::id().to_be_bytes();
    move |number| format!("127.{}.{low}.{}", 1 + (high & 0x7e), first + u16::from(number))
}
