//! A node that is locked out while its agent runs.

use std::fs;
use std::path::Path;

use anyhow::ensure;
use xebec_model::node;
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::demo::Demo;
use xebec_tests::objects::condition;
use xebec_tests::permissions::write_private;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

fn wait_for_readiness(demo: &Demo, is_expected: bool) {
    eventually("the readiness of n2", TIMEOUT, || {
        let node = demo.api().get(node::KIND, CLUSTER_WIDE, "n2")?;
        ensure!((condition(&node, "Ready")["status"] == "True") == is_expected, "{:#}", node["status"]);
        Ok(())
    });
}

pub(crate) fn locked_node_stays_out_until_it_joins_with_a_new_key(demo: &Demo) {
    let host = demo.dir().join("n2");
    let count_in_log =
        |text: &str| fs::read_to_string(host.join("log")).expect("a log").matches(text).count();
    wait_for_readiness(demo, true);
    demo.xctl(&["node", "lock", "n2"]).expect("the lock succeeds");
    wait_for_readiness(demo, false);
    let refusal = "the masters refuse this node: Unauthorized: this key of node \"n2\" is locked out";
    eventually("the agent to log the refusal", TIMEOUT, || {
        ensure!(count_in_log(refusal) > 0);
        Ok(())
    });

    demo.xctl(&["delete", "node", "n2"]).expect("the delete succeeds");
    // An agent registers its Node when it starts.
    let config = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-configs/three-masters/n2.toml");
    demo.kill_component("n2");
    let attempts = count_in_log(refusal);
    demo.start_node("n2", &config);
    eventually("two more refusals", TIMEOUT, || {
        ensure!(count_in_log(refusal) >= attempts + 2);
        Ok(())
    });
    demo.xctl(&["get", "node", "n2"]).expect_err("the Node stays deleted");

    demo.kill_component("n2");
    fs::remove_dir_all(host.join("data/pki")).expect("the node has a key");
    write_private(&host.join("token"), &demo.xctl(&["token", "create"]).expect("a token"));
    demo.start_node("n2", &config);
    wait_for_readiness(demo, true);
    assert!(demo.xctl(&["node", "locks"]).expect("the list succeeds").contains("with a new key"));
}
