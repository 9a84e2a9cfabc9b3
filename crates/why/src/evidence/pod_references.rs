//! Finds the ConfigMaps, Secrets and PersistentVolumeClaims that a pod or pod template refers to.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::well_known::TOKEN_VOLUME_PREFIX;

use super::json_fields::{items, object_items, text};

/// A reference to an object.
pub(crate) struct ObjectReference<'a> {
    /// `ConfigMap`, `Secret` or `PersistentVolumeClaim`.
    pub(crate) kind: &'static str,
    pub(crate) name: &'a str,
    /// The referenced key, if it is a single one.
    pub(crate) key: Option<&'a str>,
    /// Whether the object may be missing.
    pub(crate) optional: bool,
    /// The container with the reference. `None` for references of the whole pod.
    pub(crate) container: Option<&'a str>,
    /// The referring field: `its environment variable GREETING`, `its volume config`.
    pub(crate) field: String,
}

/// All references of a pod in the order of its manifest.
pub(crate) fn references(pod: &Object) -> Vec<ObjectReference<'_>> {
    pod.get(&["spec"]).map(spec_references).unwrap_or_default()
}

/// All references of a pod spec.
pub(crate) fn spec_references(spec: &Value) -> Vec<ObjectReference<'_>> {
    let mut references: Vec<ObjectReference<'_>> = Vec::new();
    for container in items(spec, "/initContainers").chain(items(spec, "/containers")) {
        variable_references(container, &mut references);
    }
    // The node fills the token volume without its ConfigMap.
    for volume in
        items(spec, "/volumes").filter(|volume| !text(volume, "/name").starts_with(TOKEN_VOLUME_PREFIX))
    {
        volume_references(volume, &mut references);
    }
    for secret in items(spec, "/imagePullSecrets") {
        let field = "its imagePullSecrets".to_owned();
        let name = text(secret, "/name");
        references.push(ObjectReference {
            kind: "Secret",
            name,
            key: None,
            optional: true,
            container: None,
            field,
        });
    }
    references
}

fn is_optional(source: &Value) -> bool {
    source.get("optional") == Some(&Value::Bool(true))
}

fn variable_references<'a>(container: &'a Value, references: &mut Vec<ObjectReference<'a>>) {
    let name = text(container, "/name");
    for (kind, field) in [("ConfigMap", "configMapRef"), ("Secret", "secretRef")] {
        for source in items(container, "/envFrom").filter_map(|source| source.get(field)) {
            references.push(ObjectReference {
                kind,
                name: text(source, "/name"),
                key: None,
                optional: is_optional(source),
                container: Some(name),
                field: "its envFrom".to_owned(),
            });
        }
    }
    for variable in items(container, "/env") {
        for (kind, pointer) in
            [("ConfigMap", "/valueFrom/configMapKeyRef"), ("Secret", "/valueFrom/secretKeyRef")]
        {
            let Some(source) = variable.pointer(pointer) else { continue };
            references.push(ObjectReference {
                kind,
                name: text(source, "/name"),
                key: Some(text(source, "/key")),
                optional: is_optional(source),
                container: Some(name),
                field: format!("its environment variable {}", text(variable, "/name")),
            });
        }
    }
}

fn volume_references<'a>(volume: &'a Value, references: &mut Vec<ObjectReference<'a>>) {
    let projected = items(volume, "/projected/sources");
    let description = format!("its volume {}", text(volume, "/name"));
    for source in std::iter::once(volume).chain(projected) {
        for (kind, field, name) in [
            ("ConfigMap", "configMap", "/name"),
            ("Secret", "secret", "/secretName"),
            ("Secret", "secret", "/name"),
            ("PersistentVolumeClaim", "persistentVolumeClaim", "/claimName"),
        ] {
            let Some(reference) = source.get(field).filter(|reference| !text(reference, name).is_empty())
            else {
                continue;
            };
            let keys: Vec<&str> = items(reference, "/items").map(|item| text(item, "/key")).collect();
            let keys = if keys.is_empty() { vec![None] } else { keys.into_iter().map(Some).collect() };
            references.extend(keys.into_iter().map(|key| ObjectReference {
                kind,
                name: text(reference, name),
                key,
                optional: is_optional(reference),
                container: None,
                field: description.clone(),
            }));
        }
    }
}

/// Whether an Ingress uses the certificate of a Secret.
pub(crate) fn ingress_uses_secret(ingress: &Object, secret: &str) -> bool {
    object_items(ingress, &["spec", "tls"]).any(|tls| text(tls, "/secretName") == secret)
}
