//! The folder with `token`, `ca.crt` and `namespace` that Kubernetes mounts into every pod.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::core::v1::Container;
use xebec_api::resource_table;

use super::atomic_writer::{self, VolumeFile, VolumeFiles};
use super::{secret_memory, token};
use crate::pod::model::BoundPod;
use crate::run::Agent;

/// The path in containers.
pub(super) const FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// A user's volume cannot have this name.
pub(super) const VOLUME: &str = ".kube-api-access";
/// The token's life as in Kubernetes: an hour, plus a few seconds that mark these tokens.
const SECONDS: i64 = 3607;

/// Whether a container gets the folder. It does not if it has a mount of its own there, or if the pod or its
/// ServiceAccount disables it.
///
/// # Errors
/// The ServiceAccount cannot be read.
pub(super) async fn is_wanted(
    agent: &Agent,
    bound: &BoundPod,
    container: &Container,
) -> Result<bool, String> {
    let mut mounts = container.volume_mounts.iter().flatten();
    if mounts.any(|mount| Path::new(&mount.mount_path) == Path::new(FOLDER)) {
        return Ok(false);
    }
    if let Some(setting) = bound.pod.spec.as_ref().and_then(|spec| spec.automount_service_account_token) {
        return Ok(setting);
    }
    if is_written(agent, bound) {
        // Another container of the pod has it.
        return Ok(true);
    }
    let uid = bound.object.uid();
    if let Some(known) = agent.volumes.automounts.get(uid) {
        return Ok(known);
    }
    let row = resource_table::find("", "serviceaccounts").expect("a built-in kind");
    let name = token::account(&bound.object);
    let account = agent.client.find(row, bound.object.namespace(), name).await;
    let account = account.map_err(|error| format!("ServiceAccount {name:?}: {}", error.message))?;
    let wants =
        account.is_none_or(|account| account.get(&["automountServiceAccountToken"]) != Some(&false.into()));
    agent.volumes.automounts.put(uid, wants);
    Ok(wants)
}

/// The ServiceAccounts' settings from the start of each pod. They apply for the pod's whole life, even while
/// no master is reachable.
#[derive(Default)]
pub(super) struct AutomountSettings(Mutex<BTreeMap<String, bool>>);

impl AutomountSettings {
    fn get(&self, uid: &str) -> Option<bool> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(uid).copied()
    }

    fn put(&self, uid: &str, wants: bool) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(uid.to_owned(), wants);
    }

    /// Removes the entry of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(uid);
    }
}

/// Whether the folder is mounted into a container: it exists, and the container has no mount of its own
/// there.
pub(super) fn is_mounted(agent: &Agent, bound: &BoundPod, container: &Container) -> bool {
    let mut mounts = container.volume_mounts.iter().flatten();
    is_written(agent, bound) && !mounts.any(|mount| Path::new(&mount.mount_path) == Path::new(FOLDER))
}

fn is_written(agent: &Agent, bound: &BoundPod) -> bool {
    secret_memory::filled_path(agent, bound, VOLUME).is_ok_and(|path| atomic_writer::is_written(&path))
}

pub(super) async fn files(agent: &Agent, bound: &BoundPod) -> Result<VolumeFiles, String> {
    let token = token::current(agent, &bound.object, "", SECONDS).await?;
    let ca = agent.config.data_dir.join("pki/ca.crt");
    let ca = std::fs::read(&ca).map_err(|error| format!("{}: {error}", ca.display()))?;
    let namespace = bound.object.namespace().as_bytes().to_vec();
    let file = |name: &str, bytes| (PathBuf::from(name), VolumeFile { bytes, mode: 0o644 });
    Ok(VolumeFiles::from([
        file("token", token.into_bytes()),
        file("ca.crt", ca),
        file("namespace", namespace),
    ]))
}
