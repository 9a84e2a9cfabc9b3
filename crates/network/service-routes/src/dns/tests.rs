//! Tests of lookups in small clusters.

mod answers;
mod changes;
mod sizes;

use std::fmt::Write as _;
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::*;

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("a map")
}

fn zone() -> ClusterZone {
    let name = |text| Name::parse(text).expect("a name");
    let network = |text: &str| text.parse().expect("a network");
    let networks = vec![network("10.43.0.0/16"), network("10.42.0.0/16")];
    let server = name("kube-dns.kube-system.svc.cluster.local");
    let mut zone = ClusterZone::new(ZoneSettings { domain: name("cluster.local"), server, networks });
    zone.set_namespace("default", true);
    zone
}

fn service(spec: &Value) -> Option<Arc<DnsService>> {
    Some(Arc::new(DnsService::from_object(&object(&json!({"spec": spec})))))
}

fn slice(service: &str, ports: &Value, endpoints: &Value) -> Option<Arc<DnsSlice>> {
    let labels = json!({"kubernetes.io/service-name": service});
    let slice =
        DnsSlice::from_object(&object(&json!({"metadata": {"labels": labels}, "addressType": "IPv4",
        "ports": ports, "endpoints": endpoints})));
    slice.map(Arc::new)
}

/// The results of queries such as `A web.default.svc.cluster.local`, one line each.
fn lookup_all(table: &DnsTable, questions: &[&str]) -> String {
    let mut text = String::new();
    for question in questions {
        let (kind, name) = question.split_once(' ').expect("a kind and a name");
        let kind = match kind {
            "A" => RecordType::A,
            "AAAA" => RecordType::Aaaa,
            "SRV" => RecordType::Srv,
            "PTR" => RecordType::Ptr,
            "TXT" => RecordType::Txt,
            "SOA" => RecordType::Soa,
            "NS" => RecordType::Ns,
            "MX" => RecordType::Other,
            other => panic!("{other}"),
        };
        let name = Name::parse(name).expect("a name");
        writeln!(text, "{question}: {}", format_result(&table.lookup(name.wire(), kind))).expect("a String");
    }
    text
}

fn format_result(lookup: &LookupResult<'_>) -> String {
    match lookup {
        LookupResult::OutsideZones => "outside the zones".to_owned(),
        LookupResult::Alias(name) => format!("alias {name}"),
        LookupResult::NoData(zone) => format!("no data in {zone}"),
        LookupResult::NoSuchName(zone) => format!("no name in {zone}"),
        LookupResult::Found(Records::Addresses(addresses, family)) => match family {
            AddressFamily::V4 => format!("{:?}", addresses.v4),
            AddressFamily::V6 => format!("{:?}", addresses.v6),
            AddressFamily::Any => format!("{:?} {:?}", addresses.v4, addresses.v6),
        },
        LookupResult::Found(Records::Srv { service, targets, service_at }) => {
            let target = |target: &SrvTarget| {
                let (label, addresses) = service.target(*target).expect("the target exists");
                let label = label.map_or("the Service".to_owned(), |label| label.escape_ascii().to_string());
                format!("{label}:{} {:?}", target.port, addresses.v4)
            };
            let targets: Vec<String> = targets.iter().map(target).collect();
            format!("from {service_at}: {}", targets.join(", "))
        }
        LookupResult::Found(Records::Names(names)) => format!("{names:?}"),
        LookupResult::Found(records) => format!("{records:?}"),
    }
}
