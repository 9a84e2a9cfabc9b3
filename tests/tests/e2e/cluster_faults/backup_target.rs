//! The target of the shop's backups, what can go wrong with it, and what restic finds there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use nix::sys::signal::Signal;
use walkdir::WalkDir;
use xebec_json::Value;
use xebec_tests::demo_hosts::BRIDGE;
use xebec_tests::s3_server::S3Server;
use xebec_tests::small_disk::SmallDisk;
use xebec_tests::unreliable_proxy::UnreliableProxy;

use super::cluster::{FaultCluster, repeat, try_run};
use super::narrate;
use super::overlap::EventRun;
use super::schedule::TargetFault;

const BUCKET: &str = "hold";
/// A slow target works for one round after this many, and one that loses files loses the next.
const STALLED_ROUNDS: usize = 4;

pub(crate) struct BackupTarget {
    place: TargetPlace,
    passphrase: PathBuf,
    pub(crate) will_lose_files: bool,
}

enum TargetPlace {
    Folder(SmallDisk),
    /// The cluster uses the proxy, and restic the server.
    Bucket(S3Server, UnreliableProxy),
}

/// A backup of the database's claim.
pub(crate) struct SavedRows {
    pub(crate) id: String,
    pub(crate) time: Timestamp,
    pub(crate) file: String,
}

impl BackupTarget {
    /// Only a server can be slow or unreliable, and the other faults need a folder.
    pub(crate) fn create(cluster: &FaultCluster, fault: Option<TargetFault>) -> Self {
        let passphrase = cluster.dir.join("target-passphrase");
        fs::write(&passphrase, "a passphrase for the volumes").expect("written");
        let place = if matches!(fault, Some(TargetFault::Slow | TargetFault::Unreliable)) {
            let server = S3Server::start_at(BRIDGE, BUCKET);
            let proxy = UnreliableProxy::start(&server.url);
            TargetPlace::Bucket(server, proxy)
        } else {
            TargetPlace::Folder(SmallDisk::mount(256))
        };
        Self { place, passphrase, will_lose_files: fault == Some(TargetFault::LosesFiles) }
    }

    /// Returns when the claim has a backup. From then on, one is nearly always under way. All of them are kept for
    /// the judge, unless prunings need something to remove.
    pub(crate) fn enable(&self, cluster: &FaultCluster, will_be_pruned: bool) -> Result<()> {
        let target = match &self.place {
            TargetPlace::Folder(disk) => disk.path().join("target").display().to_string(),
            TargetPlace::Bucket(..) => format!("s3://{BUCKET}/"),
        };
        repeat("xctl backups enable", || {
            let mut command = cluster.xctl().command(&["backups", "enable", &target, "--schedule=@every 3s"]);
            command.arg(if will_be_pruned { "--keep-last=3" } else { "--keep-last=1000" });
            try_run(self.with_access(&mut command).arg("--passphrase-file").arg(&self.passphrase))
        })?;
        cluster.operate("volume backup -n shop data-db-0").map(drop)
    }

    pub(crate) fn impair(&self, run: &EventRun, fault: TargetFault) -> Result<()> {
        narrate(&format!("begins: {fault:?} target"));
        match (fault, &self.place) {
            (TargetFault::Full, TargetPlace::Folder(disk)) => {
                disk.fill(0);
                run.hold();
                wait_for_problem(run.cluster)?;
                disk.free();
            }
            (TargetFault::Vanished, TargetPlace::Folder(disk)) => {
                let folder = disk.path().join("target");
                let away = disk.path().join("away");
                fs::rename(&folder, &away)?;
                run.hold();
                wait_for_problem(run.cluster)?;
                // A write that was under way may have created its folders anew.
                repeat("the return of the target", || {
                    if folder.exists() {
                        fs::remove_dir_all(&folder)?;
                    }
                    Ok(fs::rename(&away, &folder)?)
                })?;
            }
            (TargetFault::Slow, TargetPlace::Bucket(server, _)) => run.hold_and_repeat(|| {
                server.signal(Signal::SIGSTOP);
                run.pair.observer.wait_for_rounds(STALLED_ROUNDS);
                server.signal(Signal::SIGCONT);
                run.pair.observer.wait_for_rounds(1);
                Ok(())
            }),
            (TargetFault::Unreliable, TargetPlace::Bucket(_, proxy)) => {
                proxy.set_failing(true);
                run.hold();
                repeat("a refusal and a cut", || {
                    ensure!(matches!(proxy.count_faults(), (1.., 1..)));
                    Ok(())
                })?;
                proxy.set_failing(false);
            }
            (TargetFault::LosesFiles, TargetPlace::Folder(disk)) => {
                let mut folders = ["data", "data", "index", "snapshots"].into_iter().cycle();
                run.hold_and_repeat(|| {
                    run.pair.observer.wait_for_rounds(STALLED_ROUNDS);
                    lose_newest_file(
                        &disk.path().join("target/volumes").join(folders.next().expect("they repeat")),
                    )
                });
            }
            _ => unreachable!("the target was chosen for the fault"),
        }
        narrate(&format!("ends: {fault:?} target"));
        Ok(())
    }

    pub(crate) fn read_newest(&self) -> Result<SavedRows> {
        let snapshots = self.list_snapshots()?;
        self.read_rows(snapshots.last().context("there is no backup")?)
    }

    /// Has restic read all data of the repository, which must be at rest.
    pub(crate) fn check(&self) -> Result<()> {
        self.restic(&["check", "--read-data"])?;
        ensure!(!self.list_snapshots()?.is_empty(), "no backup is left");
        Ok(())
    }

    pub(crate) fn read_all_but(&self, damaged_ids: &[String]) -> Result<Vec<SavedRows>> {
        let mut snapshots = self.list_snapshots()?;
        snapshots.retain(|snapshot| !damaged_ids.iter().any(|id| snapshot["id"] == id.as_str()));
        snapshots.iter().map(|snapshot| self.read_rows(snapshot)).collect()
    }

    /// The oldest first.
    fn list_snapshots(&self) -> Result<Vec<Value>> {
        let mut snapshots: Vec<Value> = serde_json::from_str(&self.restic(&["snapshots", "--json"])?)?;
        snapshots.sort_by_key(|snapshot| start_time(snapshot).ok());
        Ok(snapshots)
    }

    fn read_rows(&self, snapshot: &Value) -> Result<SavedRows> {
        let id = snapshot["id"].as_str().context("a snapshot has an ID")?;
        let file = self.restic(&["dump", id, "/shop/data-db-0/rows"])?;
        Ok(SavedRows { id: id.to_owned(), time: start_time(snapshot)?, file })
    }

    fn restic(&self, arguments: &[&str]) -> Result<String> {
        let repository = match &self.place {
            TargetPlace::Folder(disk) => disk.path().join("target/volumes").display().to_string(),
            TargetPlace::Bucket(server, _) => format!("s3:{}/{BUCKET}/volumes", server.url),
        };
        let mut restic = Command::new("restic");
        restic
            .args(["--no-cache", "--no-lock", "--repo", &repository, "--password-file"])
            .arg(&self.passphrase);
        let output = self.with_access(&mut restic).args(arguments).output()?;
        ensure!(output.status.success(), "restic {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn with_access<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        if let TargetPlace::Bucket(_, proxy) = &self.place {
            command.env("AWS_ENDPOINT_URL", &proxy.url);
            command.env("AWS_ACCESS_KEY_ID", "key").env("AWS_SECRET_ACCESS_KEY", "secret");
        }
        command
    }
}

fn lose_newest_file(folder: &Path) -> Result<()> {
    let files = WalkDir::new(folder).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    let newest = files.max_by_key(|file| file.metadata().ok().and_then(|it| it.modified().ok()));
    let newest = newest.context("it has no file")?;
    narrate(&format!("the target loses {}", newest.path().display()));
    Ok(fs::remove_file(newest.path())?)
}

fn wait_for_problem(cluster: &FaultCluster) -> Result<()> {
    repeat("the report of a failed backup", || {
        let status = cluster.xctl().output(&["backups", "status"])?;
        ensure!(String::from_utf8(status.stdout)?.contains("has failed"));
        Ok(())
    })
}

fn start_time(snapshot: &Value) -> Result<Timestamp> {
    Ok(snapshot["time"].as_str().context("a snapshot has a time")?.parse()?)
}
