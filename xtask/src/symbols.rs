//! Keeps the symbols of the release binary in a file beside it, because every node copies the binary into an image.
//! The binary names that file in its `.gnu_debuglink`, which backtraces, perf and gdb follow.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::architecture::Architecture;
use crate::commands::{read_output, run_checked};

/// The name has the version, so that an upgraded binary does not take the old symbols for its own.
pub(crate) fn symbols_path(binary: &Path) -> Result<PathBuf> {
    Ok(binary.with_file_name(Architecture::of_binary(binary)?.release_name() + ".debug"))
}

/// Moves the symbols of a binary to its [`symbols_path`].
pub(crate) fn split_off_symbols(binary: &Path) -> Result<()> {
    let sections = read_output(Command::new("readelf").arg("--section-headers").arg(binary))?;
    ensure!(
        sections.contains(".symtab"),
        "{} has no symbols: build it with strip = \"none\"",
        binary.display()
    );
    let objcopy = Architecture::of_binary(binary)?.objcopy();
    let symbols = symbols_path(binary)?;
    let stripped = binary.with_extension("stripped");
    run_checked(Command::new(objcopy).arg("--only-keep-debug").arg(binary).arg(&symbols))?;
    run_checked(
        Command::new(objcopy)
            .args(["--strip-all", "--add-gnu-debuglink"])
            .args([&symbols, binary, &stripped]),
    )?;
    // The binary is a hard link to cargo's own copy, which the next build needs whole.
    Ok(fs::rename(stripped, binary)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backtraces_have_names_while_the_symbols_are_beside_the_binary() {
        let folder = tempfile::tempdir().expect("a folder");
        let binary = folder.path().join("sample");
        fs::write(binary.with_extension("rs"), "fn main() { panic!() }").expect("written");
        let mut rustc = Command::new("rustc");
        rustc.args(["-Ctarget-feature=+crt-static", "-Clink-arg=-fuse-ld=mold", "-o"]);
        run_checked(rustc.arg(&binary).arg(binary.with_extension("rs"))).expect("compiled");
        let has_names = || {
            let output = Command::new(&binary).env("RUST_BACKTRACE", "1").output().expect("it runs");
            String::from_utf8_lossy(&output.stderr).contains("sample::main")
        };

        split_off_symbols(&binary).expect("split");
        split_off_symbols(&binary).expect_err("no symbols are left");
        assert!(has_names());
        fs::remove_file(symbols_path(&binary).expect("a path")).expect("removed");
        assert!(!has_names());
    }
}
