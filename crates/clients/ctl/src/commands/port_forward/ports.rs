//! Resolves the ports of `port-forward`: numbers, names of container ports, and Service ports, which map to
//! target ports of the pod.

use anyhow::{Context as _, Result, anyhow, bail};
use xebec_apimachinery::object::Object;
use xebec_model::{ServicePort, container, container_port, pod, service, service_port};

use crate::selection::pod_lookup;
use crate::session::Session;

/// A local port and the pod's port behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PortMapping {
    /// 0 selects any free port.
    pub(super) local: u16,
    pub(super) remote: u16,
}

/// Resolves the pod and its port mappings.
pub(super) async fn resolve_mappings(
    session: &Session,
    target: &str,
    words: &[String],
) -> Result<(Object, Vec<PortMapping>)> {
    let pod = pod_lookup::find_pod(session, target).await?;
    let service = match target.split_once('/') {
        Some((kind, name)) if session.resolve_kind(kind).await?.built_in_kind() == Some("Service") => {
            Some(session.client.get(service::KIND, &session.namespace, name).await?)
        }
        _ => None,
    };
    let ports =
        words.iter().map(|word| parse_mapping(word, service.as_ref(), &pod)).collect::<Result<_>>()?;
    Ok((pod, ports))
}

/// Parses `LOCAL:REMOTE`, `REMOTE` or `:REMOTE`.
fn parse_mapping(word: &str, service: Option<&Object>, pod: &Object) -> Result<PortMapping> {
    let (local, remote) = word.split_once(':').map_or((None, word), |(local, remote)| (Some(local), remote));
    let default = match service {
        Some(service) => service_port(remote, service, pod)?,
        None => {
            let port = container_port(remote, pod)?;
            PortMapping { local: port, remote: port }
        }
    };
    let local = match local {
        None => default.local,
        Some("") => 0,
        Some(text) => text.parse().with_context(|| format!("{word:?}: {text:?} is not a valid port"))?,
    };
    Ok(PortMapping { local, ..default })
}

/// Resolves a container port from its number or its name.
fn container_port(word: &str, pod: &Object) -> Result<u16> {
    if let Ok(number) = word.parse::<u16>() {
        return if number > 0 { Ok(number) } else { Err(anyhow!("0 is not a valid container port")) };
    }
    let mut ports = pod::spec::CONTAINERS.get(pod).flat_map(|it| container::PORTS.get(it));
    let named = ports.find(|port| container_port::NAME.find(port) == Some(word));
    let found = named.and_then(|port| u16::try_from(container_port::CONTAINER_PORT.find(port)?).ok());
    found.ok_or_else(|| anyhow!("pod {} has no port named {word:?}", pod.name()))
}

/// Maps the number of a Service's port to the pod's target port.
fn service_port(word: &str, service: &Object, pod: &Object) -> Result<PortMapping> {
    let ports = service::spec::PORTS.get(service);
    let is_requested = |port: &&ServicePort| {
        service_port::NAME.find(port) == Some(word) || word.parse() == Ok(service_port::PORT.get(port))
    };
    let Some(found) = ports.clone().find(is_requested) else {
        let exposed: Vec<String> = ports.map(|port| service_port::PORT.get(port).to_string()).collect();
        bail!("service {} has no port {word:?}: it has {}", service.name(), exposed.join(", "));
    };
    let exposed = container_port(&service_port::PORT.get(found).to_string(), pod)?;
    let headless = service::is_headless(service);
    match service_port::TARGET_PORT.find(found) {
        Some(target) if !headless => {
            Ok(PortMapping { local: exposed, remote: container_port(&target.to_string(), pod)? })
        }
        _ => Ok(PortMapping { local: exposed, remote: exposed }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::{Value, json};

    fn object(value: Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("valid object")
    }

    fn read(word: &str, service: Option<&Object>) -> Result<(u16, u16), String> {
        let ports = json!([{"name": "http", "containerPort": 8080}]);
        let pod = object(json!({"metadata": {"name": "p"}, "spec": {"containers": [{"ports": ports}]}}));
        let read = parse_mapping(word, service, &pod).map_err(|error| error.to_string())?;
        Ok((read.local, read.remote))
    }

    #[test]
    fn resolves_container_ports_by_number_or_name() {
        assert_eq!(read("80", None), Ok((80, 80)));
        assert_eq!(read("5000:80", None), Ok((5000, 80)));
        assert_eq!(read(":80", None), Ok((0, 80)));
        assert_eq!(read("http", None), Ok((8080, 8080)));
        assert_eq!(read("1:http", None), Ok((1, 8080)));
        assert_eq!(read("ftp", None), Err("pod p has no port named \"ftp\"".into()));
        assert_eq!(read("x:80", None), Err("\"x:80\": \"x\" is not a valid port".into()));
        assert_eq!(read("0", None), Err("0 is not a valid container port".into()));
    }

    #[test]
    fn resolves_service_ports_to_target_ports() {
        let service = |cluster_ip: &str| {
            let ports =
                json!([{"name": "web", "port": 80, "targetPort": "http"}, {"port": 90, "targetPort": 91}]);
            object(json!({"metadata": {"name": "s"}, "spec": {"clusterIP": cluster_ip, "ports": ports}}))
        };
        let usual = service("10.43.0.1");
        assert_eq!(read("80", Some(&usual)), Ok((80, 8080)));
        assert_eq!(read("1234:web", Some(&usual)), Ok((1234, 8080)));
        assert_eq!(read("90", Some(&usual)), Ok((90, 91)));
        assert_eq!(read("90", Some(&service("None"))), Ok((90, 90)));
        assert_eq!(read("81", Some(&usual)), Err("service s has no port \"81\": it has 80, 90".into()));
    }
}
