//! The proxy works wherever plain DNAT does: a matrix of the settings in `host_settings.sh` and of the ways to a pod.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use xebec_service_routes::Protocol;

use super::test_network::EngineHandle;
use super::*;

const SETTINGS: &str = include_str!("host_settings.sh");
const TIMEOUT: Duration = Duration::from_secs(10);
const NODE_PORT_BASE: u16 = 30_000;
/// Larger than a packet.
const MESSAGE: [u8; 4000] = [b'x'; 4000];

/// A namespace or a Service, with its address in each family.
#[derive(Clone, Copy, Debug, PartialEq)]
struct NamedAddresses {
    name: &'static str,
    v4: &'static str,
    v6: &'static str,
}

impl NamedAddresses {
    fn at(self, family: IpFamily, port: u16) -> SocketAddr {
        SocketAddr::new(family.pick(self.v4, self.v6).parse().expect("an address"), port)
    }
}

const NEAR_POD: NamedAddresses = NamedAddresses { name: "pod1", v4: "10.42.0.2", v6: "fd42::2" };
const CLIENT_POD: NamedAddresses = NamedAddresses { name: "pod2", v4: "10.42.0.3", v6: "fd42::3" };
const FAR_POD: NamedAddresses = NamedAddresses { name: "pod3", v4: "10.42.1.2", v6: "fd42::1:2" };
const NODE: NamedAddresses = NamedAddresses { name: "node", v4: "10.99.0.1", v6: "2001:db8:99::1" };
const OUTSIDE: NamedAddresses = NamedAddresses { name: "outside", v4: "10.99.0.9", v6: "2001:db8:99::9" };
const CONTAINER: NamedAddresses = NamedAddresses { name: "container", v4: "172.17.0.9", v6: "fd17::9" };
const VPN_PEER: NamedAddresses = NamedAddresses { name: "vpn", v4: "100.64.0.9", v6: "fd7a::9" };
const CLUSTER_IP: NamedAddresses = NamedAddresses { name: "ClusterIP", v4: "10.43.0.5", v6: "fd43::5" };
const POOL_ADDRESS: NamedAddresses =
    NamedAddresses { name: "pool", v4: "198.51.100.5", v6: "2001:db8:51::5" };

/// The Service's ports, each with its one endpoint.
const PORTS: [(u16, NamedAddresses); 2] = [(53, NEAR_POD), (54, FAR_POD)];

/// A column of the matrix.
struct WayToPod {
    client: NamedAddresses,
    destination: SocketAddr,
    protocol: Protocol,
    endpoint: NamedAddresses,
}

fn all_ways() -> Vec<WayToPod> {
    let mut ways = Vec::new();
    for client in [CLIENT_POD, NEAR_POD, NODE, OUTSIDE, CONTAINER, VPN_PEER] {
        for (port, endpoint) in PORTS {
            for destination in IpFamily::BOTH.into_iter().flat_map(|family| destinations(family, port)) {
                let way = |protocol| WayToPod { client, destination, protocol, endpoint };
                ways.extend([Protocol::Tcp, Protocol::Udp].map(way));
            }
        }
    }
    ways
}

fn destinations(family: IpFamily, port: u16) -> [SocketAddr; 3] {
    [CLUSTER_IP.at(family, port), POOL_ADDRESS.at(family, port), NODE.at(family, NODE_PORT_BASE + port)]
}

impl WayToPod {
    fn family(&self) -> IpFamily {
        IpFamily::of(self.destination.ip())
    }

    fn keeps_client_address(&self) -> bool {
        self.client == CLIENT_POD || (self.endpoint == NEAR_POD && ![NODE, NEAR_POD].contains(&self.client))
    }

    /// Sends a message there and back. Returns the client's address as the endpoint sees it.
    fn exchange(&self, net: &TestNetwork) -> io::Result<IpAddr> {
        match self.protocol {
            Protocol::Tcp => self.exchange_by_tcp(net),
            Protocol::Udp => self.exchange_by_udp(net),
        }
    }

    fn exchange_by_tcp(&self, net: &TestNetwork) -> io::Result<IpAddr> {
        let endpoint = self.endpoint.at(self.family(), 8080);
        let listener = net.in_namespace(self.endpoint.name, || TcpListener::bind(endpoint))?;
        socket2::SockRef::from(&listener).set_read_timeout(Some(TIMEOUT))?;
        let client: TcpStream = net.connect(self.client.name, &self.destination.to_string())?;
        let (server, peer) = listener.accept()?;
        for (mut sender, receiver) in [(&client, &server), (&server, &client)] {
            sender.write_all(&MESSAGE)?;
            sender.shutdown(Shutdown::Write)?;
            if io::read_to_string(receiver)?.as_bytes() != MESSAGE {
                return Err(ErrorKind::InvalidData.into());
            }
        }
        Ok(peer.ip())
    }

    fn exchange_by_udp(&self, net: &TestNetwork) -> io::Result<IpAddr> {
        let server = bind_udp(net, self.endpoint, self.endpoint.at(self.family(), 8080));
        let client = bind_udp(net, self.client, any_address(self.family(), 0));
        client.connect(self.destination)?;
        client.send(&MESSAGE)?;
        let mut buffer = MESSAGE.map(|_| 0);
        let (length, peer) = server.recv_from(&mut buffer)?;
        // A short datagram gets its checksum in another way than one in fragments.
        for reply in [&buffer[..1], &buffer[..length]] {
            server.send_to(reply, peer)?;
            assert_eq!(client.recv(&mut [0; 1 << 13])?, reply.len());
        }
        assert_eq!(buffer, MESSAGE);
        Ok(peer.ip())
    }
}

fn any_address(family: IpFamily, port: u16) -> SocketAddr {
    NamedAddresses { name: "any", v4: "0.0.0.0", v6: "::" }.at(family, port)
}

fn bind_udp(net: &TestNetwork, host: NamedAddresses, address: SocketAddr) -> UdpSocket {
    let socket = net.in_namespace(host.name, || UdpSocket::bind(address)).expect("a free port");
    socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    socket
}

/// Runs a command after the definitions of `host_settings.sh`, once for each family.
fn configure(net: &TestNetwork, command: &str) {
    for family in [4, 6] {
        net.shell(&format!("FAMILY={family}\n{SETTINGS}\n{command}"));
    }
}

fn start_engine(net: &TestNetwork, family: IpFamily) -> EngineHandle {
    let mut ports = Vec::new();
    for (port, endpoint) in PORTS {
        let [cluster_ip, pool_address, node_port] = destinations(family, port);
        ports.extend([Protocol::Tcp, Protocol::Udp].map(|protocol| ServicePort {
            protocol,
            addresses: vec![cluster_ip],
            external_addresses: vec![pool_address],
            pool_addresses: vec![pool_address],
            node_port: Some(node_port.port()),
            ..web(&[(&endpoint.at(family, 8080).to_string(), endpoint == NEAR_POD)])
        }));
    }
    let engine = net.engine_for(family);
    engine.apply(&ports);
    engine
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum DataPath {
    Dnat,
    Proxy,
}

/// Makes a setting while the Service is served, and then runs `check`: first with DNAT, and then with the proxy.
fn on_both_paths(setting: &str, mut check: impl FnMut(&TestNetwork, DataPath)) {
    for path in [DataPath::Dnat, DataPath::Proxy] {
        let Some(net) = TestNetwork::new() else { return };
        configure(&net, "prepare");
        let mut engines = Vec::new();
        match path {
            DataPath::Dnat => configure(&net, "serve_by_dnat"),
            DataPath::Proxy => engines.extend(IpFamily::BOTH.map(|family| start_engine(&net, family))),
        }
        configure(&net, setting);
        engines.iter().for_each(EngineHandle::restore_kernel_state);
        check(&net, path);
        engines.into_iter().for_each(EngineHandle::stop);
    }
}

/// Stops at the first failure, because each takes [`TIMEOUT`].
fn first_failure(net: &TestNetwork, path: DataPath, ways: &[WayToPod]) -> Option<String> {
    ways.iter().find_map(|way| {
        let shows_client = path == DataPath::Proxy && way.keeps_client_address();
        let failure = match way.exchange(net) {
            Ok(seen) if shows_client && seen != way.client.at(way.family(), 0).ip() => {
                format!("seen as {seen}")
            }
            Ok(_) => return None,
            Err(error) => error.to_string(),
        };
        Some(format!("{path:?}, {} to {} by {:?}: {failure}", way.client.name, way.destination, way.protocol))
    })
}

#[test]
fn every_way_to_a_pod_works_with_every_setting() {
    let functions = SETTINGS.lines().filter_map(|line| Some(line.split_once("() {")?.0));
    let settings: Vec<&str> = functions.filter(|name| name.starts_with("with_")).collect();
    assert!(settings.contains(&"with_tailscale"));
    let mut failures = Vec::new();
    for setting in settings {
        on_both_paths(setting, |net, path| {
            failures.extend(first_failure(net, path, &all_ways()).map(|it| format!("{setting}: {it}")));
        });
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn the_host_binds_the_udp_port_of_a_service_before_or_after_it_is_used() {
    on_both_paths("with_nothing", |net, path| {
        let _before = bind_udp(net, NODE, any_address(IpFamily::V6, 53));
        assert_eq!(first_failure(net, path, &all_ways()), None);
        let _after = bind_udp(net, NODE, any_address(IpFamily::V6, 54));
        assert_eq!(first_failure(net, path, &all_ways()), None);
    });
}

#[test]
fn a_udp_server_answers_from_a_new_socket_as_in_tftp() {
    on_both_paths("with_nothing", |net, _| {
        for family in IpFamily::BOTH {
            // One socket asks two Services.
            let client = bind_udp(net, CLIENT_POD, any_address(family, 2070));
            for (port, endpoint) in PORTS {
                let server = bind_udp(net, endpoint, endpoint.at(family, 8080));
                client.send_to(b"r", CLUSTER_IP.at(family, port)).expect("sent");
                let (_, seen) = server.recv_from(&mut [0]).expect("the request");
                let transfer = bind_udp(net, endpoint, endpoint.at(family, 0));
                transfer.send_to(b"d", seen).expect("sent");
                let (_, sender) = client.recv_from(&mut [0]).expect("the data");
                client.send_to(b"a", sender).expect("sent");
                assert_eq!(transfer.recv_from(&mut [0]).expect("the acknowledgment").1, seen);
            }
        }
    });
}

#[test]
fn one_socket_reaches_one_endpoint_at_several_addresses() {
    on_both_paths("with_nothing", |net, _| {
        for family in IpFamily::BOTH {
            let endpoint = NEAR_POD.at(family, 8080);
            let server = bind_udp(net, NEAR_POD, endpoint);
            let of_service = destinations(family, 53);
            // Peers of a gossip protocol send from the port at which they listen, and also to each other directly.
            for (client_port, called) in [(2070, &of_service[..]), (8080, &[of_service[0], endpoint])] {
                let client = bind_udp(net, CLIENT_POD, any_address(family, client_port));
                for destination in called.repeat(2) {
                    client.send_to(b"?", destination).expect("sent");
                    let (_, seen) = server.recv_from(&mut [0]).expect("the request");
                    server.send_to(b"!", seen).expect("sent");
                    assert_eq!(client.recv_from(&mut [0]).expect("the reply").1, destination);
                }
            }
        }
    });
}

/// The VPN's peer is moved behind the outside host, whose route to it takes only small packets.
const NARROW_PATH: &str = r#"
    once ip link set vpn netns "${NETNS}outside"
    ip netns exec "${NETNS}outside" sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    ip_in outside link set vpn up mtu 1300
    add_address outside vpn "${VPN}1/${SUBNET#*/}"
"#;

#[test]
fn large_replies_pass_a_narrow_path() {
    on_both_paths(NARROW_PATH, |net, path| {
        for destination in IpFamily::BOTH.into_iter().flat_map(|family| destinations(family, 53)) {
            let family = IpFamily::of(destination.ip());
            configure(net, "ip route flush cache");
            let server = bind_udp(net, NEAR_POD, NEAR_POD.at(family, 8080));
            let client = bind_udp(net, VPN_PEER, any_address(family, 0));
            client.send_to(b"?", destination).expect("sent");
            let (_, seen) = server.recv_from(&mut [0]).expect("the request");
            // The first reply may be lost, and teaches its sender the size of the path.
            client.set_read_timeout(Some(TIMEOUT / 100)).expect("a timeout");
            let reply = || server.send_to(&MESSAGE[..1400], seen).and_then(|_| client.recv(&mut [0]));
            assert!((0..100).any(|_| reply().is_ok()), "{path:?}, {destination}");
        }
    });
}

#[test]
fn nobody_else_may_send_to_a_stand_in() {
    let Some(net) = TestNetwork::new() else { return };
    configure(&net, "prepare");
    let engine = start_engine(&net, IpFamily::V6);
    let program = bind_udp(&net, NODE, any_address(IpFamily::V6, 7000));
    let client = bind_udp(&net, OUTSIDE, any_address(IpFamily::V6, 0));
    client.send_to(b"forged", "[8000::1]:7000").expect("sent");
    client.send_to(b"x", NODE.at(IpFamily::V6, 7000)).expect("sent");
    assert_eq!(program.recv(&mut [0; 8]).expect("received"), 1);
    engine.stop();
}
