//! Keeps our rule in the nftables chains of other programs: Docker, ufw, firewalld, iptables-nft and
//! hand-written tables.
//!
//! The rule goes to the start of a chain, and stays where it is if somebody puts others before it.

use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::{self, Family, Hook, ListedChain, NftTransaction, proxy_table};

use super::firewalld::FIREWALLD_TABLE;

use super::{ACCEPT_MARK, RULE_COMMENT, node_table};

/// Adds the rule to every chain that needs it, or removes it from all. Returns a warning for each
/// chain that needs it and is locked.
pub(super) fn sync(accepted: &[IpFamily]) -> Result<Vec<String>, NetlinkError> {
    let mut chains = nftables::list_base_chains()?;
    chains.retain(|chain| {
        chain.kind == "filter"
            && matches!(chain.hook, Hook::Input | Hook::Forward | Hook::Output)
            && ![node_table::table, proxy_table]
                .iter()
                .any(|own| IpFamily::BOTH.map(own).contains(&chain.table()))
    });
    let is_accepted = |chain: &ListedChain| {
        accepted.iter().any(|family| {
            [Family::Inet, family.pick(Family::Ip, Family::Ip6)].contains(&chain.table().family)
        })
    };
    // A chain that fails does not hold up the others.
    let outcomes: Vec<_> = chains.iter().map(|chain| sync_chain(chain, is_accepted(chain))).collect();
    outcomes.into_iter().filter_map(Result::transpose).collect()
}

fn sync_chain(chain: &ListedChain, accept: bool) -> Result<Option<String>, NetlinkError> {
    let rules = nftables::list_rules(chain.table(), Some(&chain.name))?;
    let (own, foreign): (Vec<_>, Vec<_>) = rules.iter().partition(|rule| rule.mentions(RULE_COMMENT));
    let is_needed = accept && is_firewall(chain, !foreign.is_empty());
    if own.len() == usize::from(is_needed) {
        return Ok(None);
    }
    if nftables::find_table(chain.table())?.is_some_and(|table| table.is_locked) {
        return Ok((own.is_empty() && chain.table() != FIREWALLD_TABLE).then(|| locked_warning(chain)));
    }
    let mut transaction = NftTransaction::new(chain.table());
    for rule in own.iter().skip(usize::from(is_needed)) {
        transaction.delete_rule(&chain.name, rule.handle);
    }
    if own.is_empty() {
        tracing::info!(table = chain.table().name, chain = chain.name, "accepting the cluster's traffic");
        let rule = Expressions::default().has_mark(ACCEPT_MARK).accept();
        transaction.insert_rule(&chain.name, &rule.into_attributes(), RULE_COMMENT);
    }
    transaction.commit().map(|()| None)
}

/// Whether a chain may refuse all that it does not know, by its policy or by a last rule. An early
/// chain that accepts by default mangles packets or is a blocklist, such as fail2ban's. It should see
/// the cluster's packets too.
fn is_firewall(chain: &ListedChain, has_rules: bool) -> bool {
    chain.drops_by_default || (has_rules && chain.priority >= 0)
}

fn locked_warning(chain: &ListedChain) -> String {
    format!(
        "another program has locked the nftables table {:?}, which may drop the cluster's traffic: have it start \
         chain {:?} with `meta mark & {ACCEPT_MARK:#x} == {ACCEPT_MARK:#x} accept comment {RULE_COMMENT}`",
        chain.table().name,
        chain.name
    )
}
