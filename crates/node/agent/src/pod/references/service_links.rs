//! The variables through which a container finds Services. Pure.

use xebec_apimachinery::object::Object;
use xebec_model::{Protocol, service, service_port};

/// The variables for the Services of a namespace, if the pod enables service links. Those for
/// `default/kubernetes` are always set: clients find the API with them.
pub(super) fn service_variables<'a>(
    namespace: &str,
    links: bool,
    services: impl Iterator<Item = &'a Object>,
) -> impl Iterator<Item = (String, String)> {
    let is_linked = move |service: &&Object| {
        let is_api = service.namespace() == "default" && service.name() == "kubernetes";
        is_api || links && service.namespace() == namespace
    };
    services.filter(is_linked).flat_map(variables_of)
}

fn variables_of(service: &Object) -> Vec<(String, String)> {
    let address = service::spec::CLUSTER_IP.get(service);
    if matches!(address, "" | "None") {
        return Vec::new();
    }
    let name = service.name().to_uppercase().replace('-', "_");
    let mut env = vec![(format!("{name}_SERVICE_HOST"), address.to_owned())];
    for (index, port) in service::spec::PORTS.get(service).enumerate() {
        let number = service_port::PORT.get(port);
        let protocol = service_port::PROTOCOL.find(port).unwrap_or(Protocol::Tcp).as_str().to_lowercase();
        let url = format!("{protocol}://{}", xebec_apimachinery::ip::join_host_port(address, number));
        if index == 0 {
            env.push((format!("{name}_SERVICE_PORT"), number.to_string()));
            env.push((format!("{name}_PORT"), url.clone()));
        }
        if let Some(port_name) = service_port::NAME.find(port) {
            let port_name = port_name.to_uppercase().replace('-', "_");
            env.push((format!("{name}_SERVICE_PORT_{port_name}"), number.to_string()));
        }
        let base = format!("{name}_PORT_{number}_{}", protocol.to_uppercase());
        env.push((base.clone(), url));
        env.push((format!("{base}_PROTO"), protocol));
        env.push((format!("{base}_PORT"), number.to_string()));
        env.push((format!("{base}_ADDR"), address.to_owned()));
    }
    env
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use xebec_json::json;

    #[test]
    fn service_variables_are_those_of_kubernetes() {
        let service = json!({"metadata": {"name": "my-redis", "namespace": "default"},
            "spec": {"clusterIP": "10.43.0.20", "ports": [{"name": "main", "port": 6379}]}});
        let service = Object::from_json(service.to_string().as_bytes()).expect("an object");
        let output: BTreeMap<String, String> =
            service_variables("default", true, [&service].into_iter()).collect();
        let value = |name: &str| output.get(name).map(String::as_str);
        assert_eq!(value("MY_REDIS_SERVICE_HOST"), Some("10.43.0.20"));
        assert_eq!(value("MY_REDIS_SERVICE_PORT_MAIN"), Some("6379"));
        assert_eq!(value("MY_REDIS_PORT_6379_TCP"), Some("tcp://10.43.0.20:6379"));
        assert_eq!(service_variables("other", true, [&service].into_iter()).count(), 0);
    }

    #[test]
    fn pod_without_service_links_has_variables_for_the_api_only() {
        let service = |namespace: &str, name: &str| {
            let service = json!({"metadata": {"name": name, "namespace": namespace},
                "spec": {"clusterIP": "10.43.0.1", "ports": [{"name": "https", "port": 443}]}});
            Object::from_json(service.to_string().as_bytes()).expect("an object")
        };
        let all = [service("default", "kubernetes"), service("shop", "redis"), service("shop", "kubernetes")];
        let hosts = |links| {
            let env = service_variables("shop", links, all.iter());
            env.map(|(name, _)| name).filter(|name| name.ends_with("_SERVICE_HOST")).collect::<Vec<_>>()
        };
        assert_eq!(hosts(false), ["KUBERNETES_SERVICE_HOST"]);
        let expected = ["KUBERNETES_SERVICE_HOST", "REDIS_SERVICE_HOST", "KUBERNETES_SERVICE_HOST"];
        assert_eq!(hosts(true), expected, "the Service in the pod's namespace comes last and wins");
    }
}
