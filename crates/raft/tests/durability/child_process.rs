//! Runs an ignored test of this binary as a child process, which reports its progress on stdout.

use std::io::Write as _;

/// The folder that a child works in.
pub(crate) const FOLDER: &str = "XEBEC_TEST_FOLDER";

/// This binary again, with only the ignored test `name` to run.
pub(crate) fn again(name: &str) -> [String; 5] {
    let me = std::env::current_exe().expect("known on Linux").display().to_string();
    [me, name.to_owned(), "--exact".to_owned(), "--ignored".to_owned(), "--nocapture".to_owned()]
}

/// Tells the parent, in one write.
pub(crate) fn tell(line: &str) {
    std::io::stdout().write_all(format!("\n{line}\n").as_bytes()).expect("the parent listens");
}
