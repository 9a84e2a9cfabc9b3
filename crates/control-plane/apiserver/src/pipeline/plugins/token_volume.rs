//! Mounts the ServiceAccount's token, the cluster's CA and the namespace into the containers of a new
//! pod. Running it twice changes nothing more.

use std::path::Path;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::pod::spec;
use xebec_model::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_MOUNT_PATH, TOKEN_SECONDS, TOKEN_VOLUME_PREFIX};
use xebec_model::{Container, container, service_account, volume, volume_mount};

use crate::clock::suffix;
use crate::pipeline::AdmissionContext;
use crate::store::lookup;

/// Adds the volume and its mounts, if the pod wants them.
pub(crate) fn add(admission: &AdmissionContext<'_>, pod: &mut Object) -> Result<(), ApiError> {
    let name = spec::SERVICE_ACCOUNT_NAME.get(pod);
    let account = lookup::try_find(admission.state, "serviceaccounts", pod.namespace(), name)?;
    if is_wanted(pod, account.as_ref()) {
        mount_everywhere(pod);
    }
    Ok(())
}

/// Whether a pod gets a token: the pod's own setting decides, then that of its ServiceAccount.
/// Without either, it gets one.
pub(crate) fn is_wanted(pod: &Object, account: Option<&Object>) -> bool {
    let of_account = || service_account::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(account?);
    spec::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(pod).or_else(of_account).unwrap_or(true)
}

/// Puts the volume back into an update that lacks it, so that a pod's own manifest can replace it.
pub(crate) fn restore(new: &mut Object, old: Option<&Object>) {
    if old.and_then(find_volume).is_some() && find_volume(new).is_none() {
        mount_everywhere(new);
    }
}

fn find_volume(pod: &Object) -> Option<&str> {
    let mut names = spec::VOLUMES.get(pod).map(|volume| volume::NAME.get(volume));
    names.find(|name| name.starts_with(TOKEN_VOLUME_PREFIX))
}

fn mount_everywhere(pod: &mut Object) {
    let existing = find_volume(pod).map(str::to_owned);
    let name = existing.clone().unwrap_or_else(|| volume_name(pod.uid()));
    let mut is_used = false;
    for field in [spec::INIT_CONTAINERS, spec::CONTAINERS] {
        for container in field.items_mut(pod).filter(|container| !has_token_mount(container)) {
            let mount = json!({"name": name, "mountPath": TOKEN_MOUNT_PATH, "readOnly": true});
            container::VOLUME_MOUNTS.push(container, mount);
            is_used = true;
        }
    }
    if is_used && existing.is_none() {
        spec::VOLUMES.push(pod, volume(&name));
    }
}

/// The name follows from the uid, so a create that is decided again shows webhooks the same pod.
fn volume_name(uid: &str) -> String {
    let seed = uid.rsplit('-').next().and_then(|digits| u64::from_str_radix(digits, 16).ok());
    format!("{TOKEN_VOLUME_PREFIX}{}", suffix(seed.unwrap_or_default()))
}

pub(crate) fn has_token_mount(container: &Container) -> bool {
    let mut mounts = container::VOLUME_MOUNTS.get(container);
    mounts.any(|mount| Path::new(volume_mount::MOUNT_PATH.get(mount)) == Path::new(TOKEN_MOUNT_PATH))
}

fn volume(name: &str) -> Value {
    let namespace = json!({"apiVersion": "v1", "fieldPath": "metadata.namespace"});
    json!({"name": name, "projected": {"defaultMode": 0o644, "sources": [
        {"serviceAccountToken": {"path": "token", "expirationSeconds": TOKEN_SECONDS}},
        {"configMap": {"name": ROOT_CA_CONFIG_MAP, "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": namespace}]}},
    ]}})
}
