//! Queries over the cluster's members, as this master sees them: which are reachable, which has a name,
//! and which may be removed.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpStream;
use xebec_raft::{Member, MemberStatus};

/// How long a member may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// The ids of the members whose peer port accepts connections.
pub(crate) async fn reachable_members(members: &[MemberStatus], own_name: &str) -> BTreeSet<u64> {
    let probes = members.iter().map(|member| async move {
        let connect = TcpStream::connect(&member.member.peer_address);
        let is_reachable = member.member.name == own_name
            || matches!(tokio::time::timeout(CONNECT_TIMEOUT, connect).await, Ok(Ok(_)));
        is_reachable.then_some(member.raft_id)
    });
    join_all(probes).await.into_iter().flatten().collect()
}

/// The id of the member with this name.
///
/// # Errors
/// If there is none. The message lists the existing names.
pub(crate) fn find_by_name(members: &[MemberStatus], name: &str) -> Result<u64, String> {
    let found = members.iter().find(|member| member.member.name == name);
    found.map(|member| member.raft_id).ok_or_else(|| {
        let mut names: Vec<&str> = members.iter().map(|member| member.member.name.as_str()).collect();
        names.sort_unstable();
        format!("there is no master {name:?}: the masters are {}", names.join(", "))
    })
}

/// Whether a joining master is new. It is not new if it repeats its request after a lost answer. It
/// has no vote in that case.
///
/// # Errors
/// If another member has the same name or id. The message says what to do.
pub(crate) fn is_new_member(members: &[MemberStatus], id: u64, joining: &Member) -> Result<bool, String> {
    let duplicate = members.iter().find(|known| known.member.name == joining.name || known.raft_id == id);
    let Some(MemberStatus { raft_id, member, voter, .. }) = duplicate else { return Ok(true) };
    if *raft_id == id && member == joining && !voter {
        return Ok(false);
    }
    let name = &member.name;
    Err(format!(
        "a master named {name:?} is already a member: remove it first (`xctl cluster remove-master \
         {name}`), or choose another name"
    ))
}

/// Checks that a majority of the remaining voters is reachable. Without it the removal would not
/// commit, nor would any later write.
///
/// # Errors
/// If there is no majority. The message names the unreachable members.
pub(crate) fn check_removal(
    members: &[MemberStatus],
    reachable: &BTreeSet<u64>,
    id: u64,
) -> Result<(), String> {
    let remaining = members.iter().filter(|member| member.voter && member.raft_id != id);
    let (online, offline): (Vec<&MemberStatus>, Vec<&MemberStatus>) =
        remaining.partition(|member| reachable.contains(&member.raft_id));
    if online.is_empty() && offline.is_empty() {
        return Err("the cluster's only master cannot be removed: add another one first".to_owned());
    }
    if online.len() > offline.len() {
        return Ok(());
    }
    let mut offline_names: Vec<&str> = offline.iter().map(|member| member.member.name.as_str()).collect();
    offline_names.sort_unstable();
    Err(format!(
        "the remaining masters would have no majority, which would block all writes: no answer from {}; \
         start or remove the unreachable masters first",
        offline_names.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(raft_id: u64, voter: bool) -> MemberStatus {
        let member = Member { name: format!("m{raft_id}"), ..Member::default() };
        MemberStatus { raft_id, member, voter, matched_index: None }
    }

    #[test]
    fn member_is_found_by_its_name() {
        let members = [member(2, true), member(1, true)];
        assert_eq!(find_by_name(&members, "m2"), Ok(2));
        let none = find_by_name(&members, "m9").expect_err("unknown name");
        assert_eq!(none, "there is no master \"m9\": the masters are m1, m2");
    }

    #[test]
    fn repeated_join_is_accepted_and_duplicate_name_is_refused() {
        let members = [member(1, true), member(2, false)];
        let named = |name: &str| Member { name: name.to_owned(), ..Member::default() };
        assert_eq!(is_new_member(&members, 3, &named("m3")), Ok(true));
        assert_eq!(is_new_member(&members, 2, &named("m2")), Ok(false), "retry after a lost response");
        let moved = Member { peer_address: "10.0.0.2:6444".to_owned(), ..named("m2") };
        for (why, id, duplicate) in [
            ("already a voter", 1, named("m1")),
            ("another id", 3, named("m2")),
            ("another name", 2, named("m3")),
            ("another address", 2, moved),
        ] {
            let refused = is_new_member(&members, id, &duplicate).expect_err(why);
            assert!(refused.contains("is already a member: remove it first"), "{why}: {refused}");
        }
    }

    #[test]
    fn removal_requires_a_reachable_majority() {
        let three = [member(1, true), member(2, true), member(3, true)];
        let all = BTreeSet::from([1, 2, 3]);
        let without_2 = BTreeSet::from([1, 3]);
        assert_eq!(check_removal(&three, &without_2, 2), Ok(()), "the unreachable member can be removed");
        assert_eq!(check_removal(&three, &all, 2), Ok(()));
        assert_eq!(
            check_removal(&three, &without_2, 3).expect_err("one of two would be left"),
            "the remaining masters would have no majority, which would block all writes: no answer \
             from m2; start or remove the unreachable masters first"
        );
        // Learners do not count.
        let with_learner = [member(1, true), member(2, false)];
        assert_eq!(check_removal(&with_learner, &BTreeSet::from([1]), 2), Ok(()));
        assert_eq!(
            check_removal(&[member(1, true)], &BTreeSet::from([1]), 1),
            Err("the cluster's only master cannot be removed: add another one first".to_owned())
        );
    }
}
