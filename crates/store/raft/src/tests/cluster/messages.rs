//! Invalid messages are refused and change nothing.

use bytes::Bytes;
use tonic::Code;
use tonic::transport::Channel;

use super::*;
use crate::proto::v1;
use crate::proto::v1::peer_client::PeerClient;
use crate::proto::v1::raft_client::RaftClient;
use crate::proto::v1::snapshot_chunk::Part;

async fn channel(to: &TestMember) -> Channel {
    let endpoint = tonic::transport::Endpoint::from_shared(format!("http://{}", to.member.peer_address));
    endpoint.expect("an address").connect().await.expect("connects")
}

fn envelope(to: &TestMember, dir: &TempDir) -> Option<v1::Envelope> {
    Some(v1::Envelope { cluster_id: cluster_id(dir.path()), from: 9, to: to.id })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_with_missing_fields_are_refused() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = TestMember::start(dir.path(), 1, bind(), false).await.expect("starts");
    let valid_envelope = envelope(&single, &dir);
    let mut raft = RaftClient::new(channel(&single).await);
    let mut peer = PeerClient::new(channel(&single).await);
    let statuses = [
        raft.vote(v1::VoteRequest::default()).await.expect_err("refused"),
        raft.vote(v1::VoteRequest { envelope: valid_envelope.clone(), ..Default::default() })
            .await
            .expect_err("refused"),
        raft.transfer_leader(v1::TransferLeaderRequest {
            envelope: valid_envelope.clone(),
            ..Default::default()
        })
        .await
        .expect_err("refused"),
        peer.propose(v1::ProposeRequest::default()).await.expect_err("refused"),
        peer.read_index(v1::ReadIndexRequest::default()).await.expect_err("refused"),
        peer.change_membership(v1::ChangeMembershipRequest { envelope: valid_envelope, change: None })
            .await
            .expect_err("refused"),
    ];
    let errors = statuses.map(|status| format!("{:?}: {}", status.code(), status.message()));
    expect_test::expect![[r#"
        InvalidArgument: envelope: missing
        InvalidArgument: invalid Raft message: missing vote
        InvalidArgument: invalid Raft message: missing vote
        InvalidArgument: envelope: missing
        InvalidArgument: envelope: missing
        InvalidArgument: change: missing"#]]
    .assert_eq(&errors.join("\n"));
    assert_eq!(single.node.leadership().borrow().term, 0);
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn append_stream_ends_with_the_reason() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = TestMember::start(dir.path(), 1, bind(), false).await.expect("starts");
    let mut raft = RaftClient::new(channel(&single).await);
    let other =
        envelope(&single, &dir).map(|envelope| v1::Envelope { cluster_id: "other".into(), ..envelope });
    let vote = Some(v1::Vote { term: 99, node_id: 9, committed: true });
    let blank = |index| {
        crate::types::entry_to_wire(&crate::types::Entry {
            log_id: crate::types::log_id(99, index),
            payload: openraft::EntryPayload::Blank,
        })
    };
    for (envelope, vote, entries, code) in [
        (other, vote, vec![], Code::FailedPrecondition),
        (envelope(&single, &dir), None, vec![], Code::InvalidArgument),
        (envelope(&single, &dir), vote, vec![blank(0), blank(2)], Code::InvalidArgument),
    ] {
        let request = v1::AppendEntriesRequest { envelope, vote, entries, ..Default::default() };
        let mut answers =
            raft.append_entries(futures::stream::iter([request])).await.expect("opens").into_inner();
        let ended = answers.message().await.expect_err("refused");
        assert_eq!(ended.code(), code, "{ended}");
    }
    assert_eq!(single.node.leadership().borrow().term, 0, "a refused message changes nothing");
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_snapshot_is_refused() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = TestMember::start(dir.path(), 1, bind(), false).await.expect("starts");
    let header = |vote| v1::SnapshotHeader {
        envelope: envelope(&single, &dir),
        vote,
        last_log_id: Some(v1::LogId { term: 99, index: 5, node_id: 0 }),
        ..Default::default()
    };
    let intact: Vec<Bytes> = xebec_state::State::default().into_snapshot(1 << 20).collect();
    let head = || Part::Header(header(Some(v1::Vote { term: 99, node_id: 9, committed: true })));
    let data = |bytes: &Bytes| Part::Data(bytes.clone());
    let streams = [
        vec![],
        vec![data(&intact[0])],
        vec![head()],
        vec![head(), head()],
        vec![head(), data(&intact[0].slice(..intact[0].len() - 1))],
        vec![head(), Part::Data(Bytes::from_static(&[0xff; 100]))],
        vec![Part::Header(header(None)), data(&intact[0])],
    ];
    let mut errors = Vec::new();
    for parts in streams {
        let chunks: Vec<_> = parts.into_iter().map(|part| v1::SnapshotChunk { part: Some(part) }).collect();
        let mut raft = RaftClient::new(channel(&single).await);
        let refused = raft.install_snapshot(futures::stream::iter(chunks)).await.expect_err("refused");
        errors.push(format!("{:?}: {}", refused.code(), refused.message()));
    }
    expect_test::expect![[r#"
        InvalidArgument: snapshot must start with a header
        InvalidArgument: snapshot must start with a header
        DataLoss: invalid snapshot: missing head record
        InvalidArgument: snapshot has more than one header
        DataLoss: invalid snapshot: missing end record
        DataLoss: invalid snapshot: a record is too large
        InvalidArgument: invalid Raft message: missing vote"#]]
    .assert_eq(&errors.join("\n"));
    assert_eq!(single.node.state().revision(), 0);
    single.stop().await;
}

/// The request has a flag, without the name of the leader that hands over.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_transfer_from_the_present_leader_ends_its_lease() {
    let dir = tempfile::tempdir().expect("temporary folder");
    // The lease of a single voter never ends by itself.
    let single = start_single(dir.path(), 1).await;
    let term = single.node.leadership().borrow().term;
    let mut raft = RaftClient::new(channel(&single).await);
    let mut is_granted = async |asked_term, leadership_transfer| {
        let request = v1::VoteRequest {
            envelope: envelope(&single, &dir),
            vote: Some(v1::Vote { term: asked_term, node_id: 9, committed: false }),
            last_log_id: Some(v1::LogId { term, index: 100, node_id: 0 }),
            pre_vote: false,
            leadership_transfer,
        };
        raft.vote(request).await.expect("answered").into_inner().granted
    };
    assert!(!is_granted(term + 1, false).await, "an ordinary election");
    assert!(!is_granted(term + 2, true).await, "a transfer from another leader");
    assert!(is_granted(term + 1, true).await);
    single.stop().await;
}
