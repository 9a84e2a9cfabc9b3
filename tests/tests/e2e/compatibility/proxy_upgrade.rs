//! The connections and UDP flows through the proxy of the previous release outlive the upgrade.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::demo_hosts::{in_network, proxy_of};
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::programs;
use xebec_tests::sandbox::downloading_command;
use xebec_tests::waiting::eventually;

const BINARY_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/released-binary.sh");
const TIMEOUT: Duration = Duration::from_secs(90);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: {name: echo}
spec:
  type: NodePort
  clusterIP: 10.43.7.7
  selector: {app: p7001}
  ports: [{name: tcp, port: 7, nodePort: 30007}, {name: udp, port: 7, nodePort: 30007, protocol: UDP}]
";

/// A connection and a flow to one address.
#[derive(Debug)]
struct EchoClient {
    stream: TcpStream,
    socket: UdpSocket,
}

impl EchoClient {
    fn connect(address: &str) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&address.parse()?, ANSWER_TIMEOUT)?;
        stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        let socket = UdpSocket::bind("0.0.0.0:0")?;
        socket.connect(address)?;
        socket.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        Ok(Self { stream, socket })
    }

    /// Returns the flow's source, as the endpoint sees it.
    fn exchange(&mut self) -> Result<String> {
        self.stream.write_all(b"?")?;
        self.stream.read_exact(&mut [0]).with_context(|| format!("{:?}", self.stream))?;
        self.socket.send(b"?")?;
        let mut source = [0; 64];
        let length = self.socket.recv(&mut source).with_context(|| format!("UDP of {self:?}"))?;
        Ok(source[..length].escape_ascii().to_string())
    }
}

/// Serves until the process ends.
fn serve() {
    let listener = TcpListener::bind("0.0.0.0:7").expect("the port is free");
    let socket = UdpSocket::bind("0.0.0.0:7").expect("the port is free");
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || io::copy(&mut &stream, &mut &stream));
        }
    });
    thread::spawn(move || {
        while let Ok((_, source)) = socket.recv_from(&mut [0]) {
            socket.send_to(source.to_string().as_bytes(), source).expect("sent");
        }
    });
}

/// Returns the path of its network namespace.
fn start_pod(demo: &Demo, number: u32, node: &str) -> String {
    demo.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: p{number}, labels: {{app: p{number}}}}}, spec: {{nodeName: {node}, \
         containers: [{{name: c, image: 'xebec.local/busybox:1', command: [/bin/busybox, sleep, '{number}']}}]}}}}"
    ));
    let command = format!("/bin/busybox\0sleep\0{number}\0");
    let pid = eventually("the pod", TIMEOUT, || {
        pids_with_command_line(command.as_bytes()).pop().context("no process")
    });
    format!("/proc/{pid}/ns/net")
}

pub(crate) fn connections_through_the_proxy_of_the_previous_release_outlive_the_upgrade() {
    let folder = tempfile::tempdir().expect("a folder");
    let released = expect_success(&mut downloading_command(BINARY_SCRIPT));
    fs::copy(released.trim_end(), folder.path().join("xebec")).expect("copied");
    fs::copy(programs::xebec().with_file_name("guestbook"), folder.path().join("guestbook")).expect("copied");
    let Some(demo) = Demo::up_with_release(folder.path().join("xebec")) else { return };
    demo.apply(SERVICE);
    in_network(&start_pod(&demo, 7001, "n1"), serve);
    let ways = [
        (start_pod(&demo, 7002, "n1"), "10.43.7.7:7"),
        (start_pod(&demo, 7003, "n2"), "10.43.7.7:7"),
        ("/run/netns/xeb-n2".to_owned(), "10.43.7.7:7"),
        ("/proc/self/ns/net".to_owned(), "10.99.0.21:30007"),
        ("/proc/self/ns/net".to_owned(), "10.99.0.22:30007"),
    ];
    for master in ["m1", "m2", "m3"] {
        demo.kill_component(master);
        demo.restart_master(master);
    }
    let mut clients = ways.map(|(network, address)| {
        eventually("the Service", TIMEOUT, || in_network(&network, || EchoClient::connect(address)))
    });
    let mut exchange = || clients.each_mut().map(|client| client.exchange().expect("an answer"));
    let sources = exchange();

    let size_of = |path: &str| fs::metadata(path).map(|file| file.len());
    let old_size = size_of(released.trim_end()).expect("a file");
    for node in ["n1", "n2"] {
        let old_proxy = format!("/proc/{}/exe", proxy_of(node).expect("a proxy"));
        assert_eq!(size_of(&old_proxy).expect("it runs"), old_size);
        demo.kill_component(node);
        eventually("the new proxy", TIMEOUT, || {
            demo.run_up_script();
            let proxy = proxy_of(node).context("no proxy")?;
            ensure!(size_of(&old_proxy).is_err() && size_of(&format!("/proc/{proxy}/exe"))? != old_size);
            Ok(())
        });
        assert_eq!(exchange(), sources, "after the upgrade of {node}");
    }
}
