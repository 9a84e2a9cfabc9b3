//! Reads the files of volumes whose contents come from the API: ConfigMaps, Secrets, the downward API,
//! tokens, certificates, and projections of these.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use k8s_openapi::api::core::v1::{
    DownwardAPIVolumeFile, KeyToPath, PodCertificateProjection, ServiceAccountTokenProjection, Volume,
    VolumeProjection,
};
use xebec_client::Client;
use xebec_model::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_VOLUME_PREFIX};

use super::atomic_writer::VolumeFiles;
use super::bounded_files::{BoundedFiles, ContentsError};
use super::file_access::FileAccess;
use super::pod_certificates::PodCertificates;
use super::token::{self, TokenCache};
use super::trust_bundles::TrustBundles;
use crate::clock::Clock;
use crate::node::capacity::{CapacityReader, DefaultLimits};
use crate::pod::model::BoundPod;
use crate::pod::references::config_sources::SourceEntries;
use crate::pod::references::downward_api;
use crate::pod::references::source_reader::{SourceReader, SourceRef};

/// The sources of volume contents.
pub(super) struct ApiContents {
    pub(super) tokens: Arc<TokenCache>,
    trust_bundles: TrustBundles,
    certificates: PodCertificates,
    resources: CapacityReader,
    ca_certificate: PathBuf,
}

impl ApiContents {
    pub(super) fn new(
        client: &Client,
        clock: &Clock,
        resources: CapacityReader,
        ca_certificate: PathBuf,
    ) -> Self {
        let tokens = Arc::new(TokenCache::new(client.clone(), clock.clone()));
        let trust_bundles = TrustBundles::new(client.clone());
        let certificates = PodCertificates::new(client.clone(), clock.clone());
        Self { tokens, trust_bundles, certificates, resources, ca_certificate }
    }

    /// Collects the current files of a volume in `files`; `None` for other kinds of volumes.
    ///
    /// # Errors
    /// What is missing, invalid or too large.
    pub(super) async fn volume_files(
        &self,
        bound: &BoundPod,
        volume: &Volume,
        sources: &mut SourceReader<'_>,
        files: BoundedFiles,
    ) -> Result<Option<VolumeFiles>, ContentsError> {
        let mut reader = ContentsReader {
            api: self,
            bound,
            volume: &volume.name,
            sources,
            files,
            fields: BTreeMap::new(),
            default_limits: None,
        };
        if let Some(map) = &volume.config_map {
            let access = FileAccess::DEFAULT.with(map.default_mode, map.default_user);
            reader
                .add_source(SourceRef::config_map(&map.name, map.optional), map.items.as_deref(), access)
                .await?;
        } else if let Some(secret) = &volume.secret {
            let access = FileAccess::DEFAULT.with(secret.default_mode, secret.default_user);
            let reference =
                SourceRef::secret(secret.secret_name.as_deref().unwrap_or_default(), secret.optional);
            reader.add_source(reference, secret.items.as_deref(), access).await?;
        } else if let Some(fields) = &volume.downward_api {
            let access = FileAccess::DEFAULT.with(fields.default_mode, fields.default_user);
            reader.add_fields(fields.items.as_deref().unwrap_or_default(), access)?;
        } else if let Some(projected) = &volume.projected {
            let access = FileAccess::DEFAULT.with(projected.default_mode, projected.default_user);
            for (index, source) in projected.sources.iter().flatten().enumerate() {
                reader.add_projection(source, index, access).await?;
            }
        } else {
            return Ok(None);
        }
        Ok(Some(reader.files.into_files()))
    }

    /// Removes the credentials of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.tokens.forget(uid);
        self.certificates.forget(uid);
    }
}

/// Reads the contents of one volume.
struct ContentsReader<'a, 'sources> {
    api: &'a ApiContents,
    bound: &'a BoundPod,
    volume: &'a str,
    sources: &'a mut SourceReader<'sources>,
    files: BoundedFiles,
    /// The pod's fields by their path, so that files of the same field share its bytes.
    fields: BTreeMap<String, Bytes>,
    /// Measured on first use.
    default_limits: Option<DefaultLimits>,
}

impl ContentsReader<'_, '_> {
    async fn add_source(
        &mut self,
        reference: SourceRef<'_>,
        items: Option<&[KeyToPath]>,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        let SourceRef { plural, name, optional } = reference;
        let entries = self.entries(reference).await?;
        add_items(&mut self.files, &entries, items, access, optional).map_err(|error| match error {
            ContentsError::Other(cause) => {
                ContentsError::Other(format!("volume {:?}: {plural} {name:?}: {cause}", self.volume))
            }
            error => error,
        })
    }

    /// The token volume takes the CA from this node's disk, so that containers restart without a master.
    async fn entries(&mut self, reference: SourceRef<'_>) -> Result<Arc<SourceEntries>, ContentsError> {
        let is_root_ca = (reference.plural, reference.name) == ("configmaps", ROOT_CA_CONFIG_MAP);
        if !is_root_ca || !self.volume.starts_with(TOKEN_VOLUME_PREFIX) {
            return Ok(self.sources.entries(reference).await?);
        }
        let path = &self.api.ca_certificate;
        let ca = std::fs::read(path)
            .map_err(|error| ContentsError::Other(format!("{}: {error}", path.display())))?;
        Ok(Arc::new([("ca.crt".to_owned(), ca.into())].into()))
    }

    fn add_fields(
        &mut self,
        items: &[DownwardAPIVolumeFile],
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        for item in items {
            let value = if let Some(field) = &item.field_ref {
                self.metadata_field(&field.field_path)?
            } else if let Some(field) = &item.resource_field_ref {
                let limits = *self.default_limits.get_or_insert_with(|| self.api.resources.default_limits());
                downward_api::resource_field(&self.bound.pod, "", field, limits)
                    .map_err(ContentsError::Other)?
                    .into()
            } else {
                let message = format!("volume {:?}: {:?} has no field reference", self.volume, item.path);
                return Err(ContentsError::Other(message));
            };
            self.files.insert(&item.path, access.with(item.mode, item.user).file(value))?;
        }
        Ok(())
    }

    fn metadata_field(&mut self, path: &str) -> Result<Bytes, ContentsError> {
        if let Some(value) = self.fields.get(path) {
            return Ok(value.clone());
        }
        let value = downward_api::metadata_field(&self.bound.object, path)
            .ok_or_else(|| ContentsError::Other(format!("fieldRef {path:?} is not supported in volumes")))?;
        Ok(self.fields.entry(path.to_owned()).or_insert(value.into()).clone())
    }

    async fn add_projection(
        &mut self,
        source: &VolumeProjection,
        index: usize,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        if let Some(map) = &source.config_map {
            let reference = SourceRef::config_map(&map.name, map.optional);
            return self.add_source(reference, map.items.as_deref(), access).await;
        }
        if let Some(secret) = &source.secret {
            let reference = SourceRef::secret(&secret.name, secret.optional);
            return self.add_source(reference, secret.items.as_deref(), access).await;
        }
        if let Some(fields) = &source.downward_api {
            return self.add_fields(fields.items.as_deref().unwrap_or_default(), access);
        }
        if let Some(token) = &source.service_account_token {
            return self.add_token(token, access.for_credential(token.user)).await;
        }
        if let Some(bundle) = &source.cluster_trust_bundle {
            let anchors = self.api.trust_bundles.anchors(bundle).await.map_err(ContentsError::Other)?;
            return self.files.insert(&bundle.path, access.for_credential(bundle.user).file(anchors));
        }
        let Some(certificate) = &source.pod_certificate else { return Ok(()) };
        // Few pods need this large future.
        Box::pin(self.add_certificate(certificate, index, access.for_credential(certificate.user))).await
    }

    async fn add_token(
        &mut self,
        projection: &ServiceAccountTokenProjection,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        let audience = projection.audience.as_deref().unwrap_or_default();
        let seconds = projection.expiration_seconds.unwrap_or(token::DEFAULT_SECONDS);
        let token = self.api.tokens.current(&self.bound.object, audience, seconds).await;
        self.files.insert(&projection.path, access.file(token.map_err(ContentsError::Other)?))
    }

    async fn add_certificate(
        &mut self,
        projection: &PodCertificateProjection,
        index: usize,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        let issued =
            self.api.certificates.current(&self.bound.object, (self.volume, index), projection).await;
        let issued = issued.map_err(ContentsError::Other)?;
        let contents = [
            (&projection.credential_bundle_path, format!("{}{}", issued.key, issued.chain)),
            (&projection.key_path, issued.key),
            (&projection.certificate_chain_path, issued.chain),
        ];
        let mut wanted = contents.into_iter().filter_map(|(path, text)| Some((path.as_deref()?, text)));
        wanted.try_for_each(|(path, text)| self.files.insert(path, access.file(text)))
    }
}

/// Adds every entry under its key, or the selected items under their paths.
fn add_items(
    files: &mut BoundedFiles,
    entries: &SourceEntries,
    items: Option<&[KeyToPath]>,
    access: FileAccess,
    optional: bool,
) -> Result<(), ContentsError> {
    let Some(items) = items.filter(|items| !items.is_empty()) else {
        return entries.iter().try_for_each(|(key, bytes)| files.insert(key, access.file(bytes.clone())));
    };
    for item in items {
        match entries.get(&item.key) {
            Some(bytes) => files.insert(&item.path, access.with(item.mode, item.user).file(bytes.clone()))?,
            None if optional => {}
            None => {
                return Err(ContentsError::Other(format!(
                    "references non-existent config key: {}",
                    item.key
                )));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pod::volumes::atomic_writer::VolumeFile;
    use serde_json::json;

    fn access() -> FileAccess {
        FileAccess::DEFAULT.with(Some(0o640), None)
    }

    fn entries() -> SourceEntries {
        [("a", "1"), ("b", "2")].map(|(key, value)| (key.to_owned(), Bytes::from(value))).into()
    }

    fn choose(items: serde_json::Value, optional: bool) -> Result<VolumeFiles, ContentsError> {
        let items: Vec<KeyToPath> = serde_json::from_value(items).expect("items");
        let mut files = BoundedFiles::new(0, None);
        add_items(&mut files, &entries(), Some(&items), access(), optional).map(|()| files.into_files())
    }

    fn file(path: &str, text: &str, mode: u32) -> (PathBuf, VolumeFile) {
        (path.into(), VolumeFile { bytes: text.to_owned().into(), mode, owner: None })
    }

    #[test]
    fn items_select_names_and_modes() {
        let both = VolumeFiles::from([file("a", "1", 0o640), file("b", "2", 0o640)]);
        assert_eq!(choose(json!([]), false), Ok(both));
        let selected =
            choose(json!([{"key": "a", "path": "x/y"}, {"key": "b", "path": "b", "mode": 256}]), false);
        assert_eq!(selected, Ok(VolumeFiles::from([file("x/y", "1", 0o640), file("b", "2", 0o400)])));
    }

    #[test]
    fn missing_key_is_named_in_the_error() {
        let missing = json!([{"key": "c", "path": "c"}]);
        assert_eq!(choose(missing.clone(), true), Ok(VolumeFiles::new()));
        let expected = ContentsError::Other("references non-existent config key: c".into());
        assert_eq!(choose(missing, false), Err(expected));
    }
}
