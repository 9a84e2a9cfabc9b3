//! The log is flushed with `fdatasync` before each answer, and sled uses that call too. The latter depends on
//! how the binary is linked (see `src/disk/fdatasync.rs`), so the test observes the system calls with strace.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use xebec_tests::skips::skip;

use crate::{child_process, single_node};

const WRITES: usize = 20;
/// The number of writes that are proposed at the same time.
const CONCURRENT_WRITES: usize = 64;

#[test]
#[ignore = "runs only as the child of the test below"]
fn child_that_writes() {
    let Some(dir) = std::env::var_os(child_process::DIR_VARIABLE).map(PathBuf::from) else { return };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let node = single_node::start(&dir, true).await;
        child_process::report("ready");
        for number in 0..WRITES {
            node.propose(&single_node::put(&format!("w-{number}"), 1_000)).await.expect("accepted");
            child_process::report(&format!("answered {number}"));
        }
        let concurrent: Vec<_> = (0..CONCURRENT_WRITES)
            .map(|number| single_node::put(&format!("concurrent-{number}"), 1_000))
            .collect();
        child_process::report("concurrent");
        let all = futures::future::join_all(concurrent.iter().map(|write| node.propose(write))).await;
        assert!(all.iter().all(Result::is_ok), "all writes succeed");
        node.shutdown().await;
    });
}

#[test]
fn flush_is_an_fdatasync() {
    if Command::new("strace").arg("-V").output().is_err() {
        return skip("strace is not installed");
    }
    let dir = tempfile::tempdir().expect("temporary folder");
    let trace = dir.path().join("trace");
    let status = Command::new("strace")
        .args(["-f", "-y", "-s", "20000", "-e", "trace=write,pwrite64,fdatasync,sync_file_range", "-o"])
        .arg(&trace)
        .args(child_process::command_line("flush::child_that_writes"))
        .env(child_process::DIR_VARIABLE, dir.path().join("data"))
        .stdout(std::process::Stdio::null())
        .status()
        .expect("strace runs");
    assert!(status.success(), "{status}");
    let trace = std::fs::read_to_string(&trace).expect("trace is readable");
    assert!(!trace.contains("sync_file_range"), "libc's sync_file_range was linked");
    assert_eq!(count_durable_answers(&trace), WRITES);
    let (_, concurrent) = trace.split_once("\"\\nconcurrent\\n").expect("trace contains the marker");
    let syncs =
        concurrent.lines().filter(|line| line.contains("fdatasync(") && line.contains(".wal>")).count();
    assert!(
        syncs > 0 && syncs * 4 < CONCURRENT_WRITES,
        "{CONCURRENT_WRITES} concurrent writes should share syncs, but took {syncs}"
    );
}

/// Counts the answers. Each must follow an fdatasync that began after its write reached the file.
fn count_durable_answers(trace: &str) -> usize {
    let mut log = TracedLog::default();
    let mut answers = 0;
    for line in trace.lines() {
        let (pid, call) = line.split_once(' ').expect("line starts with a pid");
        let call = call.trim_start();
        if let Some(answer) = call.split_once("\"\\nanswered ").map(|(_, rest)| rest) {
            let number = answer.split_once('\\').expect("ends in an escaped newline").0;
            assert!(log.durable.contains(number), "answer {number} came before its fdatasync");
            answers += 1;
        }
        log.record_call(pid, call);
    }
    answers
}

/// The progress of each write according to the trace, by the write's number.
#[derive(Default)]
struct TracedLog {
    /// The unfinished call of each thread, with the writes that it covers.
    open: BTreeMap<String, BTreeSet<String>>,
    written: BTreeSet<String>,
    durable: BTreeSet<String>,
}

impl TracedLog {
    fn record_call(&mut self, pid: &str, call: &str) {
        let begins = call.contains(".wal>");
        let writes = call.contains("pwrite64");
        if begins && (writes || call.contains("fdatasync")) {
            let carried = if writes { write_numbers(call) } else { self.written.clone() };
            self.open.insert(pid.to_owned(), carried);
        }
        if call.ends_with("<unfinished ...>") || !(begins || call.starts_with("<...")) {
            return;
        }
        // A call on another file may resume here too. It covers no writes.
        let Some(carried) = self.open.remove(pid) else { return };
        if writes {
            self.written.extend(carried);
        } else if call.contains("fdatasync") {
            assert!(call.ends_with("= 0"), "{call}");
            self.durable.extend(carried);
        }
    }
}

/// The numbers of the writes in a call. The value of write 7 is `w-7w-7w-7…`.
fn write_numbers(call: &str) -> BTreeSet<String> {
    let names = call.split("w-").skip(1);
    let write_numbers = names.map(str::to_owned);
    write_numbers.filter(|name| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit())).collect()
}
