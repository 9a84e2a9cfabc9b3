//! The rules that send SYNs to [`crate::handshake`]. The proxy serves without them, too.
//!
//! In nft syntax, where SYN is a first packet with the proxy's mark, and KEY is `ip saddr . ip daddr . tcp dport`:
//!
//! ```text
//! pass-syn (output)   SYN add @accepted { KEY }
//! hold-syn (input)    SYN ip saddr PODS KEY != @accepted log group GROUP drop
//!                     SYN iifname "lo" KEY != @accepted log group GROUP drop
//! log-refused         any first packet: log group GROUP
//! ```
//!
//! The last rule only shows the proxy whom the kernel refuses, so that it can count them.

use std::time::Duration;

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::PACKET_MARK;
use xebec_netlink::nftables::PacketField::{Destination, DestinationPort, Source};
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::matches::{from_loopback, source, tcp_syn};
use xebec_netlink::nftables::{Chain, Hook, NftSet, NftTransaction, proxy_table};

use super::rules::{LOG_REFUSED, RAW};

/// How long after a success a client's SYNs go straight to the listener.
const ACCEPTED_TIME: Duration = Duration::from_millis(100);

const ACCEPTED: NftSet = NftSet { name: "accepted", key: &[Source, Destination, DestinationPort] };
const PASS: Chain = Chain { name: "pass-syn", kind: "filter", hook: Hook::Output, priority: RAW };
const HOLD: Chain = Chain { name: "hold-syn", kind: "filter", hook: Hook::Input, priority: RAW };

pub(crate) fn log_group(family: IpFamily) -> u16 {
    family.pick(0x7865, 0x7866)
}

/// Adds the rules to a new table, and returns their number.
pub(super) fn install(pods: IpNet) -> Result<usize, NetlinkError> {
    let family = IpFamily::of(pods.addr());
    let syn = || tcp_syn(family).has_mark(PACKET_MARK);
    let hold = |client: Expressions| client.lookup_absent(ACCEPTED).log_to_group(log_group(family)).drop();
    let rules = [
        (PASS.name, syn().add_to_set(ACCEPTED)),
        (HOLD.name, hold(source(syn(), pods))),
        (HOLD.name, hold(from_loopback(syn()))),
        (LOG_REFUSED, tcp_syn(family).log_to_group(log_group(family))),
    ];
    let mut transaction = NftTransaction::new(proxy_table(family));
    let count = rules.len();
    transaction.add_expiring_set(ACCEPTED, family, ACCEPTED_TIME);
    transaction.add_base_chain(&PASS);
    transaction.add_base_chain(&HOLD);
    for (chain, rule) in rules {
        transaction.append_rule(chain, &rule.into_attributes());
    }
    transaction.commit().map(|()| count)
}
