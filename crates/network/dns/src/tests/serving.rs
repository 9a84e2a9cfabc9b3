//! Tests of the whole server on real sockets, from API objects to responses.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use xebec_client::fake::{FakeMaster, client_for};

use super::*;
use crate::config::DnsConfig;
use crate::server::serve;

const TIMEOUT: Duration = Duration::from_secs(20);

/// Addresses that only this process and test use.
fn config(test: u8) -> DnsConfig {
    let [.., high, low] = std::process::id().to_be_bytes();
    let address = Ipv4Addr::new(127, 53 + test, high, low);
    let config = DnsConfig::from_environment(|key| match key {
        "XEBEC_SERVERS" => Some("unused:1".to_owned()),
        "XEBEC_DNS_LISTEN" => Some(format!("{address}:5300")),
        "XEBEC_DNS_HEALTH" => Some(format!("{address}:5380")),
        "XEBEC_DNS_RESOLV_CONF" => Some("/nowhere".to_owned()),
        _ => None,
    });
    DnsConfig { drain: Duration::ZERO, ..config.expect("a valid configuration") }
}

fn service(name: &str, address: &str) -> Object {
    object(&json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
        "spec": {"clusterIP": address, "ports": [{"port": 80}]}}))
}

fn query_udp(server: SocketAddr, question: &str) -> Option<String> {
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");
    socket.set_read_timeout(Some(Duration::from_millis(200))).expect("set");
    socket.send_to(&bytes(&query(question)), server).ok()?;
    let mut buffer = [0; 2048];
    let (length, from) = socket.recv_from(&mut buffer).ok()?;
    assert_eq!(from, server);
    Some(format_response(&buffer[..length]))
}

/// Sends several queries in one write on one connection.
fn query_tcp(server: SocketAddr, questions: &[&str]) -> std::io::Result<Vec<String>> {
    let mut stream = TcpStream::connect(server)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let mut sent = Vec::new();
    for question in questions {
        let message = bytes(&query(question));
        sent.extend(u16::try_from(message.len()).expect("the value fits").to_be_bytes());
        sent.extend(message);
    }
    stream.write_all(&sent)?;
    let mut answers = Vec::new();
    for _ in questions {
        let mut length = [0; 2];
        stream.read_exact(&mut length)?;
        let mut answer = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut answer)?;
        answers.push(format_response(&answer));
    }
    Ok(answers)
}

fn is_healthy(config: &DnsConfig, path: &str) -> bool {
    let Ok(mut stream) = TcpStream::connect(config.health) else { return false };
    let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("answered");
    answer.starts_with("HTTP/1.1 200")
}

/// Polls on another thread until the condition holds.
async fn wait_until(what: &'static str, condition: impl Fn() -> bool + Send + 'static) {
    let poll = move || {
        let start = Instant::now();
        while !condition() {
            assert!(start.elapsed() < TIMEOUT, "timed out waiting for {what}");
            std::thread::park_timeout(Duration::from_millis(10));
        }
    };
    tokio::task::spawn_blocking(poll).await.expect("in time");
}

#[tokio::test(flavor = "multi_thread")]
async fn it_follows_changes_and_survives_without_masters() {
    let mut master = FakeMaster::start().await;
    master.store.put(service("web", "10.43.0.5"));
    let config = config(0);
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(client_for(&[&master]), config.clone(), stop.clone()));
    let address = config.listen;
    let answers = move |name: &str, part: &'static str| {
        let question = format!("A {name}.default.svc.cluster.local.");
        move || query_udp(address, &question).is_some_and(|answer| answer.contains(part))
    };
    wait_until("the first answer", answers("web", "10.43.0.5")).await;
    let probe_config = config.clone();
    wait_until("readiness", move || {
        is_healthy(&probe_config, "/readyz") && is_healthy(&probe_config, "/healthz")
    })
    .await;
    master.store.put(service("late", "10.43.0.6"));
    wait_until("a new Service", answers("late", "10.43.0.6")).await;
    assert!(master.store.remove("services", "default", "web").is_some());
    wait_until("a Service that is gone", answers("web", "Non-Existent Domain")).await;
    master.stop().await;
    wait_until("an answer without a master", answers("late", "10.43.0.6")).await;
    let both = ["A late.default.svc.cluster.local.", "PTR 6.0.43.10.in-addr.arpa."];
    let answers = tokio::task::spawn_blocking(move || query_tcp(address, &both)).await.expect("no panic");
    let answers = answers.expect("answered").concat();
    assert!(
        answers.contains("10.43.0.6") && answers.contains("late.default.svc.cluster.local."),
        "{answers}"
    );
    stop.cancel();
    server.await.expect("no panic").expect("a clean shutdown");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_complete_list_it_is_alive_but_not_ready() {
    let mut master = FakeMaster::start().await;
    let client = client_for(&[&master]);
    master.stop().await;
    let config = config(1);
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(client, config.clone(), stop.clone()));
    let probe_config = config.clone();
    let address = config.listen;
    wait_until("liveness", move || is_healthy(&probe_config, "/healthz")).await;
    let ready = tokio::task::spawn_blocking(move || {
        (
            is_healthy(&config, "/readyz"),
            query_udp(address, "A web.default.svc.cluster.local."),
            query_tcp(address, &[]).is_ok(),
        )
    });
    assert_eq!(ready.await.expect("no panic"), (false, None, false));
    stop.cancel();
    server.await.expect("no panic").expect("a clean shutdown");
}

/// Slow, invalid and numerous TCP clients do not block other clients.
#[tokio::test(flavor = "multi_thread")]
async fn bad_tcp_clients_are_closed() {
    let master = FakeMaster::start().await;
    master.store.put(service("web", "10.43.0.5"));
    let config = config(2);
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(client_for(&[&master]), config.clone(), stop.clone()));
    let address = config.listen;
    let resolves = move || {
        query_tcp(address, &["A web.default.svc.cluster.local."])
            .is_ok_and(|all| all[0].contains("10.43.0.5"))
    };
    wait_until("the first answer", resolves).await;
    let clients = tokio::task::spawn_blocking(move || {
        let closed = |sent: &[u8]| {
            let mut stream = TcpStream::connect(address).expect("connected");
            stream.set_read_timeout(Some(TIMEOUT)).expect("set");
            stream.write_all(sent).expect("sent");
            // An end of file or a reset: both mean closed.
            matches!(stream.read(&mut [0; 16]), Ok(0) | Err(_))
        };
        assert!(closed(b"\xff\xffGET / HTTP/1.1"), "a query that is too long");
        assert!(closed(b"\0\0"), "an empty query");
        let idle: Vec<_> =
            (0..crate::tcp::MAX_CONNECTIONS / 2 + 50).map(|_| TcpStream::connect(address)).collect();
        assert!(idle.iter().all(Result::is_ok), "the excess connections are accepted, and then closed");
        idle
    });
    let idle = clients.await.expect("no panic");
    wait_until("an answer despite idle clients", resolves).await;
    drop(idle);
    stop.cancel();
    server.await.expect("no panic").expect("a clean shutdown");
}
