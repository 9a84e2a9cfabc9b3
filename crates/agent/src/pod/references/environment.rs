//! Resolves a container's environment variables: first those for Services, then the container's own, with
//! references read and `$(NAME)` expanded.

use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, EnvFromSource, EnvVarSource};
use serde_json::Value;
use xebec_api::object::Object;
use xebec_client::Cache;
use xebec_kinds::resource_table;

use super::config_sources::{SourceCache, SourceFreshness, SourceRef};
use super::{downward_api, env_file};
use crate::data_dir::DataDir;
use crate::node::capacity::CapacityReader;
use crate::pod::model::BoundPod;

/// Resolves the environment variables of containers.
pub(crate) struct EnvResolver {
    pub(crate) node_name: String,
    pub(crate) node_address: IpAddr,
    pub(crate) data_dir: DataDir,
    /// All Services of the cluster.
    pub(crate) services: Arc<Cache>,
    pub(crate) sources: Arc<SourceCache>,
    pub(crate) resources: CapacityReader,
}

impl EnvResolver {
    /// Returns all variables in order. A later one replaces an earlier one of the same name.
    ///
    /// # Errors
    /// Which reference cannot be resolved.
    pub(crate) async fn resolve(
        &self,
        bound: &BoundPod,
        container: &Container,
        pod_ip: &str,
    ) -> Result<Vec<(String, String)>, String> {
        let (object, mut env) = (&bound.object, Vec::new());
        let links = bound.pod.spec.as_ref().and_then(|spec| spec.enable_service_links) != Some(false);
        let services = self.services.list();
        env.extend(service_variables(object.namespace(), links, services.iter().map(AsRef::as_ref)));
        for source in container.env_from.iter().flatten() {
            env.extend(self.variables_from(object, source).await?);
        }
        for variable in container.env.iter().flatten() {
            let value = match (&variable.value, &variable.value_from) {
                (_, Some(source)) => match self.value_from(bound, container, source, pod_ip).await? {
                    Some(value) => value,
                    None => continue,
                },
                (value, None) => {
                    let lookup = |name: &str| find_variable(&env, name);
                    expand(value.as_deref().unwrap_or_default(), &lookup)
                }
            };
            env.push((variable.name.clone(), value));
        }
        Ok(env)
    }

    /// Returns every entry of a ConfigMap or a Secret as a variable.
    async fn variables_from(
        &self,
        object: &Object,
        source: &EnvFromSource,
    ) -> Result<Vec<(String, String)>, String> {
        let (plural, name, optional) = match (&source.config_map_ref, &source.secret_ref) {
            (Some(map), _) => ("configmaps", &map.name, map.optional),
            (None, Some(secret)) => ("secrets", &secret.name, secret.optional),
            (None, None) => return Ok(Vec::new()),
        };
        let prefix = source.prefix.as_deref().unwrap_or_default();
        let optional = optional.unwrap_or(false);
        let reference = SourceRef { plural, namespace: object.namespace(), name, optional };
        let entries = self.sources.entries(reference, SourceFreshness::Fresh).await?;
        Ok(entries.into_iter().map(|(key, value)| (format!("{prefix}{key}"), lossy_text(&value))).collect())
    }

    async fn value_from(
        &self,
        bound: &BoundPod,
        container: &Container,
        source: &EnvVarSource,
        pod_ip: &str,
    ) -> Result<Option<String>, String> {
        let namespace = bound.object.namespace();
        let (plural, name, key, optional) = if let Some(reference) = &source.config_map_key_ref {
            ("configmaps", &reference.name, &reference.key, reference.optional)
        } else if let Some(reference) = &source.secret_key_ref {
            ("secrets", &reference.name, &reference.key, reference.optional)
        } else if let Some(selector) = &source.file_key_ref {
            return env_file::read_variable(&self.data_dir, bound, selector);
        } else if let Some(field) = &source.field_ref {
            return self.field_value(&bound.object, &field.field_path, pod_ip).map(Some);
        } else if let Some(field) = &source.resource_field_ref {
            return downward_api::resource_field(
                &bound.pod,
                &container.name,
                field,
                self.resources.default_limits(),
            )
            .map(Some);
        } else {
            return Err(format!("env of {}: valueFrom has no source", container.name));
        };
        let optional = optional.unwrap_or(false);
        let reference = SourceRef { plural, namespace, name, optional };
        let found = self.sources.entries(reference, SourceFreshness::Fresh).await?;
        match found.get(key) {
            Some(value) => Ok(Some(lossy_text(value))),
            None if optional => Ok(None),
            None => {
                let kind = resource_table::find("", plural).expect("a built-in kind").kind();
                Err(format!("couldn't find key {key} in {kind} {namespace}/{name}"))
            }
        }
    }

    fn field_value(&self, object: &Object, path: &str, pod_ip: &str) -> Result<String, String> {
        let address = || if pod_ip.is_empty() { self.node_address.to_string() } else { pod_ip.to_owned() };
        match path {
            "spec.nodeName" => Ok(self.node_name.clone()),
            "spec.serviceAccountName" => Ok(object.text(&["spec", "serviceAccountName"]).to_owned()),
            "status.hostIP" | "status.hostIPs" => Ok(self.node_address.to_string()),
            "status.podIP" | "status.podIPs" => Ok(address()),
            // These maps are only available in volumes.
            "metadata.labels" | "metadata.annotations" => Err(unsupported_field(path)),
            _ => downward_api::metadata_field(object, path).ok_or_else(|| unsupported_field(path)),
        }
    }
}

/// The value of the last variable with this name.
pub(crate) fn find_variable(env: &[(String, String)], name: &str) -> Option<String> {
    env.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.clone())
}

fn lossy_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn unsupported_field(path: &str) -> String {
    format!("fieldRef {path:?} is not supported for containers")
}

/// The variables for the Services of a namespace, if the pod enables service links. Those for
/// `default/kubernetes` are always set: clients find the API with them.
fn service_variables<'a>(
    namespace: &str,
    links: bool,
    services: impl Iterator<Item = &'a Object>,
) -> Vec<(String, String)> {
    let mut env = Vec::new();
    for service in services {
        let is_linked = links && service.namespace() == namespace;
        let api = service.namespace() == "default" && service.name() == "kubernetes";
        let address = service.text(&["spec", "clusterIP"]);
        if !(is_linked || api) || matches!(address, "" | "None") {
            continue;
        }
        let name = service.name().to_uppercase().replace('-', "_");
        let ports = service.get(&["spec", "ports"]).and_then(Value::as_array).cloned().unwrap_or_default();
        env.push((format!("{name}_SERVICE_HOST"), address.to_owned()));
        for (index, port) in ports.iter().enumerate() {
            let number = port["port"].as_u64().unwrap_or_default();
            let protocol = port["protocol"].as_str().unwrap_or("TCP").to_lowercase();
            let url = format!("{protocol}://{address}:{number}");
            if index == 0 {
                env.push((format!("{name}_SERVICE_PORT"), number.to_string()));
                env.push((format!("{name}_PORT"), url.clone()));
            }
            if let Some(port_name) = port["name"].as_str() {
                let port_name = port_name.to_uppercase().replace('-', "_");
                env.push((format!("{name}_SERVICE_PORT_{port_name}"), number.to_string()));
            }
            let base = format!("{name}_PORT_{number}_{}", protocol.to_uppercase());
            env.push((base.clone(), url));
            env.push((format!("{base}_PROTO"), protocol));
            env.push((format!("{base}_PORT"), number.to_string()));
            env.push((format!("{base}_ADDR"), address.to_owned()));
        }
    }
    env
}

/// Replaces `$(NAME)`. Unknown names stay as they are, and `$$` becomes `$`.
pub(crate) fn expand(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> String {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        if let Some(tail) = after.strip_prefix('$') {
            expanded.push('$');
            rest = tail;
        } else if let Some((name, tail)) = after.strip_prefix('(').and_then(|inner| inner.split_once(')')) {
            expanded.push_str(&lookup(name).unwrap_or_else(|| format!("$({name})")));
            rest = tail;
        } else {
            expanded.push('$');
            rest = after;
        }
    }
    expanded.push_str(rest);
    expanded
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::collections::BTreeMap;

    #[test]
    fn variable_references_are_expanded() {
        let lookup = |name: &str| (name == "A").then(|| "1".to_owned());
        for (text, expected) in
            [("x$(A)y", "x1y"), ("$(B)", "$(B)"), ("$$(A)", "$(A)"), ("$A $", "$A $"), ("$(A", "$(A")]
        {
            assert_eq!(expand(text, &lookup), expected);
        }
    }

    #[test]
    fn service_variables_are_those_of_kubernetes() {
        let service = json!({"metadata": {"name": "my-redis", "namespace": "default"},
            "spec": {"clusterIP": "10.43.0.20", "ports": [{"name": "main", "port": 6379}]}});
        let service = Object::from_json(service.to_string().as_bytes()).expect("an object");
        let output: BTreeMap<String, String> =
            service_variables("default", true, [&service].into_iter()).into_iter().collect();
        let value = |name: &str| output.get(name).map(String::as_str);
        assert_eq!(value("MY_REDIS_SERVICE_HOST"), Some("10.43.0.20"));
        assert_eq!(value("MY_REDIS_SERVICE_PORT_MAIN"), Some("6379"));
        assert_eq!(value("MY_REDIS_PORT_6379_TCP"), Some("tcp://10.43.0.20:6379"));
        assert_eq!(service_variables("other", true, [&service].into_iter()), []);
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
            let env = service_variables("shop", links, all.iter()).into_iter();
            env.map(|(name, _)| name).filter(|name| name.ends_with("_SERVICE_HOST")).collect::<Vec<_>>()
        };
        assert_eq!(hosts(false), ["KUBERNETES_SERVICE_HOST"]);
        let expected = ["KUBERNETES_SERVICE_HOST", "REDIS_SERVICE_HOST", "KUBERNETES_SERVICE_HOST"];
        assert_eq!(hosts(true), expected, "the Service in the pod's namespace comes last and wins");
    }
}
