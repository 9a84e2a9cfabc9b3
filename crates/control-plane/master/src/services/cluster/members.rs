//! Queries over the cluster's members, as this master sees them: how each is, which has a name,
//! and which may be removed.

use std::collections::BTreeSet;

use xebec_raft::{Member, MemberAnswer, MemberProblem, MemberStatus};
use xebec_rpc::v1;

/// The ids of the members that count for a majority.
pub(crate) fn reliable_members(answers: &[(MemberStatus, MemberAnswer)]) -> BTreeSet<u64> {
    let reliable =
        answers.iter().filter(|(_, answer)| answer.problem().is_none_or(MemberProblem::leaves_vote));
    reliable.map(|(member, _)| member.raft_id).collect()
}

/// The status of each member, with what it has answered.
pub(crate) fn statuses(answers: &[(MemberStatus, MemberAnswer)]) -> Vec<v1::MasterStatus> {
    // Without any majority, being cut off is no fault of a single master.
    let has_majority =
        answers.iter().filter(|(_, answer)| answer.serves_clients()).count() > answers.len() / 2;
    let status = |(member, answer): &(MemberStatus, MemberAnswer)| {
        let problem = match answer.problem() {
            Some(problem) => problem.to_string(),
            None if has_majority && !answer.serves_clients() => "does not keep up with the leader".to_owned(),
            None => String::new(),
        };
        let status =
            v1::MasterStatus { reachable: *answer != MemberAnswer::Silent, problem, ..master_status(member) };
        let MemberAnswer::Report(report) = answer else { return status };
        v1::MasterStatus {
            version: report.version.clone(),
            applied_index: report.applied_index,
            folder_bytes: report.folder_bytes,
            ..status
        }
    };
    let mut statuses: Vec<_> = answers.iter().map(status).collect();
    let highest = statuses.iter().map(|status| status.applied_index).max().unwrap_or(0);
    for status in statuses.iter_mut().filter(|status| !status.version.is_empty()) {
        status.lag = highest - status.applied_index;
    }
    statuses
}

/// The status of a member that was not asked.
pub(crate) fn master_status(member: &MemberStatus) -> v1::MasterStatus {
    v1::MasterStatus {
        name: member.member.name.clone(),
        raft_id: member.raft_id,
        client_address: member.member.client_address.clone(),
        peer_address: member.member.peer_address.clone(),
        voter: member.voter,
        reachable: true,
        matched_index: member.matched_index.unwrap_or_default(),
        ..v1::MasterStatus::default()
    }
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
         {name}`), or choose another name; if its token is used up, run `xctl token create --master`"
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
