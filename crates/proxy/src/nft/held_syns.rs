//! The rules that send SYNs to [`crate::handshake`]. The proxy serves without them, too.
//!
//! In nft syntax, where SYN is a first packet with the proxy's mark, and KEY is `ip saddr . ip daddr . tcp dport`:
//!
//! ```text
//! pass-syn (output)   SYN add @accepted { KEY }
//! hold-syn (input)    SYN ip saddr PODS KEY != @accepted log group GROUP drop
//!                     SYN iifname "lo" KEY != @accepted log group GROUP drop
//! ```

use std::time::Duration;

use ipnet::Ipv4Net;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::{Expressions, Header, Meta, R0, R1, R2};
use xebec_netlink::nftables::matches::{DESTINATION, SOURCE, source, tcp_syn};
use xebec_netlink::nftables::{Chain, Hook, NftSet, NftTransaction, PROXY_TABLE};
use xebec_netlink::policy_routing::PACKET_MARK;

use super::rules::{ADDRESS, PORT, RAW};

pub(crate) const LOG_GROUP: u16 = 0x7865;
/// How long after a success a client's SYNs go straight to the listener.
const ACCEPTED_TIME: Duration = Duration::from_millis(100);

const ACCEPTED: NftSet =
    NftSet { name: "accepted", id: 1, key_type: (ADDRESS << 12) | (ADDRESS << 6) | PORT, key_bytes: 12 };
const PASS: Chain = Chain { name: "pass-syn", kind: "filter", hook: Hook::Output, priority: RAW };
const HOLD: Chain = Chain { name: "hold-syn", kind: "filter", hook: Hook::Input, priority: RAW };

/// Adds the rules to a new table, and returns their number.
pub(super) fn install(pods: Ipv4Net) -> Result<usize, NetlinkError> {
    let syn = || tcp_syn().has_mark(PACKET_MARK);
    let hold = |client: Expressions| {
        load_key(client).lookup_absent(ACCEPTED.name, ACCEPTED.id, R0).log_to_group(LOG_GROUP).drop()
    };
    let rules = [
        (PASS, load_key(syn()).add_to_set(ACCEPTED.name, R0)),
        (HOLD, hold(source(syn(), pods))),
        (HOLD, hold(syn().meta(Meta::InputName, R0).equals(R0, format!("{:\0<16}", "lo").as_bytes()))),
    ];
    let (mut transaction, count) = (NftTransaction::new(PROXY_TABLE), rules.len());
    transaction.add_expiring_set(&ACCEPTED, ACCEPTED_TIME);
    transaction.add_base_chain(&PASS);
    transaction.add_base_chain(&HOLD);
    for (chain, rule) in rules {
        transaction.append_rule(chain.name, &rule.into_attributes());
    }
    transaction.commit().map(|()| count)
}

fn load_key(rule: Expressions) -> Expressions {
    let addresses = rule.payload(Header::Network, SOURCE, 4, R0).payload(Header::Network, DESTINATION, 4, R1);
    addresses.payload(Header::Transport, 2, 2, R2)
}
