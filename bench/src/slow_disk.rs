//! Three masters on disks like SD cards: each sync takes 50 ms, and the disks stall in turn for 2 s.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;
use tempfile::TempDir;
use xebec_client::Client;
use xebec_model::{config_map, node};

use crate::masters::{MasterGroup, data_dir};
use crate::node::{NODE_NAMES, NodeAgent};
use crate::process::run_to_completion;
use crate::report::Report;
use crate::stats::{as_millis, percentile};
use crate::{BenchOptions, sandbox, writes};

const MASTERS: usize = 3;
const SYNC_TIME: Duration = Duration::from_millis(50);
const STALL_TIME: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_secs(3);
const STALLS_PER_DISK: usize = 3;
const DISK_BYTES: u64 = 4 << 30;

/// The file system of one master. Dropping it unmounts it.
struct LoopDisk(PathBuf);

impl LoopDisk {
    fn mount(folder: PathBuf) -> Result<Self> {
        let image = folder.with_extension("img");
        fs::File::create(&image)?.set_len(DISK_BYTES)?;
        fs::create_dir(&folder)?;
        run_to_completion(Command::new("mkfs.ext4").arg("-q").arg(&image))?;
        run_to_completion(Command::new("mount").args(["-o", "loop"]).arg(&image).arg(&folder))?;
        Ok(Self(folder))
    }

    async fn stall(&self) -> Result<()> {
        run_to_completion(Command::new("fsfreeze").arg("--freeze").arg(&self.0))?;
        tokio::time::sleep(STALL_TIME).await;
        run_to_completion(Command::new("fsfreeze").arg("--unfreeze").arg(&self.0))
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // It is frozen only if the benchmark has failed during a stall.
        let _ = Command::new("fsfreeze").arg("--unfreeze").arg(&self.0).output();
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).output();
    }
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        &format!("One client's writes, with syncs of {SYNC_TIME:?} and stalls of {STALL_TIME:?}"),
        &["stalls", "elections", "changes of the node", "writes", "p50 ms", "max ms"],
    );
    let dir = TempDir::with_prefix("xebec-bench-")?;
    let program = write_slow_program(&options.xebec, dir.path())?;
    let disks = (0..MASTERS).map(|index| LoopDisk::mount(data_dir(dir.path(), index)));
    let disks = disks.collect::<Result<Vec<_>>>()?;
    let masters = MasterGroup::boot_in(dir, &program, MASTERS).await?;
    let _node = NodeAgent::join(&options.xebec, &masters).await?;
    let client = masters.client(0)?;
    tokio::time::sleep(PAUSE).await;

    let first_term = masters.status(0).await?.term;
    let first_conditions = node_conditions(&client).await?;
    let mut latencies = Vec::new();
    tokio::select! {
        outcome = stall_in_turn(&disks) => outcome?,
        failure = keep_writing(&client, &mut latencies) => failure?,
    }
    let elections = masters.status(0).await?.term - first_term;
    let has_node_changed = node_conditions(&client).await? != first_conditions;
    report.add_row([
        (MASTERS * STALLS_PER_DISK).to_string(),
        elections.to_string(),
        if has_node_changed { "some" } else { "none" }.to_owned(),
        latencies.len().to_string(),
        format!("{:.0}", percentile(&mut latencies, 50)),
        format!("{:.0}", percentile(&mut latencies, 100)),
    ]);
    sandbox::end_other_processes()?;
    drop(disks);
    Ok(())
}

/// A script that runs `xebec` with slow syncs. No other system call passes through strace.
fn write_slow_program(xebec: &Path, dir: &Path) -> Result<PathBuf> {
    let program = dir.join("slow-xebec");
    let calls = "fsync,fdatasync";
    let delay = format!("--trace={calls} --inject={calls}:delay_exit={}", SYNC_TIME.as_micros());
    let strace = format!("strace --follow-forks --seccomp-bpf --output=/dev/null {delay}");
    fs::write(&program, format!("#!/bin/sh\nexec {strace} '{}' \"$@\"\n", xebec.display()))?;
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755))?;
    Ok(program)
}

async fn stall_in_turn(disks: &[LoopDisk]) -> Result<()> {
    for disk in disks.iter().cycle().take(disks.len() * STALLS_PER_DISK) {
        disk.stall().await?;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// Returns only if a write fails.
async fn keep_writing(client: &Client, latencies_ms: &mut Vec<f64>) -> Result<()> {
    loop {
        let object = writes::config_map(&format!("c{}", latencies_ms.len()))?;
        let started_at = Instant::now();
        client.create(config_map::KIND, &object).await?;
        latencies_ms.push(as_millis(started_at.elapsed()));
    }
}

/// Each condition has the time of its last change.
async fn node_conditions(client: &Client) -> Result<Option<xebec_json::Value>> {
    let node = client.get(node::KIND, "", NODE_NAMES[0]).await?;
    Ok(node::status::CONDITIONS.json(&node).cloned())
}
