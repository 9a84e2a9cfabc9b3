//! The binary as it is shipped, and the debug one that every other test runs: how it is
//! linked, how large it is, and that every write it answers lies on the disk.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use xebec_tests::programs;
use xebec_tests::standalone_master::StandaloneMaster;
use xebec_tests::waiting::eventually;

const MAX_RELEASE_BYTES: u64 = 60_000_000;
const WRITES: usize = 10;
const BOOTSTRAP_ATTEMPTS: usize = 5;
const TIMEOUT: Duration = Duration::from_secs(20);

/// The release binary lies beside the debug one; `scripts/test.sh` builds both.
fn release_binary() -> PathBuf {
    let path = programs::profile_dir().with_file_name("release").join("xebec");
    assert!(path.exists(), "{} is not there: cargo build --release --package xebec", path.display());
    path
}

#[test]
fn the_binary_is_static_and_small() {
    for binary in [programs::xebec(), release_binary()] {
        let output = Command::new("ldd").arg(&binary).output().expect("ldd");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let is_static = text.contains("statically linked") || text.contains("not a dynamic executable");
        assert!(is_static, "{}: {text}", binary.display());
    }
    let size = fs::metadata(release_binary()).expect("there").len();
    assert!(size < MAX_RELEASE_BYTES, "the release binary has {size} bytes");
}

#[test]
fn the_debug_binary_syncs_before_it_answers() {
    assert_syncs_before_each_response(StandaloneMaster::new(&programs::xebec(), "127.77.1.1"));
}

#[test]
fn the_release_binary_syncs_before_it_answers() {
    assert_syncs_before_each_response(StandaloneMaster::new(&release_binary(), "127.77.2.1"));
}

/// The C library's `sync_file_range`, which sled calls and which promises nothing, must
/// never run; and between two answers the log must have been synced.
fn assert_syncs_before_each_response(mut master: StandaloneMaster) {
    master.start(&["-f", "-y", "-e", "trace=fdatasync,sync_file_range"]);
    let xctl = master.xctl();
    eventually("the first answer", TIMEOUT, || {
        xctl.run(&["get", "namespaces"]).with_context(|| master.log()).map(drop)
    });
    for write in 0..WRITES {
        let before = count_log_syncs(&master.trace());
        xctl.run(&["create", "configmap", &format!("w-{write}")]).expect("a write");
        let after = count_log_syncs(&master.trace());
        assert!(after > before, "write {write} was answered, and the log not synced");
    }
    let trace = master.trace();
    assert!(!trace.contains("sync_file_range("), "the C library's own was linked");
}

/// How many syncs of the log have ended well.
fn count_log_syncs(trace: &str) -> usize {
    let is_completed_sync = |line: &&str| {
        line.trim_end().ends_with("= 0")
            && (line.contains("/data/log/db>)") || line.contains("fdatasync resumed"))
    };
    trace.lines().filter(is_completed_sync).count()
}

/// A founding that is cut short is begun anew, so nothing may be answered before it is
/// complete: whatever was answered is there after a kill -9, in the same cluster.
#[test]
fn first_acknowledged_write_survives_a_kill() {
    for attempt in 0..BOOTSTRAP_ATTEMPTS {
        let mut master = StandaloneMaster::new(&programs::xebec(), &format!("127.77.3.{}", attempt + 1));
        master.start(&[]);
        let xctl = master.xctl();
        eventually("the first write", TIMEOUT, || {
            let created = xctl.run(&["create", "configmap", "first", "--request-timeout=1s"]);
            // An answer that got lost may belong to a write that did not.
            ensure!(created.is_ok() || xctl.run(&["get", "configmap", "first"]).is_ok(), "{}", master.log());
            Ok(())
        });
        master.kill();
        master.start(&[]);
        eventually("the same cluster", TIMEOUT, || {
            xctl.run(&["get", "configmap", "first"]).with_context(|| master.log()).map(drop)
        });
    }
}
