//! The columns of `kubectl get services`.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_api::selector::LabelSelector;

use crate::resource::Column;
use crate::strategy::cell_format::or_none;

pub(super) const COLUMNS: &[Column] = &[
    Column::new("TYPE"),
    Column::new("CLUSTER-IP"),
    Column::new("EXTERNAL-IP"),
    Column::new("PORT(S)"),
    Column::wide("SELECTOR"),
];

pub(super) fn cells(service: &Object) -> Vec<String> {
    let kind = service.text(&["spec", "type"]);
    let cluster_ip = list(service, &["spec", "clusterIPs"]).next().and_then(Value::as_str);
    let cluster_ip = cluster_ip.unwrap_or_else(|| service.text(&["spec", "clusterIP"]));
    let selector = LabelSelector::from_pairs(service.text_map(&["spec", "selector"]));
    vec![
        kind.to_owned(),
        or_none(cluster_ip),
        external(service, kind),
        or_none(&list(service, &["spec", "ports"]).map(port).collect::<Vec<_>>().join(",")),
        or_none(&selector.to_string()),
    ]
}

fn external(service: &Object, kind: &str) -> String {
    let given = list(service, &["spec", "externalIPs"]).filter_map(Value::as_str);
    let mut addresses: Vec<&str> = Vec::new();
    match kind {
        "ExternalName" => return service.text(&["spec", "externalName"]).to_owned(),
        "LoadBalancer" => {
            let ingress = list(service, &["status", "loadBalancer", "ingress"]);
            addresses.extend(ingress.filter_map(|i| i.get("ip").or_else(|| i.get("hostname"))?.as_str()));
            addresses.extend(given);
            if addresses.is_empty() {
                return "<pending>".to_owned();
            }
        }
        _ => addresses.extend(given),
    }
    or_none(&addresses.join(","))
}

/// A port as `80/TCP` or `80:30080/TCP`.
fn port(port: &Value) -> String {
    let number = |field: &str| port.get(field).and_then(Value::as_i64).filter(|n| *n > 0);
    let protocol = port.get("protocol").and_then(Value::as_str).unwrap_or("TCP");
    let service_port = number("port").unwrap_or_default();
    number("nodePort").map_or_else(
        || format!("{service_port}/{protocol}"),
        |node| format!("{service_port}:{node}/{protocol}"),
    )
}
