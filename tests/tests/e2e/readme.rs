//! Runs the commands of the README in order. They form one walkthrough, so this is one test.

use std::process::ExitCode;

use xebec_tests::demo::Demo;
use xebec_tests::{grpcurl, independent_tests, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![the_readmes_commands_work_in_their_order])
}

fn the_readmes_commands_work_in_their_order() {
    let Some(demo) = Demo::up() else { return };
    let readme = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md"));
    let readme = readme.expect("the file is readable");
    let blocks: Vec<&str> = readme
        .split("```sh\n")
        .skip(1)
        .map(|rest| rest.split("```").next().expect("the block is closed"))
        .collect();
    let [boot, look_around, call_grpc, move_volume, cut_power] = blocks[..] else {
        panic!("expected five shell blocks: {blocks:#?}")
    };
    let scripts: Vec<&str> = boot.lines().filter_map(|line| line.split('#').next()).map(str::trim).collect();
    assert_eq!(scripts, ["scripts/up.sh", "scripts/test.sh"]);

    let stdout = demo.run_documented_commands(look_around).expect("each command works");
    for expected in ["kube-dns-", "leader", "hello", "Guestbook", "Deployment guestbook is healthy"] {
        assert!(stdout.contains(expected), "{expected:?} is missing in:\n{stdout}");
    }

    let export = look_around.lines().next().expect("the first line exports KUBECONFIG");
    let commands = format!("{export}\nalias grpcurl='{}'\n{call_grpc}", grpcurl::install().display());
    let answer = demo.run_documented_commands(&commands).expect("the call works");
    assert!(readme.contains(&format!("```json\n{answer}```")), "the README does not show {answer}");

    let (setup, _) = look_around.split_once("\n\n").expect("its first lines set the shell up");
    let stdout =
        demo.run_documented_commands(&format!("{setup}\n{move_volume}")).expect("each command works");
    assert!(
        stdout.contains("redis moved to node n2") && stdout.trim_end().ends_with(r#"["ahoy"]"#),
        "{stdout}"
    );

    let stdout = demo.run_documented_commands(cut_power).expect("each command works");
    assert!(stdout.contains("all hosts are gone"), "{stdout}");
    demo.down();
}
