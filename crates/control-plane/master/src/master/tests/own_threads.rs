//! Raft and the sessions of nodes go on while requests occupy all of their threads.

use std::sync::mpsc;

use futures::{StreamExt as _, stream};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};
use xebec_rpc::v1::nodes_client::NodesClient;
use xebec_rpc::v1::session_up::Message;

use super::*;
use crate::own_threads::run_on;

#[tokio::test]
async fn busy_requests_delay_neither_writes_nor_heartbeats() {
    xebec_transport::tls::install_provider();
    let dir = tempfile::tempdir().expect("temporary folder");
    let free = std::net::TcpListener::bind("127.0.28.1:0").and_then(|socket| socket.local_addr());
    let config = MasterConfig { client_address: free.expect("a free port").to_string(), ..config(&dir) };
    let threads = ["requests", "raft", "nodes"].map(|name| OwnThreads::start(name, 1).expect("starts"));
    let [requests, raft, nodes] = threads.each_ref().map(|threads| threads.handle.clone());
    let starting = async move { Box::pin(start(config, CancellationToken::new(), &raft, &nodes)).await };
    let (shared, tasks) = run_on(&requests, starting).await.expect("master starts");

    let (beat, is_beat_due) = oneshot::channel();
    let hello = Message::Hello(v1::Hello { node_name: "n1".into(), ..v1::Hello::default() });
    let heartbeat = stream::once(is_beat_due).map(|_| Message::Heartbeat(v1::Heartbeat {}));
    let messages = stream::iter([hello]).chain(heartbeat).chain(stream::pending());
    let mut agent = NodesClient::new(agent_endpoint(&shared).connect().await.expect("connects"));
    let session =
        agent.session(messages.map(|message| v1::SessionUp { message: Some(message) })).await.expect("opens");

    let (started, has_started) = oneshot::channel();
    let (release, is_released) = mpsc::channel::<()>();
    requests.spawn(async move { (started.send(Instant::now()), is_released.recv()) });
    let busy_since = has_started.await.expect("the only thread is taken");
    let operations = vec![Operation::Put(Key::new("xebec/test", "", "a"), "{}".into())];
    shared.node.propose(&Transaction { operations, ..Transaction::default() }).await.expect("committed");
    beat.send(()).expect("the session is open");
    let heard = async {
        while busy_since.elapsed() < shared.sessions.heartbeat_ages()["n1"] {
            tokio::task::yield_now().await;
        }
    };
    timeout(Duration::from_secs(30), heard).await.expect("the heartbeat arrives");
    drop((release, session, agent));
    TestMaster { shared, tasks, dir }.stop().await;
}

pub(super) fn agent_endpoint(master: &MasterContext) -> Endpoint {
    let purpose =
        CertificatePurpose::Client { name: "system:node:n1".into(), groups: vec!["system:nodes".into()] };
    let keys = master.keys();
    let (key, certificate) = keys.authority().issue(&purpose, master.now()).expect("issued");
    let tls = ClientTlsConfig::new()
        .ca_certificate(Certificate::from_pem(keys.client_bundle()))
        .identity(Identity::from_pem(certificate, key));
    Endpoint::from_shared(format!("https://{}", master.config.client_address))
        .and_then(|it| it.tls_config(tls))
        .expect("valid")
}
