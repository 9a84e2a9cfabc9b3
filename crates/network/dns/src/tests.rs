//! Tests at the level of DNS messages, which an independent codec (hickory) writes and reads.

mod forwarding;
mod fuzzing;
mod messages;
mod serving;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::{Name, RecordType};
use ipnet::IpNet;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_service_routes::dns::{self, ClusterZone, DnsService, DnsSlice, DnsTable, ZoneSettings};

use crate::forward::Forwarder;
use crate::resolver::{AnswerOutcome, Resolver, Transport};

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("a map")
}

fn settings() -> ZoneSettings {
    let name = |text| dns::Name::parse(text).expect("a name");
    let networks = ["10.43.0.0/16", "10.42.0.0/16"].map(|text| text.parse::<IpNet>().expect("a network"));
    let server = name("kube-dns.kube-system.svc.cluster.local");
    ZoneSettings { domain: name("cluster.local"), server, networks: networks.into() }
}

/// A table with Services of every kind; `big` has 200 endpoints.
fn table() -> DnsTable {
    let mut zone = ClusterZone::new(settings());
    zone.set_namespace("default", true);
    let mut service = |name, spec: Value| {
        zone.set_service(
            "default",
            name,
            Some(Arc::new(DnsService::from_object(&object(&json!({"spec": spec}))))),
        );
    };
    let ports = json!([{"name": "http", "port": 80}]);
    service("web", json!({"clusterIP": "10.43.0.5", "clusterIPs": ["10.43.0.5", "fd00::5"], "ports": ports}));
    service("db", json!({"clusterIP": "None"}));
    service("big", json!({"clusterIP": "None"}));
    service("out", json!({"type": "ExternalName", "externalName": "www.example.com"}));
    service("near", json!({"type": "ExternalName", "externalName": "far.default.svc.cluster.local"}));
    service("far", json!({"type": "ExternalName", "externalName": "web.default.svc.cluster.local"}));
    service("stale", json!({"type": "ExternalName", "externalName": "gone.default.svc.cluster.local"}));
    service("a", json!({"type": "ExternalName", "externalName": "b.default.svc.cluster.local"}));
    service("b", json!({"type": "ExternalName", "externalName": "a.default.svc.cluster.local"}));
    let mut slice = |service: &str, ports: Value, endpoints: Vec<Value>| {
        let labels = json!({"kubernetes.io/service-name": service});
        let slice = json!({"metadata": {"labels": labels}, "ports": ports, "endpoints": endpoints});
        zone.set_slice("default", service, DnsSlice::from_object(&object(&slice)).map(Arc::new));
    };
    let endpoint =
        |number: u32| json!({"addresses": [format!("10.42.1.{number}")], "hostname": format!("db-{number}")});
    slice("db", json!([{"name": "sql", "port": 5432}]), (1..3).map(endpoint).collect());
    slice("big", json!([]), (1..201).map(endpoint).collect());
    let own = "nas.home.arpa=192.0.2.5, *.home.arpa=web.default.svc.cluster.local";
    zone.set_own_names(
        xebec_model::dns_settings::parse_names(own).expect("valid"),
        &["home.arpa", "lab.home.arpa"],
    );
    zone.publish(7)
}

fn resolver(upstreams: Vec<SocketAddr>) -> Arc<Resolver> {
    Resolver::new(table(), Forwarder::new(upstreams))
}

/// A query such as `A web.default.svc.cluster.local`.
fn query(question: &str) -> Message {
    let (kind, name) = question.split_once(' ').expect("a kind and a name");
    let mut message = Message::query();
    message.metadata.id = 4660;
    message.metadata.recursion_desired = true;
    let kind: RecordType = kind.parse().expect("a kind");
    message.add_query(Query::query(Name::from_ascii(name).expect("a name"), kind));
    message
}

fn with_edns(mut message: Message, udp_bytes: u16, version: u8) -> Message {
    let mut edns = Edns::new();
    edns.set_max_payload(udp_bytes).set_version(version).set_dnssec_ok(true);
    message.set_edns(edns);
    message
}

fn bytes(message: &Message) -> Vec<u8> {
    message.to_vec().expect("the message encodes")
}

/// The response, if there is one without upstream resolvers.
fn answer_to(message: &[u8], transport: Transport) -> Option<Vec<u8>> {
    static RESOLVER: LazyLock<Arc<Resolver>> = LazyLock::new(|| resolver(Vec::new()));
    let mut out = Vec::new();
    let outcome = RESOLVER.answer_from_memory(&RESOLVER.table(), message, transport, &mut out);
    (outcome == AnswerOutcome::Answered).then_some(out)
}

/// A response as text: its header, then a line for each record.
fn format_response(answer: &[u8]) -> String {
    let answer = Message::from_vec(answer).expect("the message decodes");
    let head = &answer.metadata;
    let mut text = format!("{}", head.response_code);
    for (flag, name) in [
        (head.authoritative, "aa"),
        (head.truncation, "tc"),
        (head.recursion_desired, "rd"),
        (head.recursion_available, "ra"),
    ] {
        text.push_str(if flag { " " } else { "" });
        text.push_str(if flag { name } else { "" });
    }
    if let Some(edns) = &answer.edns {
        write!(text, " edns {}", edns.max_payload()).expect("a String");
    }
    text.push('\n');
    for question in &answer.queries {
        writeln!(text, "? {} {}", question.name(), question.query_type()).expect("a String");
    }
    for (mark, records) in [(' ', &answer.answers), ('!', &answer.authorities), ('+', &answer.additionals)] {
        for record in records {
            writeln!(text, "{mark} {record}").expect("a String");
        }
    }
    text
}
