//! `why`: arguments and suggested commands. `xebec-why` tests the explanations.

use std::path::Path;

use expect_test::expect;

use crate::cli::help;
use crate::tests::run_xctl;
use crate::tests::test_cluster::{FINALIZER_MANIFEST, TestCluster, apply_manifest, start_api_server};

#[tokio::test]
async fn explains_objects_of_the_cluster() {
    let cluster = TestCluster::start().await;
    let lines = "
        why cm paint
        why deployment/web
    ";
    expect![[r#"
        $ xctl why cm paint
        ConfigMap paint has 1 key, and nothing in namespace default uses it.
        $ xctl why deployment/web
        Deployment web was changed, but its controller has not observed the change yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader.
    "#]]
.assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn why_suggests_objects_for_a_plain_name() {
    let client = start_api_server().await;
    apply_manifest(&client, FINALIZER_MANIFEST).await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    expect![[r#"
        error: missing kind for "shop": try `xctl why deployment/shop`
        [failed]
    "#]]
    .assert_eq(&xctl("why shop").await);
    expect![[r#"
        error: missing kind for "ledgr": try `xctl why configmap/ledger`
        [failed]
    "#]]
    .assert_eq(&xctl("why ledgr").await);
    expect![[r#"
        error: unknown kind "zebra": `xctl api-resources` lists all kinds
        [failed]
    "#]]
    .assert_eq(&xctl("why zebra").await);
    let output = xctl("describe deployment shop").await;
    assert!(output.contains("Environment From: configmap \"ledger\""), "{output}");
}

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
