//! The folder with `token`, `ca.crt` and `namespace` for pods that earlier masters created. Today's
//! masters put a projected volume into the pod's spec instead.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use xebec_client::Client;
use xebec_model::well_known::{TOKEN_MOUNT_PATH, TOKEN_SECONDS};
use xebec_model::{Container, container, pod, service_account, volume_mount};

use super::atomic_writer::VolumeFiles;
use super::error::VolumeError;
use super::file_access::FileAccess;
use super::sandbox_writer::SandboxWriter;
use super::secret_memory::TOKEN_VOLUME;
use super::token::{self, TokenCache};
use crate::pod::ephemeral::is_ephemeral;
use crate::pod::model::BoundPod;

/// Provides the ServiceAccount folder of each pod.
pub(super) struct ServiceAccountVolume {
    client: Client,
    ca_certificate: PathBuf,
    tokens: Arc<TokenCache>,
    writer: Arc<SandboxWriter>,
    /// The ServiceAccount's automount setting when the pod started, by pod UID. It applies for the pod's
    /// whole life, even while no master is reachable.
    automounts: Mutex<BTreeMap<String, bool>>,
}

impl ServiceAccountVolume {
    pub(super) fn new(
        client: Client,
        ca_certificate: PathBuf,
        tokens: Arc<TokenCache>,
        writer: Arc<SandboxWriter>,
    ) -> Self {
        Self { client, ca_certificate, tokens, writer, automounts: Mutex::default() }
    }

    /// Whether a container gets the folder. It does not if it has a mount of its own there, or if the pod or
    /// its ServiceAccount disables it.
    ///
    /// # Errors
    /// The ServiceAccount cannot be read.
    pub(super) async fn should_mount(
        &self,
        bound: &BoundPod,
        container: &Container,
    ) -> Result<bool, VolumeError> {
        if !may_mount(bound, container) {
            return Ok(false);
        }
        if let Some(setting) = pod::spec::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(&bound.object) {
            return Ok(setting);
        }
        if self.writer.is_written(bound, TOKEN_VOLUME) {
            // Another container of the pod has it.
            return Ok(true);
        }
        let uid = bound.object.uid();
        if let Some(automount) = self.automounts().get(uid).copied() {
            return Ok(automount);
        }
        let name = token::service_account_name(&bound.object);
        let account = self.client.find(service_account::KIND, bound.object.namespace(), name).await;
        let account = account
            .map_err(|source| VolumeError::Request { subject: format!("ServiceAccount {name:?}"), source })?;
        let automount =
            account.and_then(|it| service_account::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(&it)).unwrap_or(true);
        self.automounts().insert(uid.to_owned(), automount);
        Ok(automount)
    }

    /// Whether the folder is mounted into a container: it exists, and the container has no mount of its own
    /// there.
    pub(super) fn is_mounted(&self, bound: &BoundPod, container: &Container) -> bool {
        may_mount(bound, container) && self.writer.is_written(bound, TOKEN_VOLUME)
    }

    /// Writes the folder with a valid token.
    pub(super) async fn write(&self, bound: &BoundPod) -> Result<(), VolumeError> {
        let files = self.files(bound).await?;
        self.writer.write(bound, TOKEN_VOLUME, &files)
    }

    /// Forgets the setting of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.automounts().remove(uid);
    }

    fn automounts(&self) -> MutexGuard<'_, BTreeMap<String, bool>> {
        self.automounts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn files(&self, bound: &BoundPod) -> Result<VolumeFiles, VolumeError> {
        let token = self.tokens.current(&bound.object, "", TOKEN_SECONDS).await?;
        let ca = std::fs::read(&self.ca_certificate).map_err(VolumeError::at(&self.ca_certificate))?;
        let namespace = bound.object.namespace().as_bytes().to_vec();
        let file = |name: &str, bytes: Vec<u8>| (PathBuf::from(name), FileAccess::DEFAULT.file(bytes));
        Ok(VolumeFiles::from([
            ("token".into(), FileAccess::DEFAULT.for_credential(&bound.object, None).file(token)),
            file("ca.crt", ca),
            file("namespace", namespace),
        ]))
    }
}

/// A container's own mount takes the folder's place. An ephemeral container gets only what it asks for.
fn may_mount(bound: &BoundPod, container: &Container) -> bool {
    let mut mounts = container::VOLUME_MOUNTS.get(container);
    !mounts.any(|mount| Path::new(volume_mount::MOUNT_PATH.get(mount)) == Path::new(TOKEN_MOUNT_PATH))
        && !is_ephemeral(&bound.object, container::NAME.get(container))
}
