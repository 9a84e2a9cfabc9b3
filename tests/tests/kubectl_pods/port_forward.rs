//! `port-forward`: to a pod and to a Service, with several connections at once over one
//! WebSocket, and to ports that nobody listens at.

use std::net::TcpStream;
use std::process::Command;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::port_forward::PortForward;
use xebec_tests::xctl::Xctl;

/// Connections at once.
const CONCURRENT_CONNECTIONS: usize = 8;

pub(crate) fn concurrent_connections_are_served(demo: &Demo) {
    let kubectl = demo.kubectl();
    let expected = kubectl.run(&["exec", "box", "-c", "server", "--", "md5sum", "/www/some"]).expect("a sum");
    let expected = expected.split_whitespace().next().expect("a sum").to_owned();
    for target in [&["pod/box", ":web"], &["box", ":8080"], &["service/box", ":http"], &["svc/box", ":80"]] {
        assert_concurrent_downloads(&kubectl, target, &expected);
    }
}

pub(crate) fn pending_pod_is_refused(demo: &Demo) {
    let kubectl = demo.kubectl();
    let error = kubectl.expect_failure(&["port-forward", "pod/placeless", ":80"]);
    assert_eq!(error, "error: unable to forward port because pod is not running. Current status=Pending");
}

fn assert_concurrent_downloads(kubectl: &Kubectl, target: &[&str; 2], expected: &str) {
    let forward =
        PortForward::open(kubectl.command(&["port-forward", target[0], target[1]])).expect("forwards");
    let port = forward.port();
    // One that says nothing is in nobody's way.
    let silent = TcpStream::connect(("127.0.0.1", port)).expect("connects");
    let sums: Vec<_> =
        (0..CONCURRENT_CONNECTIONS).map(|_| thread::spawn(move || download_checksum(port))).collect();
    for sum in sums {
        assert_eq!(sum.join().expect("no panic").expect("an answer"), expected, "{target:?}");
    }
    drop(silent);
    assert_eq!(download_checksum(port).expect("an answer"), expected, "it goes on: {target:?}");
}

pub(crate) fn closed_port_ends_kubectl_with_an_error(demo: &Demo) {
    let kubectl = demo.kubectl();
    let uid = kubectl.run(&["get", "pod", "box", "-o", "jsonpath={.metadata.uid}"]).expect("a uid");
    let mut forward =
        PortForward::open(kubectl.command(&["port-forward", "pod/box", ":8080", ":9"])).expect("forwards");
    let closed_port = forward.next_port().expect("its other port");
    download_checksum(forward.port()).expect("an answer");
    download_checksum(closed_port).expect_err("nobody listens there");
    // kubectl takes it for the end of all: `pf.streamConn.Close()` in client-go's portforward.go.
    let (stderr, succeeded) = forward.wait_for_exit().expect("it ends");
    let expected = format!(
        "an error occurred forwarding {closed_port} -> 9: error forwarding port 9 to pod box, uid {uid}: connecting to \
         port 9 in the pod: Connection refused"
    );
    assert!(stderr.contains(&expected) && !succeeded, "{expected:?} in {stderr}");
    assert!(stderr.ends_with("error: lost connection to pod\n"), "{stderr}");
}

pub(crate) fn closed_port_does_not_end_xctl(demo: &Demo) {
    let xctl = Xctl::new(&demo.kubeconfig());
    let mut forward =
        PortForward::open(xctl.command(&["port-forward", "box", ":8080", ":9"])).expect("forwards");
    let closed_port = forward.next_port().expect("its other port");
    download_checksum(closed_port).expect_err("nobody listens there");
    download_checksum(forward.port()).expect("the other port goes on");
}

/// The md5sum of what the pod serves.
fn download_checksum(port: u16) -> Result<String> {
    let line = format!("set -o pipefail; curl -fsS --max-time 60 http://127.0.0.1:{port}/some | md5sum");
    let output = Command::new("bash").args(["-c", &line]).output().context("bash")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.split_whitespace().next().context("a sum")?.to_owned())
}
