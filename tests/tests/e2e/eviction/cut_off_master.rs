//! The master that holds a node's session loses the other masters.

use std::fs;

use anyhow::{Context as _, ensure};
use xebec_tests::demo::Demo;
use xebec_tests::demo_hosts::shell;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

/// The master whose log says that it holds the session of `n1`.
fn session_holder(demo: &Demo) -> anyhow::Result<&'static str> {
    let holds_session = |master: &&str| {
        let log = fs::read_to_string(demo.dir().join(master).join("log")).expect("a log");
        let count = |event: &str| log.matches(&format!("{event} node=\"n1\"")).count();
        count("a node opened its session") > count("a node's session ended")
    };
    ["m1", "m2", "m3"].into_iter().find(holds_session).context("n1 has no session")
}

pub(crate) fn agent_leaves_a_master_that_is_cut_off(demo: &Demo) {
    let first = eventually("the session of n1", TIMEOUT, || session_holder(demo));
    let chain = "chain in { type filter hook input priority 0; ip saddr 10.99.0.11-10.99.0.13 drop; }";
    shell(first, &format!("nft 'table ip cut {{ {chain}; }}'"));
    eventually("a session with another master", TIMEOUT, || {
        ensure!(session_holder(demo)? != first, "{first} still holds it");
        Ok(())
    });
    shell(first, "nft delete table ip cut");
    eventually("three healthy masters", TIMEOUT, || demo.xctl(&["cluster", "status"]));
}
