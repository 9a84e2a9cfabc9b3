//! The objects that the API benchmark writes.

use xebec_json::{Value, json};

/// With its metadata, a ConfigMap then has 0.8 KB.
const VALUE_BYTES: usize = 400;
/// With this many variables or parts, a stored pod has 6 KB and a custom object 5 KB.
const POD_VARIABLES: usize = 26;
const SHIP_PARTS: usize = 60;
/// kube-apiserver has no controller that creates the default one.
pub(crate) const ACCOUNT: &str = "bench";

#[derive(Clone, Copy)]
pub(crate) enum SampleKind {
    ConfigMap,
    Pod,
    Custom,
}

impl SampleKind {
    pub(crate) fn collection(self, namespace: &str) -> String {
        match self {
            Self::ConfigMap => format!("/api/v1/namespaces/{namespace}/configmaps"),
            Self::Pod => format!("/api/v1/namespaces/{namespace}/pods"),
            Self::Custom => format!("/apis/bench.example/v1/namespaces/{namespace}/ships"),
        }
    }

    pub(crate) fn object(self, name: &str) -> Value {
        let metadata = json!({"name": name});
        match self {
            Self::ConfigMap => {
                let data = json!({"value": "x".repeat(VALUE_BYTES)});
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
            }
            Self::Pod => json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec()}),
            Self::Custom => {
                let spec = json!({"parts": named_values(SHIP_PARTS)});
                json!({"apiVersion": "bench.example/v1", "kind": "Ship", "metadata": metadata, "spec": spec})
            }
        }
    }
}

/// No scheduler takes the pod, because the baseline has none.
fn pod_spec() -> Value {
    let container = json!({
        "name": "web", "image": "web:1", "env": named_values(POD_VARIABLES), "ports": [{"containerPort": 8080}],
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}},
    });
    json!({"schedulerName": "none", "serviceAccountName": ACCOUNT, "containers": [container]})
}

fn named_values(count: usize) -> Value {
    (0..count).map(|number| json!({"name": format!("ITEM_{number}"), "value": "x".repeat(48)})).collect()
}

/// The definition of [`SampleKind::Custom`].
pub(crate) fn custom_definition() -> Value {
    let object = |properties: Value| json!({"type": "object", "properties": properties});
    let part = object(json!({"name": {"type": "string"}, "value": {"type": "string", "maxLength": 64}}));
    let schema = object(json!({"spec": object(json!({"parts": {"type": "array", "items": part}}))}));
    json!({
        "metadata": {"name": "ships.bench.example"},
        "spec": {
            "group": "bench.example", "scope": "Namespaced", "names": {"plural": "ships", "kind": "Ship"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}
