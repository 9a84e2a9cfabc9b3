//! Checks histories for linearizability with `porcupine`. The Go program with the model is in `judge/`.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::operation::Operation;

const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/history/judge");

pub(crate) struct LinearizabilityChecker {
    program: PathBuf,
    dir: TempDir,
}

impl LinearizabilityChecker {
    /// Builds the Go program.
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().expect("the directory is accessible");
        let program = dir.path().join("judge");
        let go = Command::new("go").args(["build", "-o"]).arg(&program).arg(".").current_dir(SOURCE).status();
        assert!(go.expect("go starts").success(), "go build in {SOURCE}");
        Self { program, dir }
    }

    /// Fails with an explanation if the history is not linearizable, and then writes an HTML report.
    pub(crate) fn check(&self, history: &[Operation]) -> Result<(), String> {
        let (lines, report) = (self.dir.path().join("history.json"), report_path());
        write_lines(&lines, history);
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
    xebec_tests::programs::profile_dir().join("history.html")
}

fn write_lines(path: &Path, history: &[Operation]) {
    use std::io::Write as _;
    let mut file = std::io::BufWriter::new(File::create(path).expect("the file is accessible"));
    for operation in history {
        let line = serde_json::to_string(operation).expect("the operation serializes");
        writeln!(file, "{line}").expect("the write succeeds");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operation::{ObjectVersion, OperationCall, OperationKind, OperationResult};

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

    #[test]
    fn two_winners_lost_writes_and_second_deletes_are_found() {
        let checker = LinearizabilityChecker::new();
        let created = operation(0, OperationKind::Create, 0, 1, done(1, 7));
        let won = operation(10, OperationKind::Put, 7, 2, done(2, 8));
        let deleted = operation(30, OperationKind::Delete, 0, 0, done(2, 8));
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
            let verdict = checker.check(&[created.clone(), won.clone(), second, deleted.clone()]);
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
