//! Network namespaces for a test.
//!
//! `node` has the pods `pod1` (10.42.0.2) and `pod2` (10.42.0.3) behind /32 routes. `pod3`
//! (10.42.1.2) plays a pod on another node, and `outside` (10.99.0.9) a host beside the node
//! (10.99.0.1). `container` and `vpn` have no link at first. Names are unique, and the namespaces are deleted on drop.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use xebec_apimachinery::ip::IpFamily;
use xebec_service_routes::{Protocol, ProxyNode, ServicePort};

use xebec_tests::skips::root_or_skip;

use crate::engine::Engine;

const TIMEOUT: Duration = Duration::from_secs(10);
const HOST_MAC: &str = "ee:ee:ee:ee:ee:ee";
const HOSTS: [&str; 7] = ["node", "pod1", "pod2", "pod3", "outside", "container", "vpn"];

/// The namespaces, which are deleted on drop.
pub(super) struct TestNetwork {
    prefix: String,
    /// Tests take turns. A child process has a copy of every socket until its `exec`, so one test's `ip` would keep open
    /// what another has closed.
    _turn: MutexGuard<'static, ()>,
}

impl TestNetwork {
    /// Returns `None`, with a message, if the process may not create namespaces.
    pub(super) fn new() -> Option<Self> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        static TURNS: Mutex<()> = Mutex::new(());
        if !root_or_skip("network namespaces") {
            return None;
        }
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let net = Self {
            prefix: format!("xbp{}-{number}-", std::process::id()),
            _turn: TURNS.lock().unwrap_or_else(PoisonError::into_inner),
        };
        for host in HOSTS {
            net.ip(&["netns", "add", &net.name(host)]);
            net.ip_in(host, "link set lo up");
        }
        net.connect_hosts();
        Some(net)
    }

    fn connect_hosts(&self) {
        self.in_namespace("node", || {
            for (key, value) in
                [("ip_forward", "1"), ("conf/all/rp_filter", "1"), ("conf/default/rp_filter", "1")]
            {
                std::fs::write(format!("/proc/sys/net/ipv4/{key}"), value).expect("a sysctl");
            }
        });
        self.link("outside");
        self.ip_in("node", "addr add 10.99.0.1/24 dev outside");
        self.ip_in("outside", "addr add 10.99.0.9/24 dev eth0");
        for (host, address) in [("pod1", "10.42.0.2"), ("pod2", "10.42.0.3"), ("pod3", "10.42.1.2")] {
            self.link(host);
            // The agent sets up pod networks in the same way.
            self.ip_in("node", &format!("route add {address}/32 dev {host} scope link"));
            self.ip_in(host, &format!("addr add {address}/32 dev eth0"));
            self.ip_in(host, &format!("neigh add 169.254.1.1 lladdr {HOST_MAC} dev eth0 nud permanent"));
            self.ip_in(host, "route add 169.254.1.1 dev eth0 scope link");
            self.ip_in(host, "route add default via 169.254.1.1");
        }
    }

    /// Creates a veth pair, named `host` in the node and `eth0` in the host.
    fn link(&self, host: &str) {
        let peer = self.name(host);
        self.ip_in(
            "node",
            &format!("link add {host} address {HOST_MAC} type veth peer name eth0 netns {peer}"),
        );
        self.ip_in("node", &format!("link set {host} up"));
        self.ip_in(host, "link set eth0 up");
    }

    fn name(&self, host: &str) -> String {
        format!("{}{host}", self.prefix)
    }

    fn ip(&self, arguments: &[&str]) -> String {
        let output = Command::new("ip").args(arguments).output().expect("the ip tool");
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "ip {arguments:?}: {stderr}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    pub(super) fn ip_in(&self, host: &str, arguments: &str) -> String {
        let name = self.name(host);
        let words: Vec<&str> = ["-n", &name].into_iter().chain(arguments.split(' ')).collect();
        self.ip(&words)
    }

    /// Runs a script on the node. `$NETNS` is what the names of the namespaces begin with.
    pub(super) fn shell(&self, script: &str) {
        let run = || Command::new("bash").args(["-euc", script]).env("NETNS", &self.prefix).output();
        let output = self.in_namespace("node", run).expect("bash");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    /// Runs `work` on a thread inside the namespace of `host`.
    pub(super) fn in_namespace<T: Send>(&self, host: &str, work: impl FnOnce() -> T + Send) -> T {
        std::thread::scope(|scope| {
            let worker = scope.spawn(|| {
                enter(&self.name(host));
                work()
            });
            worker.join().expect("it did not panic")
        })
    }

    /// The node's rules and routes, and whether the proxy's table exists.
    pub(super) fn node_state(&self) -> String {
        let routes = self.ip_in("node", "route show table all");
        let table = self.in_namespace("node", || {
            let change =
                crate::nft::SetElements { node_ports: [(Protocol::Tcp, 1)].into(), ..Default::default() };
            crate::nft::update_sets(Default::default(), &Default::default(), &change).is_ok()
        });
        format!("{}{routes}table: {table}", self.ip_in("node", "rule show"))
    }

    /// Starts a TCP server that reads to the end, then replies with its address and the client's.
    pub(super) fn serve(&self, host: &str, address: &'static str) -> TcpTestServer {
        let stop = Arc::new(AtomicBool::new(false));
        let listener = self.in_namespace(host, || TcpListener::bind(address).expect("bound"));
        let bound = listener.local_addr().expect("bound");
        let stopping = Arc::clone(&stop);
        let name = self.name(host);
        let (spoke, speakers) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            while let Ok((mut client, peer)) = listener.accept() {
                if stopping.load(Ordering::Relaxed) {
                    return;
                }
                let spoke = spoke.clone();
                std::thread::spawn(move || {
                    if client.peek(&mut [0]).is_ok_and(|length| length > 0) {
                        let _ = spoke.send(());
                    }
                    let mut question = Vec::new();
                    let _ = client.read_to_end(&mut question);
                    let _ = write!(client, "{address} from {}", peer.ip());
                });
            }
        });
        TcpTestServer { stop, bound, name, speakers, thread: Some(thread) }
    }

    /// Starts a UDP server that echoes each datagram with its address and the client's.
    pub(super) fn echo(&self, host: &str, address: &'static str) -> UdpEchoServer {
        let stop = Arc::new(AtomicBool::new(false));
        let socket = self.in_namespace(host, || UdpSocket::bind(address).expect("bound"));
        socket.set_read_timeout(Some(Duration::from_millis(50))).expect("a timeout");
        let stopping = Arc::clone(&stop);
        let thread = std::thread::spawn(move || {
            let mut question = [0; 2048];
            while !stopping.load(Ordering::Relaxed) {
                let Ok((length, peer)) = socket.recv_from(&mut question) else { continue };
                let mut answer = question[..length].to_vec();
                answer.extend(format!(" {address} from {}", peer.ip()).as_bytes());
                let _ = socket.send_to(&answer, peer);
            }
        });
        UdpEchoServer { stop, thread: Some(thread) }
    }

    pub(super) fn connect(&self, from: &str, to: &str) -> io::Result<TcpStream> {
        self.in_namespace(from, || connect_here(to))
    }

    /// Opens a connection, and waits until its first bytes have reached `server`. The kernel accepts a
    /// client before the proxy has picked its endpoint.
    pub(super) fn connect_to_server(&self, from: &str, to: &str, server: &TcpTestServer) -> TcpStream {
        server.speakers.try_iter().for_each(drop);
        let mut stream = self.connect(from, to).expect("connected");
        stream.write_all(b"one").expect("sent");
        server.speakers.recv_timeout(TIMEOUT).expect("the connection reaches the server");
        stream
    }

    /// Sends a request and returns the reply.
    pub(super) fn try_request(&self, from: &str, to: &str) -> io::Result<String> {
        self.in_namespace(from, || request_here(to))
    }

    pub(super) fn request(&self, from: &str, to: &str) -> String {
        self.try_request(from, to).unwrap_or_else(|error| panic!("{from} to {to}: {error}"))
    }

    /// Runs `work` on the node, on a thread and runtime of its own.
    pub(super) fn start_on_node<F: Future<Output = ()>>(
        &self,
        work: impl FnOnce() -> F + Send + 'static,
    ) -> JoinHandle<()> {
        let name = self.name("node");
        std::thread::spawn(move || {
            enter(&name);
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(work());
        })
    }

    /// Repeats the request until `is_expected` accepts the outcome. Panics after [`TIMEOUT`].
    pub(super) fn request_until(
        &self,
        from: &str,
        to: &str,
        is_expected: impl Fn(&io::Result<String>) -> bool,
    ) {
        let start = std::time::Instant::now();
        loop {
            let answer = self.try_request(from, to);
            if is_expected(&answer) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "{from} to {to}: still {answer:?}");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Masquerades what leaves the pod network, as the agent's table does.
    fn masquerade_pods(&self, family: IpFamily) {
        let ip = family.pick("ip", "ip6");
        let pods = pod_network(family);
        self.shell(&format!(
            "nft 'table {ip} agent {{ chain postrouting {{ type nat hook postrouting priority 100; \
             {ip} saddr {pods} {ip} daddr != {pods} masquerade; }}; }}'"
        ));
    }

    /// Starts the proxy's engine on the node.
    pub(super) fn engine(&self) -> EngineHandle {
        self.engine_for(IpFamily::V4)
    }

    pub(super) fn engine_for(&self, family: IpFamily) -> EngineHandle {
        self.masquerade_pods(family);
        let (commands, mut inbox) = tokio::sync::mpsc::channel::<EngineCommand>(1);
        let (done, completions) = mpsc::channel();
        let thread = self.start_on_node(move || async move {
            let network = |text: &str| text.parse().expect("a network");
            let services = network(family.pick("10.43.0.0/16", "fd43::/112"));
            let pods = network(pod_network(family));
            let start = Engine::start(services, pods, super::shares(), Default::default());
            let mut engine = start.await.expect("started");
            done.send(()).expect("the test is waiting");
            let mut applied = (Vec::new(), ProxyNode::default());
            while let Some(command) = inbox.recv().await {
                match command {
                    EngineCommand::Apply(ports, node_addresses) => {
                        let pod_range = Some(network(family.pick("10.42.0.0/24", "fd42::/112")));
                        let node = ProxyNode { node_addresses, pod_range, ..ProxyNode::default() };
                        engine.apply(&ports, &node).await.expect("applied");
                        applied = (ports, node);
                    }
                    EngineCommand::Replace => {
                        engine = super::handovers::replace(engine, &applied.0, &applied.1).await
                    }
                    EngineCommand::RestoreKernelState => {
                        engine.restore_kernel_state().await.expect("restored")
                    }
                }
                done.send(()).expect("the test is waiting");
            }
            engine.stop().await.expect("stopped");
        });
        completions.recv_timeout(TIMEOUT).expect("the engine started");
        EngineHandle { commands, completions, thread }
    }
}

impl Drop for TestNetwork {
    fn drop(&mut self) {
        for host in HOSTS {
            let _ = Command::new("ip").args(["netns", "del", &self.name(host)]).status();
        }
    }
}

fn pod_network(family: IpFamily) -> &'static str {
    family.pick("10.42.0.0/16", "fd42::/96")
}

fn connect_here(to: &str) -> io::Result<TcpStream> {
    let to: SocketAddr = to.parse().expect("an address");
    let stream = TcpStream::connect_timeout(&to, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

/// Sends a request from the current namespace and returns the reply.
pub(super) fn request_here(to: &str) -> io::Result<String> {
    let mut stream = connect_here(to)?;
    stream.write_all(b"who?")?;
    stream.shutdown(std::net::Shutdown::Write)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

fn enter(name: &str) {
    let namespace = File::open(format!("/run/netns/{name}")).expect("a namespace");
    setns(namespace, CloneFlags::CLONE_NEWNET).expect("entered");
}

/// An engine on its own thread.
pub(super) struct EngineHandle {
    commands: tokio::sync::mpsc::Sender<EngineCommand>,
    completions: mpsc::Receiver<()>,
    thread: JoinHandle<()>,
}

enum EngineCommand {
    Apply(Vec<Arc<ServicePort>>, BTreeSet<IpAddr>),
    RestoreKernelState,
    Replace,
}

impl EngineHandle {
    pub(super) fn apply(&self, ports: &[ServicePort]) {
        self.apply_with_nodes(ports, &[]);
    }

    pub(super) fn apply_with_nodes(&self, ports: &[ServicePort], nodes: &[IpAddr]) {
        self.send(EngineCommand::Apply(
            ports.iter().cloned().map(Arc::new).collect(),
            nodes.iter().copied().collect(),
        ));
    }

    pub(super) fn restore_kernel_state(&self) {
        self.send(EngineCommand::RestoreKernelState);
    }

    pub(super) fn replace(&self) {
        self.send(EngineCommand::Replace);
    }

    fn send(&self, command: EngineCommand) {
        self.commands.blocking_send(command).expect("the engine is running");
        self.completions.recv_timeout(TIMEOUT).expect("done");
    }

    pub(super) fn stop(self) {
        drop(self.commands);
        self.thread.join().expect("a clean shutdown");
    }
}

/// A UDP server that runs until it is dropped.
pub(super) struct UdpEchoServer {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for UdpEchoServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// A TCP server that runs until it is dropped.
pub(super) struct TcpTestServer {
    stop: Arc<AtomicBool>,
    bound: SocketAddr,
    name: String,
    /// Has an item for each client that has sent something.
    speakers: mpsc::Receiver<()>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for TcpTestServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let name = self.name.clone();
        let bound = self.bound;
        // A last connection unblocks `accept`.
        let waking = std::thread::spawn(move || {
            enter(&name);
            drop(TcpStream::connect(bound));
        });
        drop(waking.join());
        drop(self.thread.take().map(JoinHandle::join));
    }
}
