//! Faults of the store during a write: a lost response, a lost proposal, a stale state, a change of
//! leader.

use std::assert_matches;

use xebec_apimachinery::error::Reason;
use xebec_json::json;
use xebec_state::{Key, Operation, Transaction, TransactionReply};

use super::{admin, config_map, object, pod, target};
use crate::fake::{FakeApiServer, ProposalFault};
use crate::store::codec;
use crate::{Binding, DeleteOptions, Patch, RequestContext};

#[tokio::test]
async fn writes_with_a_lost_response_are_not_repeated() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    store.inject(ProposalFault::AnswerLost);
    let before = store.latest().revision();
    let created =
        server.create(&admin(), &target("configmaps", ""), config_map("a", "1")).await.expect("exists");
    assert_eq!(store.latest().revision(), before + 1, "one write");
    assert_eq!(server.get(&admin(), &target("configmaps", "a")).await, Ok(created));

    store.inject(ProposalFault::AnswerLost);
    let patch = Patch::Json(json!([{"op": "replace", "path": "/data/key", "value": "2"}]));
    let patched = server.patch(&admin(), &target("configmaps", "a"), &patch).await.expect("exists");
    assert_eq!((patched.text(&["data", "key"]), store.latest().revision()), ("2", before + 2));

    store.inject(ProposalFault::AnswerLost);
    server.delete(&admin(), &target("configmaps", "a"), &DeleteOptions::default()).await.expect("it is gone");
    assert_eq!(store.latest().revision(), before + 3);
}

#[tokio::test]
async fn lost_proposals_are_repeated() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    store.inject(ProposalFault::ProposalLost);
    let created =
        server.create(&admin(), &target("configmaps", ""), config_map("a", "1")).await.expect("made again");
    assert_eq!(server.get(&admin(), &target("configmaps", "a")).await, Ok(created));
}

#[tokio::test]
async fn late_proposals_are_not_applied_twice() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let before = store.latest().revision();
    store.inject(ProposalFault::Delayed);
    let created =
        server.create(&admin(), &target("configmaps", ""), config_map("a", "1")).await.expect("exists");
    assert_eq!(store.latest().revision(), before + 1, "the delayed one won, the repeated one was refused");
    assert_eq!(
        server.get(&admin(), &target("configmaps", "a")).await,
        Ok(created),
        "the answer is the one that won"
    );
}

#[tokio::test]
async fn late_proposals_with_a_generated_name_create_one_object() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    store.inject(ProposalFault::Delayed);
    let mut map = config_map("", "1");
    map.remove(&["metadata", "name"]);
    map.set(&["metadata", "generateName"], "a-");
    let created = server.create(&admin(), &target("configmaps", ""), map).await.expect("exists");
    let latest = store.latest();
    let names: Vec<String> =
        latest.list("configmaps", Some("default")).map(|(_, name, _)| name.to_string()).collect();
    assert_eq!(names, [created.name()]);
}

#[tokio::test]
async fn identical_write_of_another_client_is_not_claimed() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let configmaps = target("configmaps", "");
    let a = target("configmaps", "a");
    store.inject(ProposalFault::LostToTwin);
    let taken = server.create(&admin(), &configmaps, config_map("a", "1")).await;
    assert_eq!(taken.expect_err("the other made it").reason, Reason::AlreadyExists);

    let mut next = server.get(&admin(), &a).await.expect("exists");
    next.set(&["data", "key"], "2");
    store.inject(ProposalFault::LostToTwin);
    let beaten = server.update(&admin(), &a, next).await;
    assert_eq!(beaten.expect_err("the other won").reason, Reason::Conflict);

    store.inject(ProposalFault::LostToTwin);
    let gone = server.delete(&admin(), &a, &DeleteOptions::default()).await;
    assert_eq!(gone.expect_err("the other deleted it").reason, Reason::NotFound);
}

#[tokio::test]
async fn writes_fail_without_a_leader() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    store.inject(ProposalFault::NoLeader);
    let error = server
        .create(&admin(), &target("configmaps", ""), config_map("a", "1"))
        .await
        .expect_err("no leader");
    assert_eq!(
        (error.reason, error.message.as_str()),
        (Reason::ServiceUnavailable, "no leader: injected fault; try again")
    );
}

#[tokio::test]
async fn pending_proposals_are_reported_as_unknown() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    // The first proposal is still in flight when the leader that would receive the second one is gone.
    store.inject(ProposalFault::Delayed);
    store.inject(ProposalFault::NoLeader);
    let created = server.create(&admin(), &target("configmaps", ""), config_map("a", "1")).await;
    assert_eq!(created.expect_err("the outcome is unknown").reason, Reason::Timeout);
    assert!(store.latest().get(&Key::new("configmaps", "default", "a")).is_some(), "it did happen");
}

#[tokio::test]
async fn fenced_writes_of_a_deposed_leader_fail() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let context = RequestContext::system("deployment-controller", 1);
    server.create(&context, &target("configmaps", ""), config_map("a", "1")).await.expect("it leads");
    store.set_term(2);
    let error =
        server.create(&context, &target("configmaps", ""), config_map("b", "1")).await.expect_err("deposed");
    assert_eq!(error.message, "this master is no longer the leader (current term: 2): nothing was changed");
    // An event of an earlier term is not mistaken for one of the current term.
    store.inject(ProposalFault::ProposalLost);
    let context = RequestContext::system("deployment-controller", 2);
    let error = server.create(&context, &target("configmaps", ""), config_map("b", "1")).await;
    assert!(error.is_ok(), "a lost fenced proposal is made again in the same term");
}

#[tokio::test]
async fn stale_masters_catch_up_before_refusing() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let elsewhere = |operations| {
        let reply = store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
        assert_matches!(reply, TransactionReply::Applied { .. });
    };
    let mut created = config_map("a", "1");
    for (path, value) in [("name", "a"), ("namespace", "default"), ("uid", "1")] {
        created.set(&["metadata", path], value);
    }
    created.set(&["apiVersion"], "v1");
    created.set(&["kind"], "ConfigMap");
    let key = Key::new("configmaps", "default", "a");
    elsewhere(vec![Operation::Put(key.clone(), codec::encode(&created))]);
    let got = server.get(&admin(), &target("configmaps", "a")).await.expect("reads are linearizable");
    created.set(&["data", "key"], "2");
    elsewhere(vec![Operation::Put(key.clone(), codec::encode(&created))]);
    let patch = Patch::Merge(json!({"data": {"other": "3"}}));
    let patched = server.patch(&admin(), &target("configmaps", "a"), &patch).await.expect("decided again");
    assert_eq!(patched.get(&["data"]), Some(&json!({"key": "2", "other": "3"})));
    let stale =
        server.update(&admin(), &target("configmaps", "a"), got).await.expect_err("changed twice since");
    assert_eq!(stale.reason, Reason::Conflict);
    elsewhere(vec![Operation::Delete(key)]);
    server.create(&admin(), &target("configmaps", ""), config_map("a", "4")).await.expect("the name is free");
}

#[tokio::test]
async fn unchanged_updates_are_decided_on_the_latest_state() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let configmaps = target("configmaps", "");
    let a = target("configmaps", "a");
    let old = server.create(&admin(), &configmaps, config_map("a", "3")).await.expect("create succeeds");
    let key = Key::new("configmaps", "default", "a");
    // Another master acknowledges a 5 that this one has not received.
    let change_elsewhere = || {
        let mut changed = old.clone();
        changed.set(&["data", "key"], "5");
        let operations = vec![Operation::Put(key.clone(), codec::encode(&changed))];
        store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    };
    let value = async || {
        let now = server.get(&admin(), &a).await.expect("exists");
        now.text(&["data", "key"]).to_owned()
    };
    let patch = Patch::Merge(json!({"data": {"key": "3"}}));

    change_elsewhere();
    let dry_run = RequestContext { dry_run: true, ..admin() };
    let mut whole = old.clone();
    whole.remove(&["metadata", "resourceVersion"]);
    whole.set(&["data", "more"], "1");
    let dry_run_result = server.update(&dry_run, &a, whole.clone()).await.expect("fits");
    assert_ne!(
        dry_run_result.resource_version(),
        old.resource_version(),
        "a dry run sees the newest state, too"
    );
    assert_eq!(value().await, "5");
    server.patch(&admin(), &a, &patch).await.expect("patched");

    change_elsewhere();
    server.patch(&admin(), &a, &patch).await.expect("patched");
    assert_eq!(value().await, "3");

    change_elsewhere();
    whole.remove(&["data", "more"]);
    server.update(&admin(), &a, whole).await.expect("put");
    assert_eq!(value().await, "3");
}

#[tokio::test]
async fn unbindable_pods_do_not_block_others() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    server
        .create(&admin(), &target("nodes", ""), object(json!({"metadata": {"name": "n1"}})))
        .await
        .expect("a node");
    let mut bindings = Vec::new();
    for name in ["a", "b", "c"] {
        let pod = server.create(&admin(), &target("pods", ""), pod(name)).await.expect("a pod");
        let namespace = "default".to_owned();
        let node = "n1".to_owned();
        bindings.push(Binding { namespace, name: name.into(), uid: pod.uid().into(), node });
    }
    // Another master deletes an object, and this one has not seen it yet.
    let gone = vec![Operation::Delete(Key::new("pods", "default", "b"))];
    store.propose_elsewhere(&Transaction { operations: gone, ..Transaction::default() });
    bindings.push(Binding { node: "nowhere".into(), ..bindings[0].clone() });
    let before = store.latest().revision();
    let outcomes = server.bind_many(&RequestContext::system("scheduler", 1), &bindings).await;
    let actual: Vec<_> = outcomes.iter().map(|o| o.as_ref().err().map(|e| e.message.as_str())).collect();
    assert_eq!(actual, [None, Some("pods \"b\" not found"), None, Some("nodes \"nowhere\" not found")]);
    assert_eq!(store.latest().revision(), before + 2);
    let bound = server.get(&admin(), &target("pods", "a")).await.expect("exists");
    assert_eq!(bound.text(&["spec", "nodeName"]), "n1");
    let condition =
        json!([{"type": "PodScheduled", "status": "True", "lastTransitionTime": "2026-11-24T10:00:00Z"}]);
    assert_eq!(bound.get(&["status", "conditions"]), Some(&condition));
}
