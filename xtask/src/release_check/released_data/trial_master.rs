//! A master that runs on a copy of a release's data folder or backup.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use xebec_json::Value;

use crate::commands::{read_output, run_checked};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The namespace of the objects that every release has stored.
pub(super) const NAMESPACE: &str = "--namespace=harbour";
/// The name of the data folder that is encrypted.
pub(super) const ENCRYPTED: &str = "encrypted";

/// The running master. Dropping it kills the process and removes the copy.
pub(super) struct TrialMaster {
    binary: PathBuf,
    /// The folder with the release's manifests and settings.
    release: PathBuf,
    process: Child,
    dir: TempDir,
}

impl TrialMaster {
    /// Starts `binary` on a copy of `data`, and waits until it answers.
    pub(super) fn start(binary: &Path, data: &Path) -> Result<Self> {
        let release = data.parent().context("the data has no parent folder")?.to_owned();
        let dir = tempfile::tempdir()?;
        let copy = dir.path().join("data");
        let config = dir.path().join("m1.toml");
        if data.is_dir() {
            run_checked(Command::new("cp").arg("--archive").arg(data).arg(&copy))?;
        } else {
            let mut restore = Command::new(binary);
            restore.args(["ctl", "cluster", "restore"]).arg(data).arg("--data-dir").arg(&copy);
            read_output(restore.arg("--passphrase-file").arg(release.join("backup.passphrase")))?;
        }
        let mut settings =
            fs::read_to_string(release.join("m1.toml"))?.replace("DIR", &dir.path().to_string_lossy());
        if data.ends_with(ENCRYPTED) {
            settings += &format!("\nencryption_provider_config = {:?}\n", release.join("encryption.yaml"));
        }
        fs::write(&config, settings)?;
        let process = spawn(binary, dir.path())?;
        let mut master = Self { binary: binary.to_owned(), release, process, dir };
        master.await_kubeconfig(&config)?;
        Ok(master)
    }

    /// Returns the objects of the release's manifests, and all others of their namespace.
    pub(super) fn list_objects(&self) -> Result<Vec<Value>> {
        let resources = self.xctl(&["api-resources", "--namespaced", "--output=name"])?;
        let mut objects = self.get(&[&resources.replace('\n', ","), NAMESPACE])?;
        for manifest in ["objects.yaml", "more-objects.yaml"].map(|name| self.release.join(name)) {
            if manifest.exists() {
                objects.extend(self.get(&["--filename", &manifest.to_string_lossy()])?);
            }
        }
        Ok(objects)
    }

    /// Ends the master with `signal`, and replaces the empty folder `destination` with its data.
    pub(super) fn end_and_save(mut self, signal: &str, destination: &Path) -> Result<()> {
        run_checked(Command::new("kill").args(["-s", signal, &self.process.id().to_string()]))?;
        self.process.wait()?;
        Ok(fs::rename(self.dir.path().join("data"), destination)?)
    }

    /// Kills the master, and starts a release on its folder.
    pub(super) fn go_back(&mut self, released_binary: &Path) -> Result<()> {
        self.process.kill()?;
        self.process.wait()?;
        let config = self.dir.path().join("m1.toml");
        self.process = spawn(released_binary, self.dir.path())?;
        released_binary.clone_into(&mut self.binary);
        self.await_kubeconfig(&config)
    }

    fn await_kubeconfig(&mut self, config: &Path) -> Result<()> {
        let mut write_kubeconfig = Command::new(&self.binary);
        write_kubeconfig.args(["kubeconfig", "--config"]).arg(config);
        write_kubeconfig.stdout(Stdio::null()).stderr(Stdio::null());
        let deadline = Instant::now() + START_TIMEOUT;
        while !write_kubeconfig.status()?.success() {
            let is_starting = self.process.try_wait()?.is_none() && Instant::now() < deadline;
            let log = || fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            ensure!(is_starting, "{} does not start:\n{}", self.binary.display(), log());
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Repeats a command until it prints `text`.
    pub(super) fn await_output(&self, args: &[&str], text: &str) -> Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        while !self.xctl(args)?.contains(text) {
            ensure!(Instant::now() < deadline, "`xctl {}` does not print {text}", args.join(" "));
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn get(&self, selection: &[&str]) -> Result<Vec<Value>> {
        let mut list: Value =
            serde_json::from_str(&self.xctl(&[&["get", "--output=json"], selection].concat())?)?;
        Ok(xebec_json::from_value(&list["items"].take())?)
    }

    pub(super) fn xctl(&self, args: &[&str]) -> Result<String> {
        let kubeconfig = self.dir.path().join("admin.kubeconfig");
        read_output(Command::new(&self.binary).arg("ctl").arg("--kubeconfig").arg(kubeconfig).args(args))
    }
}

fn spawn(binary: &Path, dir: &Path) -> Result<Child> {
    let log = File::create(dir.join("log"))?;
    Ok(Command::new(binary).args(["master", "--config"]).arg(dir.join("m1.toml")).stderr(log).spawn()?)
}

impl Drop for TrialMaster {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
