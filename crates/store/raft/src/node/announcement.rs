//! Lets masters change their addresses, with or without a leader.
//!
//! Every master announces its addresses to the others, again and again. They call it there from then on,
//! and the leader records a difference in the membership. While a member is silent, a master also tries
//! the hosts of its configuration and the addresses that the others use. So when all masters move, each
//! needs the new address of just one common master.
//!
//! An address decides no vote, because Raft's messages name their receiver. The danger is a copy of a
//! data folder: one Raft id that votes twice. So a new address counts only if the old one is silent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;
use tonic::{Code, Response, Status};
use xebec_host::wakeups::next_tick;

use crate::node::raft_handle::RaftHandle;
use crate::proto::v1;
use crate::proto::v1::peer_client::PeerClient;
use crate::transport::channels::TrafficClass;
use crate::types::{self, Member};

/// The interval of announcements while all members answer. Two of them fit into [`MIN_SILENCE`].
const SETTLED_INTERVAL: Duration = Duration::from_secs(2);
/// The interval while one does not.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a member's old address may take to answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the old address must also have announced nothing. A busy master may miss one probe.
const MIN_SILENCE: Duration = Duration::from_secs(5);
/// How long the leader waits for the commit of a new address. The next announcement retries.
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an answer may take, including the receiver's probe and commit.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

impl RaftHandle {
    /// Announces this master's addresses. Returns only if its Raft id is in use at another address,
    /// with the explanation.
    pub(crate) async fn keep_announcing(&self, seed_hosts: &[IpAddr]) -> String {
        let mut answers = Vec::new();
        loop {
            let mut targets = announcement_targets(&self.peer_addresses(), seed_hosts, &answers);
            targets.remove(&self.own_member.peer_address);
            let own = Some(&*self.own_member);
            let calls = targets.iter().map(|address| timeout(ANSWER_TIMEOUT, self.announce_to(address, own)));
            answers.clear();
            for outcome in join_all(calls).await.into_iter().flatten() {
                match outcome {
                    Ok(answer) => answers.push(answer.into_inner()),
                    Err(status) if status.code() == Code::AlreadyExists => {
                        return status.message().to_owned();
                    }
                    Err(status) => tracing::trace!(%status, "an announcement failed"),
                }
            }
            self.record_if_leader(self.peers.own_id, &self.own_member).await;
            let members = self.peer_addresses();
            let is_settled = members.iter().all(|(id, address)| has_answered(&answers, *id, address));
            next_tick(if is_settled { SETTLED_INTERVAL } else { ANNOUNCE_INTERVAL }).await;
        }
    }

    /// Follows another master to the addresses that it announces. Ignores masters that are not members.
    pub(crate) async fn accept_announcement(&self, id: u64, member: &Member) -> Result<(), Status> {
        let Some(old_address) = self.peer_addresses().remove(&id) else { return Ok(()) };
        let Member { name, peer_address, .. } = member;
        if old_address != *peer_address {
            let probe = timeout(PROBE_TIMEOUT, self.announce_to(&old_address, None)).await;
            let answer = probe.ok().and_then(Result::ok).map(Response::into_inner);
            if answer.is_some_and(|answer| answer.raft_id == id && answer.peer_address != *peer_address) {
                return Err(Status::already_exists(format!(
                    "its data folder is a copy of that of the master at {old_address}, which still runs: \
                     run only the one with the newer data, and join the other with an empty folder and a token"
                )));
            }
            if self.peers.addresses.has_announced_within(id, MIN_SILENCE) {
                return Err(Status::unavailable("this master was just heard at its old address"));
            }
            tracing::info!(name, old_address, peer_address, "a master has a new address");
        }
        self.peers.addresses.insert(id, peer_address, &self.membership());
        self.record_if_leader(id, member).await;
        Ok(())
    }

    /// Says who this master is, and where it calls the others.
    pub(crate) fn announcement_answer(&self) -> v1::AnnounceResponse {
        v1::AnnounceResponse {
            raft_id: self.peers.own_id,
            peer_address: self.own_member.peer_address.clone(),
            other_addresses: self.peer_addresses().into_values().collect(),
        }
    }

    async fn record_if_leader(&self, id: u64, member: &Member) {
        if self.leadership.borrow().leading.is_none() || self.membership().get_node(&id) == Some(member) {
            return;
        }
        if let Ok(Err(error)) = timeout(RECORD_TIMEOUT, self.update_member(id, member.clone())).await {
            tracing::debug!(%error, name = member.name, "failed to record a master's addresses");
        }
    }

    /// The addresses at which this master calls the other members.
    fn peer_addresses(&self) -> BTreeMap<u64, String> {
        let membership = self.membership();
        let others = membership.nodes().filter(|(id, _)| **id != self.peers.own_id);
        others.map(|(id, member)| (*id, self.peers.addresses.resolve(*id, member))).collect()
    }

    pub(super) async fn announce_to(
        &self,
        address: &str,
        own: Option<&Member>,
    ) -> Result<Response<v1::AnnounceResponse>, Status> {
        let channel = self.peers.channels.get(address, TrafficClass::Control);
        let channel = channel.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let request =
            v1::AnnounceRequest { envelope: self.peers.envelope(0), member: own.map(types::member_to_wire) };
        PeerClient::new(channel).announce(request).await
    }
}

fn has_answered(answers: &[v1::AnnounceResponse], id: u64, address: &str) -> bool {
    answers.iter().any(|answer| answer.raft_id == id && answer.peer_address == address)
}

/// Where to announce next, given the other members' addresses and the answers of the last round.
fn announcement_targets(
    members: &BTreeMap<u64, String>,
    seed_hosts: &[IpAddr],
    answers: &[v1::AnnounceResponse],
) -> BTreeSet<String> {
    let mut targets: BTreeSet<String> = members.values().cloned().collect();
    for (id, address) in members {
        if has_answered(answers, *id, address) {
            continue;
        }
        targets.extend(answers.iter().flat_map(|answer| answer.other_addresses.iter().cloned()));
        if let Ok(address) = address.parse::<SocketAddr>() {
            targets.extend(seed_hosts.iter().map(|host| SocketAddr::new(*host, address.port()).to_string()));
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_widens_only_while_a_member_is_silent() {
        let members = BTreeMap::from([(2, "10.0.0.2:6444".to_owned()), (3, "10.0.0.3:7444".to_owned())]);
        let answer = |raft_id| v1::AnnounceResponse {
            raft_id,
            peer_address: members[&raft_id].clone(),
            other_addresses: vec!["10.1.0.3:7444".to_owned()],
        };
        let targets =
            |answers: &[_]| Vec::from_iter(announcement_targets(&members, &[[10, 1, 0, 9].into()], answers));
        assert_eq!(targets(&[answer(2), answer(3)]), ["10.0.0.2:6444", "10.0.0.3:7444"]);
        assert_eq!(
            targets(&[answer(2)]),
            ["10.0.0.2:6444", "10.0.0.3:7444", "10.1.0.3:7444", "10.1.0.9:7444"]
        );
    }
}
