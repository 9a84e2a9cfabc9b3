//! `port-forward` to pods and Services: concurrent connections over one WebSocket, and closed ports.

use std::net::TcpStream;
use std::process::Command;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::port_forward::PortForward;
use xebec_tests::xctl::Xctl;

/// The number of simultaneous downloads through one port-forward.
const CONCURRENT_CONNECTIONS: usize = 8;

pub(crate) fn concurrent_connections_are_served(demo: &Demo) {
    let kubectl = demo.kubectl();
    let expected = kubectl
        .run(&["exec", "box", "-c", "server", "--", "md5sum", "/www/some"])
        .expect("md5sum prints a checksum");
    let expected = expected.split_whitespace().next().expect("md5sum prints a checksum").to_owned();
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
    let forward = PortForward::open(kubectl.command(&["port-forward", target[0], target[1]]))
        .expect("port-forward starts");
    let port = forward.port();
    // An idle connection must not block the others.
    let silent = TcpStream::connect(("127.0.0.1", port)).expect("the connection opens");
    let sums: Vec<_> =
        (0..CONCURRENT_CONNECTIONS).map(|_| thread::spawn(move || download_checksum(port))).collect();
    for sum in sums {
        assert_eq!(
            sum.join().expect("the worker does not panic").expect("the request succeeds"),
            expected,
            "{target:?}"
        );
    }
    drop(silent);
    assert_eq!(
        download_checksum(port).expect("the request succeeds"),
        expected,
        "forwarding continues: {target:?}"
    );
}

pub(crate) fn closed_port_ends_kubectl_with_an_error(demo: &Demo) {
    let kubectl = demo.kubectl();
    let uid =
        kubectl.run(&["get", "pod", "box", "-o", "jsonpath={.metadata.uid}"]).expect("the object has a UID");
    let mut forward = PortForward::open(kubectl.command(&["port-forward", "pod/box", ":8080", ":9"]))
        .expect("port-forward starts");
    let closed_port = forward.next_port().expect("the second port is announced");
    download_checksum(forward.port()).expect("the request succeeds");
    download_checksum(closed_port).expect_err("the port is closed");
    // One failed port ends all forwarding: see `pf.streamConn.Close()` in client-go's portforward.go.
    let (stderr, succeeded) = forward.wait_for_exit().expect("the process exits");
    let expected = format!(
        "error forwarding port 9 to pod box, uid {uid}: connecting to port 9 in the pod: Connection refused"
    );
    assert!(stderr.contains(&expected) && !succeeded, "{expected:?} is not in {stderr}");
    assert!(stderr.ends_with("error: lost connection to pod\n"), "{stderr}");
}

pub(crate) fn closed_port_does_not_end_xctl(demo: &Demo) {
    let xctl = Xctl::new(&demo.kubeconfig());
    let mut forward = PortForward::open(xctl.command(&["port-forward", "box", ":8080", ":9"]))
        .expect("port-forward starts");
    let closed_port = forward.next_port().expect("the second port is announced");
    download_checksum(closed_port).expect_err("the port is closed");
    download_checksum(forward.port()).expect("the open port is still forwarded");
}

/// Downloads the pod's file through a local port and returns its MD5 sum.
fn download_checksum(port: u16) -> Result<String> {
    let line = format!("set -o pipefail; curl -fsS --max-time 60 http://127.0.0.1:{port}/some | md5sum");
    let output = Command::new("bash").args(["-c", &line]).output().context("cannot run bash")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?
        .split_whitespace()
        .next()
        .context("md5sum printed nothing")?
        .to_owned())
}
