//! Runs the commands of the README in their order, as its reader does.

use xebec_tests::demo::Demo;

#[test]
fn the_readmes_commands_work_in_their_order() {
    let Some(demo) = Demo::up() else { return };
    let readme = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md"));
    let readme = readme.expect("the README");
    let blocks: Vec<&str> =
        readme.split("```sh\n").skip(1).map(|rest| rest.split("```").next().expect("a block ends")).collect();
    let [boot, look_around, cut_power] = blocks[..] else {
        panic!("other blocks than expected: {blocks:#?}")
    };
    assert_eq!(boot, "scripts/up.sh\n");

    let stdout = demo.run_documented_commands(look_around).expect("each command works");
    for expected in ["kube-dns-", "leader", "hello", "Guestbook", "Deployment guestbook is well"] {
        assert!(stdout.contains(expected), "{expected:?} is missing in:\n{stdout}");
    }
    let stdout = demo.run_documented_commands(cut_power).expect("each command works");
    assert!(stdout.contains("all hosts are gone"), "{stdout}");
    demo.down();
}
