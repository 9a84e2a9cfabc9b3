//! Mounts the ServiceAccount's token, the cluster's CA and the namespace into the containers of a new
//! pod. Running it twice changes nothing more.

use std::path::Path;

use serde_json::{Value, json};
use xebec_api::error::ApiError;
use xebec_api::object::{Object, list};
use xebec_model::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_MOUNT_PATH, TOKEN_SECONDS, TOKEN_VOLUME_PREFIX};
use xebec_state::Key;

use crate::clock::suffix;
use crate::pipeline::AdmissionContext;
use crate::store::codec;

const AUTOMOUNT: &str = "automountServiceAccountToken";

/// Adds the volume and its mounts, unless the pod or else its ServiceAccount opts out.
pub(crate) fn add(admission: &AdmissionContext<'_>, pod: &mut Object) -> Result<(), ApiError> {
    let key = Key::new("serviceaccounts", pod.namespace(), pod.text(&["spec", "serviceAccountName"]));
    let account = admission.state.get(&key).map(codec::decode).transpose()?;
    let of_account = || account.as_ref()?.get(&[AUTOMOUNT])?.as_bool();
    if pod.get(&["spec", AUTOMOUNT]).and_then(Value::as_bool).or_else(of_account).unwrap_or(true) {
        mount_everywhere(pod);
    }
    Ok(())
}

/// Puts the volume back into an update that lacks it, so that a pod's own manifest can replace it.
pub(crate) fn restore(new: &mut Object, old: Option<&Object>) {
    if old.and_then(find_volume).is_some() && find_volume(new).is_none() {
        mount_everywhere(new);
    }
}

fn find_volume(pod: &Object) -> Option<&str> {
    let mut names = list(pod, &["spec", "volumes"]).filter_map(|volume| volume["name"].as_str());
    names.find(|name| name.starts_with(TOKEN_VOLUME_PREFIX))
}

fn mount_everywhere(pod: &mut Object) {
    let existing = find_volume(pod).map(str::to_owned);
    let name = existing.clone().unwrap_or_else(|| volume_name(pod.uid()));
    let Some(spec) = pod.as_map_mut().get_mut("spec") else { return };
    let mut is_used = false;
    for field in ["initContainers", "containers"] {
        let containers = spec.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter(|container| !has_token_mount(container)) {
            push(
                container,
                "volumeMounts",
                json!({"name": name, "mountPath": TOKEN_MOUNT_PATH, "readOnly": true}),
            );
            is_used = true;
        }
    }
    if is_used && existing.is_none() {
        push(spec, "volumes", volume(&name));
    }
}

/// The name follows from the uid, so a create that is decided again shows webhooks the same pod.
fn volume_name(uid: &str) -> String {
    let seed = uid.rsplit('-').next().and_then(|digits| u64::from_str_radix(digits, 16).ok());
    format!("{TOKEN_VOLUME_PREFIX}{}", suffix(seed.unwrap_or_default()))
}

fn has_token_mount(container: &Value) -> bool {
    let mut mounts = container["volumeMounts"].as_array().into_iter().flatten();
    mounts.any(|mount| mount["mountPath"].as_str().map(Path::new) == Some(Path::new(TOKEN_MOUNT_PATH)))
}

fn volume(name: &str) -> Value {
    let namespace = json!({"apiVersion": "v1", "fieldPath": "metadata.namespace"});
    json!({"name": name, "projected": {"defaultMode": 0o644, "sources": [
        {"serviceAccountToken": {"path": "token", "expirationSeconds": TOKEN_SECONDS}},
        {"configMap": {"name": ROOT_CA_CONFIG_MAP, "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": namespace}]}},
    ]}})
}

fn push(parent: &mut Value, field: &str, item: Value) {
    match parent.as_object_mut().map(|parent| parent.entry(field).or_insert(Value::Null)) {
        Some(Value::Array(items)) => items.push(item),
        Some(unset) => *unset = json!([item]),
        None => {}
    }
}
