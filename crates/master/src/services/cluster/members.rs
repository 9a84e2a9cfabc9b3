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
pub(crate) async fn reachable_members(members: &[MemberStatus], me: &str) -> BTreeSet<u64> {
    let answers = members.iter().map(|member| async move {
        let connect = TcpStream::connect(&member.member.peer_address);
        let answers = member.member.name == me
            || matches!(tokio::time::timeout(CONNECT_TIMEOUT, connect).await, Ok(Ok(_)));
        answers.then_some(member.raft_id)
    });
    join_all(answers).await.into_iter().flatten().collect()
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
    let twin = members.iter().find(|known| known.member.name == joining.name || known.raft_id == id);
    let Some(MemberStatus { raft_id, member, voter, .. }) = twin else { return Ok(true) };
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
    answering: &BTreeSet<u64>,
    id: u64,
) -> Result<(), String> {
    let staying = members.iter().filter(|member| member.voter && member.raft_id != id);
    let (there, away): (Vec<&MemberStatus>, Vec<&MemberStatus>) =
        staying.partition(|member| answering.contains(&member.raft_id));
    // Raft itself refuses to remove the last voter.
    if away.is_empty() || there.len() > away.len() {
        return Ok(());
    }
    let mut silent: Vec<&str> = away.iter().map(|member| member.member.name.as_str()).collect();
    silent.sort_unstable();
    Err(format!(
        "the remaining masters would have no majority, which would block all writes: no answer from {}; \
         start or remove the unreachable masters first",
        silent.join(", ")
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
    fn a_member_is_found_by_its_name() {
        let members = [member(2, true), member(1, true)];
        assert_eq!(find_by_name(&members, "m2"), Ok(2));
        let none = find_by_name(&members, "m9").expect_err("nobody's name");
        assert_eq!(none, "there is no master \"m9\": the masters are m1, m2");
    }

    #[test]
    fn repeated_join_is_accepted_and_duplicate_name_is_refused() {
        let members = [member(1, true), member(2, false)];
        let named = |name: &str| Member { name: name.to_owned(), ..Member::default() };
        assert_eq!(is_new_member(&members, 3, &named("m3")), Ok(true));
        assert_eq!(is_new_member(&members, 2, &named("m2")), Ok(false), "it heard no answer");
        let moved = Member { peer_address: "10.0.0.2:6444".to_owned(), ..named("m2") };
        for (why, id, twin) in [
            ("it votes", 1, named("m1")),
            ("another id", 3, named("m2")),
            ("another name", 2, named("m3")),
            ("another address", 2, moved),
        ] {
            let refused = is_new_member(&members, id, &twin).expect_err(why);
            assert!(refused.contains("is already a member: remove it first"), "{why}: {refused}");
        }
    }

    #[test]
    fn removal_requires_a_reachable_majority() {
        let three = [member(1, true), member(2, true), member(3, true)];
        let all = BTreeSet::from([1, 2, 3]);
        let without_2 = BTreeSet::from([1, 3]);
        assert_eq!(check_removal(&three, &without_2, 2), Ok(()), "the one that is lost");
        assert_eq!(check_removal(&three, &all, 2), Ok(()));
        assert_eq!(
            check_removal(&three, &without_2, 3).expect_err("one of two would be left"),
            "the remaining masters would have no majority, which would block all writes: no answer \
             from m2; start or remove the unreachable masters first"
        );
        // Who has no vote does not count.
        let learning = [member(1, true), member(2, false)];
        assert_eq!(check_removal(&learning, &BTreeSet::from([1]), 2), Ok(()));
        assert_eq!(check_removal(&[member(1, true)], &BTreeSet::from([1]), 1), Ok(()), "left to Raft");
    }
}
