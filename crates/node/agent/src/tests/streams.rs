//! Streams to containers through the service that masters call.

use std::time::Duration;

use futures::StreamExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::transport::{Channel, Endpoint, Server};
use xebec_json::json;
use xebec_node_rpc::v1::node_client::NodeClient;
use xebec_node_rpc::v1::node_server::NodeServer;
use xebec_rpc::v1::exec_response::Message as Output;
use xebec_rpc::v1::{self, attach_request, exec_request, port_forward_request, port_forward_response};
use xebec_runtime::fake::Behavior;
use xebec_tests::closed_port::ClosedPort;

use super::test_cluster::{TestCluster, single_container};

async fn node(cluster: &TestCluster) -> NodeClient<Channel> {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let service = NodeServer::new(cluster.node_service());
    tokio::spawn(
        Server::builder().add_service(service).serve_with_incoming(TcpListenerStream::new(listener)),
    );
    NodeClient::new(Endpoint::from_shared(address).expect("an address").connect_lazy())
}

fn exec(pod: &str, uid: &str, container: &str, words: &[&str]) -> v1::ExecRequest {
    let command = words.iter().map(|word| (*word).to_owned()).collect();
    let namespace = "default".into();
    let pod = pod.into();
    let container = container.into();
    let pod_uid = uid.into();
    let start =
        exec_request::Start { namespace, pod, pod_uid, container, command, ..exec_request::Start::default() };
    v1::ExecRequest { message: Some(exec_request::Message::Start(start)) }
}

async fn outputs(mut node: NodeClient<Channel>, request: v1::ExecRequest) -> Result<Vec<Output>, String> {
    let responses = node.exec(futures::stream::iter([request])).await;
    let responses = responses.map_err(|status| status.message().to_owned())?.into_inner();
    Ok(responses.map(|response| response.expect("no error").message.expect("a message")).collect().await)
}

#[tokio::test(start_paused = true)]
async fn exec_runs_in_the_requested_container() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("web", Behavior::Run);
    cluster.runtime.on_exec("ls /", 2, "bin\n");
    let uid = cluster.bind("a", single_container("web", "Always"));
    let node = node(&cluster).await;
    let early = outputs(node.clone(), exec("b", &uid, "", &["ls", "/"])).await;
    assert_eq!(early, Err("pod \"b\" has not started on this node yet".into()));
    cluster.until_running("a").await;
    let found = outputs(node.clone(), exec("a", &uid, "", &["ls", "/"])).await;
    assert_eq!(found, Ok(vec![Output::Stdout("bin\n".into()), Output::ExitCode(2)]));
    let other = outputs(node.clone(), exec("a", &uid, "x", &["ls", "/"])).await;
    assert_eq!(other, Err("container \"x\" has not started: the pod has [\"web\"]".into()));
    cluster.stop().await;
}

/// A replaced pod stays for its grace period, while a new pod of the same name starts.
#[tokio::test(start_paused = true)]
async fn pods_of_the_same_name_are_distinguished() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("web", Behavior::Run);
    cluster.runtime.on_exec("ls /", 0, "bin\n");
    let uid = cluster.bind("a", single_container("web", "Always"));
    cluster.until_running("a").await;
    let node = node(&cluster).await;
    let exec_in = |uid: &str| exec("a", uid, "", &["ls", "/"]);
    assert!(outputs(node.clone(), exec_in(&uid)).await.is_ok());
    let not_started = "pod \"a\" has not started on this node yet".to_owned();
    assert_eq!(outputs(node.clone(), exec_in("another")).await, Err(not_started.clone()));
    assert_eq!(outputs(node.clone(), exec_in("")).await, Err(not_started.clone()));
    let namespace = "default".to_owned();
    let pod = "a".to_owned();
    let pod_uid = "another".to_owned();
    let request = v1::LogsRequest {
        namespace: namespace.clone(),
        pod: pod.clone(),
        pod_uid: pod_uid.clone(),
        ..v1::LogsRequest::default()
    };
    assert_eq!(node.clone().logs(request).await.expect_err("the UID does not match").message(), not_started);
    let start = port_forward_request::Start { namespace, pod, port: 80, pod_uid, ip: String::new() };
    let request = v1::PortForwardRequest { message: Some(port_forward_request::Message::Start(start)) };
    let refused = node
        .clone()
        .port_forward(futures::stream::iter([request]))
        .await
        .expect_err("the UID does not match");
    assert_eq!(refused.message(), not_started);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn attach_connects_to_the_container_process() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("web", Behavior::Run);
    let uid = cluster.bind("a", single_container("web", "Always"));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    let namespace = "default".into();
    let pod = "a".into();
    let pod_uid = uid.clone();
    let start =
        attach_request::Start { namespace, pod, pod_uid, stdin: true, ..attach_request::Start::default() };
    let messages = [
        attach_request::Message::Start(start),
        attach_request::Message::Stdin("hello".into()),
        attach_request::Message::StdinClosed(true),
    ];
    let requests = messages.map(|message| v1::AttachRequest { message: Some(message) });
    let responses = node(&cluster).await.attach(futures::stream::iter(requests)).await.expect("attached");
    let received: Vec<_> =
        responses.into_inner().map(|response| response.expect("no error").message).collect().await;
    assert_eq!(received, [Some(Output::Stdout("hello".into())), Some(Output::ExitCode(0))]);
    assert_eq!(cluster.runtime.take_calls(), [format!("attach {uid} web.0, stdin true")]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn followed_log_ends_with_its_run() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("web", Behavior::Exit { code: 0, after: Duration::from_secs(60) });
    let uid = cluster.bind("a", single_container("web", "Never"));
    cluster.until_running("a").await;
    let folder = cluster.config.data_dir.join("logs").join(&uid).join("web");
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("0.log"), "2026-01-01T00:00:01.0Z stdout F one\n").expect("written");
    let namespace = "default".into();
    let pod = "a".into();
    let request =
        v1::LogsRequest { namespace, pod, pod_uid: uid, follow: true, ..v1::LogsRequest::default() };
    let mut chunks = node(&cluster).await.logs(request).await.expect("a log").into_inner();
    assert_eq!(chunks.message().await.expect("no error").expect("a piece").data, "one\n");
    assert_eq!(chunks.message().await.expect("no error"), None, "the container has ended");
    assert_eq!(cluster.container("a")["state"]["terminated"]["exitCode"], json!(0));
    cluster.stop().await;
}

#[tokio::test]
async fn forwarded_connection_closes_each_direction_separately() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("web", Behavior::Run);
    let uid = cluster.bind("a", single_container("web", "Always"));
    cluster.until_running("a").await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = u32::from(listener.local_addr().expect("bound").port());
    let (sender, requests) = mpsc::channel(4);
    let send = async |message| {
        let request = v1::PortForwardRequest { message: Some(message) };
        sender.send(request).await.expect("sent");
    };
    let start = |port| port_forward_request::Start {
        namespace: "default".into(),
        pod: "a".into(),
        pod_uid: uid.clone(),
        port,
        ..port_forward_request::Start::default()
    };
    send(port_forward_request::Message::Start(start(port))).await;
    let mut node = node(&cluster).await;
    let (responses, accepted) =
        tokio::join!(node.port_forward(ReceiverStream::new(requests)), listener.accept());
    let mut responses = responses.expect("forwarded").into_inner();
    let (mut pod, _) = accepted.expect("connected");
    let mut next =
        async || responses.message().await.expect("no error").and_then(|response| response.message);
    assert_eq!(next().await, Some(port_forward_response::Message::Connected(true)));
    pod.write_all(b"welcome").await.expect("written");
    pod.shutdown().await.expect("half closed");
    assert_eq!(next().await, Some(port_forward_response::Message::Data("welcome".into())));
    assert_eq!(next().await, Some(port_forward_response::Message::Closed(true)));
    send(port_forward_request::Message::Data("late".into())).await;
    send(port_forward_request::Message::Closed(true)).await;
    let mut received = String::new();
    pod.read_to_string(&mut received).await.expect("read");
    assert_eq!((received.as_str(), next().await), ("late", None));

    let closed = ClosedPort::bind();
    let port = u32::from(closed.address().port());
    let refused = v1::PortForwardRequest { message: Some(port_forward_request::Message::Start(start(port))) };
    let refused = node.port_forward(futures::stream::iter([refused])).await.expect_err("the port is closed");
    assert!(refused.message().contains("Connection refused"), "{refused}");
    cluster.stop().await;
}
