//! A node brings back the revocations that a restored cluster lacks.

use futures::{StreamExt as _, stream};
use xebec_apiserver::authentication::certificate_revocation::Revocation;
use xebec_apiserver::store::put_json;
use xebec_rpc::v1::nodes_client::NodesClient;

use super::own_threads::agent_endpoint;
use super::*;

/// Opens a session with a copy of the revocations, and returns the copy that the master sends.
async fn exchange(master: &MasterContext, copy: &[u8]) -> Vec<u8> {
    let hello =
        v1::Hello { node_name: "n1".into(), revocations: copy.to_vec().into(), ..v1::Hello::default() };
    let first = v1::SessionUp { message: Some(v1::session_up::Message::Hello(hello)) };
    let mut agent = NodesClient::new(agent_endpoint(master).connect().await.expect("connects"));
    let session = agent.session(stream::iter([first]).chain(stream::pending())).await.expect("opens");
    match session.into_inner().message().await.expect("an answer").and_then(|answer| answer.message) {
        Some(v1::session_down::Message::Masters(masters)) => masters.revocations.into(),
        other => panic!("the first message is {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_returns_lost_revocations_and_can_make_up_none() {
    xebec_transport::tls::install_provider();
    let dir = tempfile::tempdir().expect("temporary folder");
    let free = std::net::TcpListener::bind("127.0.28.2:0").and_then(|socket| socket.local_addr());
    let config = MasterConfig { client_address: free.expect("a free port").to_string(), ..config(&dir) };
    let threads = Handle::current();
    let (shared, tasks) =
        Box::pin(start(config, CancellationToken::new(), &threads, &threads)).await.expect("starts");
    let write = async |operation: Operation| {
        let transaction = Transaction { operations: vec![operation], ..Transaction::default() };
        shared.node.propose(&transaction).await.expect("committed");
    };
    let revoked = || Vec::from_iter(Revocation::list(&shared.node.state()));
    let revocation =
        Revocation { user: "jane".into(), key: None, revoked_at: shared.now(), revoked_by: "ann".into() };
    write(put_json(revocation.store_key(), &revocation)).await;
    let copy = exchange(&shared, &[]).await;

    write(Operation::Delete(revocation.store_key())).await;
    let forged = [&[0; 32], &copy[32..]].concat();
    assert_eq!((exchange(&shared, &forged).await, revoked()), (Vec::new(), Vec::new()));
    assert_eq!((exchange(&shared, &copy).await, revoked()), (copy, vec![revocation]));
    TestMaster { shared, tasks, dir }.stop().await;
}
