//! Runs an ignored test of this binary as a child process, which reports its progress on stdout.

use std::io::Write as _;

/// The environment variable with the child's working folder.
pub(crate) const DIR_VARIABLE: &str = "XEBEC_TEST_FOLDER";

/// The command that runs only the ignored test `name`, which includes its module path.
pub(crate) fn command_line(name: &str) -> [String; 5] {
    let program = std::env::current_exe().expect("executable path is known").display().to_string();
    [program, name.to_owned(), "--exact".to_owned(), "--ignored".to_owned(), "--nocapture".to_owned()]
}

/// Sends a line to the parent in a single write.
pub(crate) fn report(line: &str) {
    std::io::stdout().write_all(format!("\n{line}\n").as_bytes()).expect("stdout is open");
}
