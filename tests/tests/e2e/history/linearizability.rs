//! Checks histories for linearizability with `porcupine`. The Go program with the model is in `judge/`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;
use xebec_json::{Value, json};
use xebec_tests::sandbox::downloading_command;

use super::change_watcher::Changes;
use super::operation::Operation;

const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/history/judge");

pub(crate) struct LinearizabilityChecker {
    program: PathBuf,
    dir: TempDir,
}

impl LinearizabilityChecker {
    /// Builds the Go program.
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().expect("the directory is accessible");
        let program = dir.path().join("judge");
        let go = downloading_command("go")
            .args(["build", "-o"])
            .arg(&program)
            .arg(".")
            .current_dir(SOURCE)
            .status();
        assert!(go.expect("go starts").success(), "go build in {SOURCE}");
        Self { program, dir }
    }

    /// Fails with an explanation unless the history is linearizable with exactly these changes, and then writes
    /// an HTML report.
    pub(crate) fn check(&self, history: &[Operation], watched: &Changes) -> Result<(), String> {
        let lines = self.dir.path().join("history.json");
        let report = report_path();
        write_lines(&lines, history, watched);
        let lines = File::open(lines).expect("the file is readable");
        let mut checker = Command::new(&self.program);
        let output = checker.arg(report).stdin(lines).stdout(Stdio::null()).stderr(Stdio::piped()).output();
        let output = output.expect("the checker starts");
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }
}

/// The report is written next to the binaries under test, and the next failure overwrites it.
fn report_path() -> PathBuf {
    xebec_tests::programs::profile_dir().join(format!("history-{}.html", super::seed()))
}

fn write_lines(path: &Path, history: &[Operation], watched: &Changes) {
    let end_ns = history.iter().map(|operation| operation.return_ns).max().unwrap_or_default() + 1;
    let watch = |name: &String| {
        let changes = watched.iter().filter(|(_, (changed, _))| changed == name);
        let events: Value =
            changes.map(|(revision, (_, value))| json!({"revision": revision, "value": value})).collect();
        json!({
            "request": {"name": name, "verb": "watch"}, "answer": {"outcome": "ended", "events": events},
            "call_ns": end_ns, "return_ns": end_ns + 1,
        })
    };
    let names: BTreeSet<&String> = history.iter().map(|operation| &operation.call.name).collect();
    let lines = history.iter().map(|operation| json!(operation)).chain(names.into_iter().map(watch));
    fs::write(path, lines.map(|line| format!("{line}\n")).collect::<Vec<_>>().concat())
        .expect("the file is written");
}

pub(crate) mod tests {
    use super::*;
    use crate::history::operation::{ObjectVersion, OperationCall, OperationKind, OperationResult};

    const NAME: &str = "counter";

    fn operation(
        time: u64,
        action: OperationKind,
        at_revision: u64,
        value: u64,
        answer: OperationResult,
    ) -> Operation {
        let call = OperationCall { name: NAME.to_owned(), action, value, at_revision };
        Operation { client: 0, call, answer, call_ns: time, return_ns: time + 5 }
    }

    fn done(value: u64, revision: u64) -> OperationResult {
        OperationResult::Done(ObjectVersion { value, revision })
    }

    fn changes(events: &[(u64, Option<u64>)]) -> Changes {
        events.iter().map(|(revision, value)| (*revision, (NAME.to_owned(), *value))).collect()
    }

    pub(crate) fn missing_invented_and_altered_events_are_found() {
        let checker = LinearizabilityChecker::new();
        let history = [
            operation(0, OperationKind::Create, 0, 1, done(1, 7)),
            operation(10, OperationKind::Patch, 0, 2, OperationResult::Unknown),
            operation(20, OperationKind::Patch, 0, 3, done(3, 9)),
        ];
        let is_legal = |events: &[_]| checker.check(&history, &changes(events)).is_ok();
        assert!(is_legal(&[(7, Some(1)), (9, Some(3))]));
        assert!(is_legal(&[(7, Some(1)), (8, Some(2)), (9, Some(3))]));
        assert!(!is_legal(&[(7, Some(1))]));
        assert!(!is_legal(&[(7, Some(1)), (8, Some(3))]));
        assert!(!is_legal(&[(7, Some(1)), (8, Some(0)), (9, Some(3))]));
        assert!(!is_legal(&[(7, Some(1)), (9, Some(3)), (10, None)]));
    }

    pub(crate) fn two_winners_lost_writes_and_second_deletes_are_found() {
        let checker = LinearizabilityChecker::new();
        let created = operation(0, OperationKind::Create, 0, 1, done(1, 7));
        let won = operation(10, OperationKind::Put, 7, 2, done(2, 8));
        let deleted = operation(30, OperationKind::Delete, 0, 0, done(2, 8));
        let watched = changes(&[(7, Some(1)), (8, Some(2)), (9, None)]);
        for (second, contradiction) in [
            (operation(12, OperationKind::Put, 7, 2, OperationResult::Conflict), None),
            (operation(12, OperationKind::Put, 7, 2, OperationResult::Unknown), None),
            (
                operation(12, OperationKind::Put, 7, 2, done(2, 8)),
                Some("put 2 at revision 7: done, 2 at revision 8"),
            ),
            (operation(20, OperationKind::Get, 0, 0, done(2, 8)), None),
            (operation(20, OperationKind::Get, 0, 0, done(1, 7)), Some("get: done, 1 at revision 7")),
            (operation(31, OperationKind::Delete, 0, 0, OperationResult::Missing), None),
            (operation(31, OperationKind::Delete, 0, 0, done(2, 8)), Some("delete: done, 2 at revision 8")),
        ] {
            let verdict = checker.check(&[created.clone(), won.clone(), second, deleted.clone()], &watched);
            let Some(contradiction) = contradiction else {
                verdict.expect("the history is linearizable");
                continue;
            };
            let reason = verdict.expect_err(contradiction);
            assert!(reason.starts_with("the history of counter is not linearizable"), "{reason}");
            assert!(
                reason
                    .split_once("cannot be followed by:")
                    .expect("the report has two parts")
                    .1
                    .contains(contradiction),
                "{reason}"
            );
        }
    }
}
