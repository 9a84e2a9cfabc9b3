//! The official Python client from PyPI, driven by `python/tour.py`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use expect_test::expect;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::sandbox::downloading_command;

use crate::{FIXTURES, words};

const REQUIREMENTS: &str = include_str!("python/requirements.txt");

pub(crate) fn client_manages_a_pod(demo: &Demo) {
    let mut tour = python("python/tour.py");
    tour.env("PYTHONPATH", install_client()).env("KUBECONFIG", demo.kubeconfig());
    // The client keeps keys and its discovery cache in the temporary folder.
    tour.env("TMPDIR", demo.dir());
    expect![[r#"
        version: 1
        nodes: ['n1', 'n2']
        watch: Running
        log: hello
        exec: ['out in', 'err', 3]
        port-forward: HTTP/1.1 200 OK
        patch: {'color': 'green'}
        stale replace: 409 Conflict
        apply: ['color', 'size']
        deleted: web
    "#]]
    .assert_eq(&expect_success(&mut tour));
}

fn python(line: &str) -> Command {
    let mut command = Command::new("python3");
    // Without cached bytecode, each run would compile the client's large modules again.
    command.env_remove("PYTHONDONTWRITEBYTECODE");
    command.current_dir(FIXTURES).args(words(line));
    command
}

/// Installs the pinned packages into the target folder, unless they are there, and returns their folder.
fn install_client() -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("python-client");
    let receipt = folder.join("receipt.txt");
    let wanted = expect_success(&mut python("--version")) + REQUIREMENTS;
    if !fs::read_to_string(&receipt).is_ok_and(|installed| installed == wanted) {
        let install = "-m pip install --upgrade --no-deps --no-compile -r python/requirements.txt --target";
        expect_success(
            downloading_command("python3").current_dir(FIXTURES).args(words(install)).arg(&folder),
        );
        fs::write(receipt, wanted).expect("the file is written");
    }
    folder
}
