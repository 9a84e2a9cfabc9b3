//! The columns of `kubectl get services`.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::field::{Field, Integer};
use xebec_model::service::{spec, status};
use xebec_model::{ServicePort, ServiceType, load_balancer_ingress, service_port};

use crate::resource::Column;
use crate::strategy::cell_format::or_none;

pub(super) fn of_service(service: &Object) -> Vec<Column> {
    let cluster_ip = spec::CLUSTER_IPS.get(service).next().unwrap_or_else(|| spec::CLUSTER_IP.get(service));
    let selector = LabelSelector::from_pairs(spec::SELECTOR.get(service));
    vec![
        Column::new("TYPE", spec::TYPE.text(service)),
        Column::new("CLUSTER-IP", or_none(cluster_ip)),
        Column::new("EXTERNAL-IP", external(service)),
        Column::new("PORT(S)", or_none(&spec::PORTS.get(service).map(port).collect::<Vec<_>>().join(","))),
        Column::wide("SELECTOR", or_none(&selector.to_string())),
    ]
}

fn external(service: &Object) -> String {
    let given = spec::EXTERNAL_IPS.get(service);
    let mut addresses: Vec<&str> = Vec::new();
    match spec::TYPE.find(service) {
        Some(ServiceType::ExternalName) => return spec::EXTERNAL_NAME.get(service).to_owned(),
        Some(ServiceType::LoadBalancer) => {
            let ingress = status::load_balancer::INGRESS.get(service);
            addresses.extend(ingress.filter_map(|entry| {
                load_balancer_ingress::IP.find(entry).or_else(|| load_balancer_ingress::HOSTNAME.find(entry))
            }));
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
fn port(port: &ServicePort) -> String {
    let number = |field: Field<ServicePort, Integer>| field.find(port).filter(|n| *n > 0);
    let protocol = service_port::PROTOCOL.json(port).and_then(Value::as_str).unwrap_or("TCP");
    let service_port = number(service_port::PORT).unwrap_or_default();
    number(service_port::NODE_PORT).map_or_else(
        || format!("{service_port}/{protocol}"),
        |node| format!("{service_port}:{node}/{protocol}"),
    )
}
