//! Each kind of copy takes the room of kept folders before it fails, and only if that makes it fit.

use std::fs;
use std::process::Command;

use anyhow::ensure;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::archives::claim;
use super::{TIMEOUT, try_xctl, xctl};

/// Runs a command among the mounts of n2, with the folder of its volumes as `$0`.
fn run_on_n2(demo: &Demo, command: &str) {
    let agent = demo.pid("n2").expect("it runs").to_string();
    let mut nsenter = Command::new("nsenter");
    nsenter.args(["--mount", "--target", &agent, "sh", "-ec", command]);
    expect_success(nsenter.arg(demo.dir().join("n2/data/local-path")));
}

fn import(demo: &Demo, name: &str, node: &str, mebibytes: usize) {
    try_import(demo, name, node, mebibytes).expect("it is imported");
}

fn try_import(demo: &Demo, name: &str, node: &str, mebibytes: usize) -> anyhow::Result<String> {
    fs::write(demo.dir().join("ballast"), vec![1; mebibytes << 20]).expect("written");
    expect_success(Command::new("tar").args(["-cf", "ballast.tar", "ballast"]).current_dir(demo.dir()));
    demo.apply(&claim(name, "local-path"));
    try_xctl(
        demo,
        &format!("volume import {name} --node {node} {}", demo.dir().join("ballast.tar").display()),
    )
}

/// Each is a claim and a state.
fn wait_for_folders_of_n2(demo: &Demo, expected: &[&str]) {
    eventually("the folders of n2", TIMEOUT, || {
        let list = demo.xctl_json(&["volume", "list"])?;
        let own = list["folders"].as_array().into_iter().flatten().filter(|folder| folder["node"] == "n2");
        let mut found =
            Vec::from_iter(own.map(|it| format!("{} {}", it["claim"], it["state"]).replace('"', "")));
        found.sort();
        ensure!(found == expected, "{found:?}");
        Ok(())
    });
}

/// It needs a node without volumes.
pub(crate) fn kept_folders_make_way_for_an_import_a_move_and_a_restore(demo: &Demo) {
    run_on_n2(demo, r#"mkdir -p "$0"; mount -t tmpfs -o size=64m small "$0""#);
    for name in ["first", "second"] {
        import(demo, name, "n2", 48);
        xctl(demo, &format!("delete pvc/{name}"));
        wait_for_folders_of_n2(demo, &[&format!("{name} Kept")]);
    }
    let error = try_import(demo, "sparse", "n2", 64).expect_err("it does not fit").to_string();
    assert!(error.contains("make room"), "{error}");
    wait_for_folders_of_n2(demo, &["second Kept", "sparse Bound"]);

    demo.enable_backups(&demo.dir().join("small-target"));
    demo.run_shell("truncate -s 20M hole; tar -Sc hole | xctl volume import sparse").expect("it fits");
    xctl(demo, "volume backup sparse");
    xctl(demo, "volume restore sparse");
    xctl(demo, "delete pvc/sparse");
    wait_for_folders_of_n2(demo, &["second Kept", "sparse Kept", "sparse Kept"]);

    // Their removal would free nothing.
    let with_empty_ones = |others: &[&'static str]| [&["sparse Kept"; 2][..], others].concat();
    import(demo, "third", "n1", 24);
    xctl(demo, "volume move third n2");
    wait_for_folders_of_n2(demo, &with_empty_ones(&["third Bound"]));

    xctl(demo, "volume backup third");
    for _ in 0..2 {
        xctl(demo, "volume restore third");
        wait_for_folders_of_n2(demo, &with_empty_ones(&["third Bound", "third Kept"]));
    }
    xctl(demo, "backups disable");

    import(demo, "fourth", "n1", 48);
    let error = try_xctl(demo, "volume move fourth n2").expect_err("it does not fit").to_string();
    assert!(error.contains("stays on node n1: node n2: ") && error.contains("make room"), "{error}");
    xctl(demo, "delete pvc/third pvc/fourth");
    wait_for_folders_of_n2(demo, &with_empty_ones(&["third Kept", "third Kept"]));
    // The node would take an empty folder for a missing disk.
    run_on_n2(demo, r#"umount --lazy "$0"; touch "$0/.in-use""#);
}
