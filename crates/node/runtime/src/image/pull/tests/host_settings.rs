//! Proxies and name resolution. They apply to a whole process, so the test runs itself again in new
//! network and mount namespaces, where only its own servers exist.

use std::process::Command;

use tokio::net::UdpSocket;
use xebec_tests::child_process::run_command_line;
use xebec_tests::skips::root_or_skip;

use super::*;

const IN_NAMESPACES: &str = "XEBEC_TEST_IN_NAMESPACES";
const PROXY_ADDRESS: &str = "127.0.0.1:3128";

#[tokio::test]
async fn proxy_variables_and_dns_apply() {
    if std::env::var_os(IN_NAMESPACES).is_none() {
        return rerun_in_namespaces();
    }
    run_command_line("ip link set lo up");
    let node = TestNode::with_config("configs: {'*': {tls: {insecure_skip_verify: true}}}");
    for (name, text) in [("nsswitch.conf", "hosts: dns\n"), ("resolv.conf", "nameserver 127.0.0.1\n")] {
        let file = node.dir.path().join(name);
        fs::write(&file, text).expect("write");
        run_command_line(&format!("mount --bind {} /etc/{name}", file.display()));
    }
    let options = RegistryOptions { tls: true, password: false };
    let registry = Registry::start_at((Ipv4Addr::LOCALHOST, 443).into(), options).expect("starts");
    let on_loopback = push(&registry, "app", &[TestLayer::new("file", 1)]);
    let proxy = Front::start_at(PROXY_ADDRESS, &registry, |_| Reply::Tunnel).await;
    node.assert_fails("direct.test/app", PullErrorKind::Network).await;
    tokio::spawn(answer_with_loopback(UdpSocket::bind("127.0.0.1:53").await.expect("binds")));

    node.pull(&on_loopback).await;
    node.pull("direct.test/app").await;
    node.assert_fails("xebec.local/app", PullErrorKind::NotFound).await;
    assert_eq!(proxy.count(""), 0);
    node.pull("proxied.test/app").await;
    assert!(proxy.count("CONNECT proxied.test:443") > 0);

    let message = node.assert_fails("direct.test:3128/app", PullErrorKind::Certificate).await;
    assert!(message.contains("does not speak TLS"), "{message}");
}

fn rerun_in_namespaces() {
    if !root_or_skip("namespaces") {
        return;
    }
    let output = Command::new("unshare")
        .args(["--net", "--mount"])
        .arg(std::env::current_exe().expect("the executable exists"))
        .arg("proxy_variables_and_dns_apply")
        .envs([(IN_NAMESPACES, "1"), ("HTTPS_PROXY", PROXY_ADDRESS), ("NO_PROXY", "direct.test")])
        .output()
        .expect("unshare starts");
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}

/// A DNS server that resolves every name to 127.0.0.1 (RFC 1035, section 4.1).
async fn answer_with_loopback(socket: UdpSocket) -> std::io::Result<()> {
    const TYPE_A_CLASS_IN: [u8; 4] = [0, 1, 0, 1];
    const RESPONSE_FLAGS: [u8; 2] = [0x81, 0x80];
    const ANSWER_COUNT_OFFSET: usize = 7;
    const LOOPBACK_RECORD: [u8; 16] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1];
    loop {
        let mut message = Vec::with_capacity(512);
        let (_, client) = socket.recv_buf_from(&mut message).await?;
        message[2..4].copy_from_slice(&RESPONSE_FLAGS);
        if message.ends_with(&TYPE_A_CLASS_IN) {
            message[ANSWER_COUNT_OFFSET] = 1;
            message.extend(LOOPBACK_RECORD);
        }
        socket.send_to(&message, client).await?;
    }
}
