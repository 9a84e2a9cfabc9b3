//! `why`.

use std::path::Path;

use crate::cli::help;

/// The concatenated text of all files below a path.
fn read_tree(path: &Path) -> String {
    if path.is_file() {
        return std::fs::read_to_string(path).expect("file is readable");
    }
    let entries = std::fs::read_dir(path).expect("directory is readable");
    entries.map(|entry| read_tree(&entry.expect("entry is readable").path())).collect()
}

/// `xebec-why` cannot depend on the parser, so this test reads the explanations that its tests expect.
#[test]
fn every_suggested_command_parses() {
    let explanations = read_tree(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../why/src/tests"));
    let commands: Vec<&str> = explanations.split('`').filter(|span| span.starts_with("xctl ")).collect();
    assert!(commands.len() > 50, "too few commands found: {commands:?}");
    for command in commands {
        if let Err(error) = help::command().try_get_matches_from(command.split_whitespace()) {
            panic!("{command}: {error}");
        }
    }
}
