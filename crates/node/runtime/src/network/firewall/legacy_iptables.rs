//! Keeps our rule in the `filter` table of iptables-legacy, which nftables does not see.

use xebec_apimachinery::ip::IpFamily;

use super::{ACCEPT_MARK, RULE_COMMENT, host_program};
use crate::RuntimeError;

const CHAINS: [&str; 3] = ["INPUT", "FORWARD", "OUTPUT"];

/// Adds the rule to every chain that needs it, or removes it from all.
pub(super) async fn sync(
    family: IpFamily,
    accept: bool,
    warnings: &mut Vec<String>,
) -> Result<(), RuntimeError> {
    let program = family.pick("iptables-legacy", "ip6tables-legacy");
    // The tables in use. Asking the program instead would create the table.
    let table_names = format!("/proc/thread-self/net/{}_tables_names", family.pick("ip", "ip6"));
    if !std::fs::read_to_string(table_names).unwrap_or_default().lines().any(|name| name == "filter") {
        return Ok(());
    }
    let rule = format!(
        "-m mark --mark {ACCEPT_MARK:#x}/{ACCEPT_MARK:#x} -m comment --comment {RULE_COMMENT} -j ACCEPT"
    );
    let Some(listing) = host_program::run(program, &["--wait", "-S"]).await? else {
        if accept {
            warnings.push(format!(
                "this host has legacy iptables rules, which may drop the cluster's traffic: install {program}, \
                 or start INPUT, FORWARD and OUTPUT with `{rule}`"
            ));
        }
        return Ok(());
    };
    for chain in CHAINS {
        for action in plan_chain(&listing, chain, accept) {
            let arguments: Vec<&str> = ["--wait", action, chain].into_iter().chain(rule.split(' ')).collect();
            host_program::run(program, &arguments).await?;
        }
    }
    Ok(())
}

/// The insertions or deletions that a chain needs, from the output of `iptables -S`.
fn plan_chain(listing: &str, chain: &str, accept: bool) -> Vec<&'static str> {
    let lines = listing.lines().filter(|line| line.split(' ').nth(1) == Some(chain));
    let (own, foreign): (Vec<_>, Vec<_>) = lines.partition(|line| line.contains(RULE_COMMENT));
    let is_needed = accept && foreign != [format!("-P {chain} ACCEPT")];
    match own.len().checked_sub(usize::from(is_needed)) {
        Some(surplus) => vec!["--delete"; surplus],
        None => vec!["--insert"],
    }
}
