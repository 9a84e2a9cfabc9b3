//! Addresses and routes.

use expect_test::expect;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use xebec_runtime::{NodeNetwork, Runtime};

use crate::test_node::{TestNode, eventually, ip};

pub(super) async fn containers_share_an_address() {
    let node = TestNode::new().await;
    let one = node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let two = node.runtime.run_sandbox(node.sandbox("u2")).await.expect("runs");
    let serve = "mkdir /w; echo hello > /w/index.html; exec httpd -f -p 80 -h /w";
    let serve = serve.replace("mkdir", "busybox mkdir");
    node.runtime.start_container("u1", node.container("web-0", &serve)).await.expect("starts");
    node.runtime.start_container("u1", node.container("side-0", "exec sleep 1000")).await.expect("starts");
    node.runtime.start_container("u2", node.container("far-0", "exec sleep 1000")).await.expect("starts");
    let wget = |host: &str| format!("wget -q -O - http://{host}/");
    let fetch = async |uid, id, host: &str| {
        eventually(async || Some(node.exec(uid, id, &wget(host)).await).filter(|(code, _)| *code == 0))
            .await
            .1
    };
    let ip = one.ips[0].to_string();
    assert_eq!(fetch("u1", "side-0", "127.0.0.1").await, "hello\n");
    assert_eq!(fetch("u1", "side-0", "host-u1").await, "hello\n");
    // The host routes between its pods.
    assert_eq!(fetch("u2", "far-0", &ip).await, "hello\n");
    assert_ne!(one.ips, two.ips);
    // The host reaches the pod, too.
    let stream = tokio::net::TcpStream::connect((one.ips[0], 80)).await;
    assert!(stream.is_ok(), "{stream:?}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    node.runtime.remove_sandbox("u2").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn sandbox_waits_for_the_pod_range() {
    let node = TestNode::new().await;
    node.runtime.set_network(NodeNetwork::default()).await.expect("removes the range");
    let mut events = node.runtime.events();
    let error = node.runtime.run_sandbox(node.sandbox("u1")).await.expect_err("there is no range");
    assert_eq!(error.to_string(), "pod network: this node has no pod range yet");
    assert!(events.try_recv().is_err(), "an event would cause a retry at once");

    let network = NodeNetwork { pod_cidrs: vec!["10.77.1.0/24".into()], ..NodeNetwork::default() };
    let started =
        tokio::try_join!(node.runtime.run_sandbox(node.sandbox("u1")), node.runtime.set_network(network));
    assert_eq!(started.expect("runs").0.ips.len(), 1);
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn routes() {
    let node = TestNode::new().await;
    ip("link add up0 type veth peer name up1");
    ip("address add 10.88.1.1/24 dev up0");
    ip("link set up0 up");
    ip("link set up1 up");
    let set = async |peers: &[(&str, &str)]| {
        let peers = peers.iter().map(|(range, via)| ((*range).to_owned(), via.parse().expect("an address")));
        let network = NodeNetwork {
            pod_cidrs: vec!["10.77.1.0/24".into()],
            peers: peers.collect(),
            ..NodeNetwork::default()
        };
        let result = node.runtime.set_network(network).await;
        let table = ip("route show proto 118").lines().map(|line| format!("{}\n", line.trim_end())).collect();
        (result.map_err(|error| error.to_string()), table)
    };
    let mut outcomes: Vec<(Result<(), String>, String)> = Vec::new();
    outcomes.push(set(&[("10.77.2.0/24", "10.88.1.2"), ("10.77.3.0/24", "10.88.1.3")]).await);
    outcomes.push(set(&[("10.77.2.0/24", "10.88.1.4"), ("10.77.1.0/24", "10.88.1.2")]).await);
    outcomes.push(set(&[("10.77.2.0/24", "192.0.2.1"), ("10.77.4.0/24", "10.88.1.4")]).await);
    outcomes.push(set(&[("nonsense", "10.88.1.4"), ("10.77.5.0/24", "10.88.1.2")]).await);
    outcomes.push(set(&[]).await);
    ip("link del up0");
    expect![[r#"
        [
            (
                Ok(
                    (),
                ),
                "unreachable 10.77.1.0/24\n10.77.2.0/24 via 10.88.1.2 dev up0\n10.77.3.0/24 via 10.88.1.3 dev up0\n",
            ),
            (
                Ok(
                    (),
                ),
                "unreachable 10.77.1.0/24\n10.77.2.0/24 via 10.88.1.4 dev up0\n",
            ),
            (
                Err(
                    "pod network: adding the route to 10.77.2.0/24 (Via(192.0.2.1)): Received a netlink error message Network is unreachable (os error 101): Nexthop has invalid gateway",
                ),
                "unreachable 10.77.1.0/24\n10.77.2.0/24 via 10.88.1.4 dev up0\n10.77.4.0/24 via 10.88.1.4 dev up0\n",
            ),
            (
                Ok(
                    (),
                ),
                "unreachable 10.77.1.0/24\n10.77.5.0/24 via 10.88.1.2 dev up0\n",
            ),
            (
                Ok(
                    (),
                ),
                "unreachable 10.77.1.0/24\n",
            ),
        ]
    "#]].assert_debug_eq(&outcomes);
}

pub(super) async fn connect() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let server = node.container("a-0", "exec httpd -f -p 127.0.0.1:8080 -h /etc");
    node.runtime.start_container("u1", server).await.expect("starts");
    let mut stream = eventually(async || node.runtime.connect("u1", None, 8080).await.ok()).await;
    stream.write_all(b"GET /passwd HTTP/1.0\r\n\r\n").await.expect("writes");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("reads");
    assert!(response.ends_with("web:x:33:34::/var/www:/bin/sh\n"), "{response}");
    let error = node.runtime.connect("u1", None, 8081).await.expect_err("nobody listens");
    assert_eq!(error.to_string(), "connecting to port 8081 in the pod: Connection refused (os error 111)");
    let ip = node.runtime.list().await.expect("lists")[0].ips[0];
    node.runtime.connect("u1", Some(ip), 8080).await.expect_err("the server listens only on loopback");
    let server = node.container("b-0", &format!("exec httpd -f -p {ip}:8081 -h /etc"));
    node.runtime.start_container("u1", server).await.expect("starts");
    eventually(async || node.runtime.connect("u1", Some(ip), 8081).await.ok()).await;
    let error = node.runtime.connect("u2", None, 8080).await.expect_err("no pod");
    assert_eq!(error.to_string(), "no sandbox for pod u2");
    node.runtime.remove_sandbox("u1").await.expect("removes");
}
