//! Pinned packages from PyPI, in a folder for `PYTHONPATH`.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::child_process::expect_success;
use crate::sandbox::downloading_command;

/// Installs exactly the packages of a `requirements.txt` into a folder, unless they are there. Returns a `python3`
/// that finds them.
#[must_use]
pub fn python_with(requirements: &str, folder: &Path) -> Command {
    let receipt = folder.join("receipt.txt");
    let wanted = expect_success(Command::new("python3").arg("--version")) + requirements;
    if !fs::read_to_string(&receipt).is_ok_and(|installed| installed == wanted) {
        let install = "-m pip install --upgrade --no-deps --no-compile --target".split(' ');
        expect_success(downloading_command("python3").args(install).arg(folder).args(requirements.lines()));
        fs::write(receipt, wanted).expect("the file is written");
    }
    let mut python = Command::new("python3");
    // Without cached bytecode, each run would compile the large modules again.
    python.env_remove("PYTHONDONTWRITEBYTECODE").env("PYTHONPATH", folder);
    python
}
