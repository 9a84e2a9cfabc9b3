//! The feature level rises only with the consent of every member.

use super::*;
use crate::FeatureLevel;

fn level(member: &TestMember) -> FeatureLevel {
    FeatureLevel::from_state(&member.node.state())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn level_rises_on_request_and_then_needs_no_quorum() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    assert_eq!(level(&members[0]), FeatureLevel::INITIAL);
    let raises =
        members.iter().map(|member| member.node.raise_feature_level(FeatureLevel::SUPPORTED, TIMEOUT));
    futures::future::try_join_all(raises).await.expect("all agree");
    assert!(members.iter().all(|member| level(member) == FeatureLevel::SUPPORTED));

    let last = members.remove(0);
    futures::future::join_all(members.into_iter().map(TestMember::stop)).await;
    for lower in [FeatureLevel::SUPPORTED, FeatureLevel::INITIAL] {
        last.node.raise_feature_level(lower, Duration::ZERO).await.expect("reached already");
    }
    assert_eq!(level(&last), FeatureLevel::SUPPORTED);
    last.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_or_older_member_holds_the_level() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let leader = start_single(dir.path(), 1).await;
    let refusal = async |id, peer_address| {
        let member = Member { name: format!("m{id}"), peer_address, ..Member::default() };
        leader.node.add_learner(id, member).await.expect("added");
        let raised = leader.node.raise_feature_level(FeatureLevel::SUPPORTED, Duration::ZERO).await;
        leader.node.remove(id).await.expect("removed");
        raised.expect_err("refused").to_string()
    };
    // Another master has taken the member's address, and must not answer for it.
    let other = TestMember::start(dir.path(), 3, bind(), false).await.expect("starts");
    assert_eq!(
        refusal(2, other.member.peer_address.clone()).await,
        "master m2 must agree to a new feature level, but does not answer: start or remove it"
    );

    let supported = FeatureLevel::SUPPORTED;
    let next = FeatureLevel(supported.0 + 1);
    assert_eq!(
        leader.node.raise_feature_level(next, TIMEOUT).await.expect_err("refused").to_string(),
        format!("master m1 supports feature level {supported}, but the cluster needs {next}: upgrade m1")
    );
    assert_eq!(level(&leader), FeatureLevel::INITIAL);
    leader.stop().await;
    other.stop().await;
}
