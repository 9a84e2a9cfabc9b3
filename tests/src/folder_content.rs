//! Searches all files below a folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the content of every file.
///
/// # Panics
/// If one cannot be read.
#[must_use]
pub fn read_files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).expect("the folder is readable") {
        let path = entry.expect("the folder is readable").path();
        if path.is_dir() {
            files.extend(read_files(&path));
        } else {
            match fs::read(&path) {
                // A running master replaces its files.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                content => drop(files.insert(path, content.expect("the file is readable"))),
            }
        }
    }
    files
}

/// Whether any file contains the text.
#[must_use]
pub fn contains(folder: &Path, text: &str) -> bool {
    read_files(folder).values().any(|content| String::from_utf8_lossy(content).contains(text))
}
