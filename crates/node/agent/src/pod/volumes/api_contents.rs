//! Reads the files of volumes whose contents come from the API: ConfigMaps, Secrets, the downward API,
//! tokens, certificates, and projections of these.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use xebec_client::Client;
use xebec_model::field::{Field, Integer, Items};
use xebec_model::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_VOLUME_PREFIX};
use xebec_model::{
    DownwardApiVolumeFile, KeyToPath, PodCertificateProjection, ServiceAccountTokenProjection, Volume,
    VolumeProjection,
};
use xebec_model::{
    config_map, downward_api_volume_file, key_to_path, pod_certificate_projection,
    service_account_token_projection, volume, volume_projection,
};

use super::atomic_writer::VolumeFiles;
use super::bounded_files::{BoundedFiles, ContentsError};
use super::file_access::FileAccess;
use super::pod_certificates::PodCertificates;
use super::token::{self, TokenCache};
use super::trust_bundles::TrustBundles;
use crate::clock::Clock;
use crate::node::capacity::{CapacityReader, NodeResources};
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
        let tokens = Arc::new(TokenCache::new(client.clone(), clock.clone(), ca_certificate.clone()));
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
        use volume::{config_map, projected, secret};

        let mut reader = ContentsReader {
            api: self,
            bound,
            volume: volume::NAME.get(volume),
            sources,
            files,
            fields: BTreeMap::new(),
            allocatable: None,
        };
        let access = |mode: Field<Volume, Integer>, user: Field<Volume, Integer>| {
            FileAccess::DEFAULT.with(mode.find(volume), user.find(volume))
        };
        if volume::CONFIG_MAP.is_set(volume) {
            let reference =
                SourceRef::config_map(config_map::NAME.get(volume), config_map::OPTIONAL.get(volume));
            let access = access(config_map::DEFAULT_MODE, config_map::DEFAULT_USER);
            reader.add_source(reference, config_map::ITEMS.get(volume), access).await?;
        } else if volume::SECRET.is_set(volume) {
            let reference = SourceRef::secret(secret::SECRET_NAME.get(volume), secret::OPTIONAL.get(volume));
            let access = access(secret::DEFAULT_MODE, secret::DEFAULT_USER);
            reader.add_source(reference, secret::ITEMS.get(volume), access).await?;
        } else if volume::DOWNWARD_API.is_set(volume) {
            let access = access(volume::downward_api::DEFAULT_MODE, volume::downward_api::DEFAULT_USER);
            reader.add_fields(volume::downward_api::ITEMS.get(volume), access)?;
        } else if volume::PROJECTED.is_set(volume) {
            let access = access(projected::DEFAULT_MODE, projected::DEFAULT_USER);
            for (index, source) in projected::SOURCES.get(volume).enumerate() {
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
    allocatable: Option<NodeResources>,
}

impl ContentsReader<'_, '_> {
    async fn add_source(
        &mut self,
        reference: SourceRef<'_>,
        items: Items<'_, KeyToPath>,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        let SourceRef { kind, name, optional } = reference;
        let entries = self.entries(reference).await?;
        add_items(&mut self.files, &entries, items, access, optional).map_err(|error| match error {
            ContentsError::Other(cause) => {
                ContentsError::Other(format!("volume {:?}: {} {name:?}: {cause}", self.volume, kind.plural))
            }
            error => error,
        })
    }

    /// The token volume takes the CA from this node's disk, so that containers restart without a master.
    async fn entries(&mut self, reference: SourceRef<'_>) -> Result<Arc<SourceEntries>, ContentsError> {
        let is_root_ca = (reference.kind, reference.name) == (config_map::KIND, ROOT_CA_CONFIG_MAP);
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
        items: Items<'_, DownwardApiVolumeFile>,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        use downward_api_volume_file::{FIELD_REF, MODE, PATH, RESOURCE_FIELD_REF, USER, field_ref};

        for item in items {
            let path = PATH.get(item);
            let value = if FIELD_REF.is_set(item) {
                self.metadata_field(field_ref::FIELD_PATH.get(item))?
            } else if let Some(field) = RESOURCE_FIELD_REF.find(item) {
                let limits = *self.allocatable.get_or_insert_with(|| self.api.resources.allocatable());
                downward_api::resource_field(&self.bound.object, "", field, limits)
                    .map_err(ContentsError::Other)?
                    .into()
            } else {
                let message = format!("volume {:?}: {path:?} has no field reference", self.volume);
                return Err(ContentsError::Other(message));
            };
            self.files.insert(path, access.with(MODE.find(item), USER.find(item)).file(value))?;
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
        use volume_projection::{self as projection, cluster_trust_bundle, config_map, secret};

        if projection::CONFIG_MAP.is_set(source) {
            let reference =
                SourceRef::config_map(config_map::NAME.get(source), config_map::OPTIONAL.get(source));
            return self.add_source(reference, config_map::ITEMS.get(source), access).await;
        }
        if projection::SECRET.is_set(source) {
            let reference = SourceRef::secret(secret::NAME.get(source), secret::OPTIONAL.get(source));
            return self.add_source(reference, secret::ITEMS.get(source), access).await;
        }
        if projection::DOWNWARD_API.is_set(source) {
            return self.add_fields(projection::downward_api::ITEMS.get(source), access);
        }
        if let Some(token) = projection::SERVICE_ACCOUNT_TOKEN.find(source) {
            return self.add_token(token, access).await;
        }
        if let Some(bundle) = projection::CLUSTER_TRUST_BUNDLE.find(source) {
            let anchors = self.api.trust_bundles.anchors(bundle).await.map_err(ContentsError::Other)?;
            let access = access.for_credential(&self.bound.object, cluster_trust_bundle::USER.find(source));
            return self.files.insert(cluster_trust_bundle::PATH.get(source), access.file(anchors));
        }
        let Some(certificate) = projection::POD_CERTIFICATE.find(source) else { return Ok(()) };
        // Few pods need this large future.
        Box::pin(self.add_certificate(certificate, index, access)).await
    }

    async fn add_token(
        &mut self,
        projection: &ServiceAccountTokenProjection,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        use service_account_token_projection::{AUDIENCE, EXPIRATION_SECONDS, PATH, USER};

        let seconds = EXPIRATION_SECONDS.find(projection).unwrap_or(token::DEFAULT_SECONDS);
        let token = self.api.tokens.current(&self.bound.object, AUDIENCE.get(projection), seconds).await;
        let access = access.for_credential(&self.bound.object, USER.find(projection));
        let token = token.map_err(|error| ContentsError::Other(error.to_string()))?;
        self.files.insert(PATH.get(projection), access.file(token))
    }

    async fn add_certificate(
        &mut self,
        projection: &PodCertificateProjection,
        index: usize,
        access: FileAccess,
    ) -> Result<(), ContentsError> {
        use pod_certificate_projection::{CERTIFICATE_CHAIN_PATH, CREDENTIAL_BUNDLE_PATH, KEY_PATH, USER};

        let access = access.for_credential(&self.bound.object, USER.find(projection));
        let issued =
            self.api.certificates.current(&self.bound.object, (self.volume, index), projection).await;
        let issued = issued.map_err(ContentsError::Other)?;
        let contents = [
            (CREDENTIAL_BUNDLE_PATH, format!("{}{}", issued.key, issued.chain)),
            (KEY_PATH, issued.key),
            (CERTIFICATE_CHAIN_PATH, issued.chain),
        ];
        let mut wanted = contents.into_iter().filter_map(|(path, text)| Some((path.find(projection)?, text)));
        wanted.try_for_each(|(path, text)| self.files.insert(path, access.file(text)))
    }
}

/// Adds every entry under its key, or the selected items under their paths.
fn add_items(
    files: &mut BoundedFiles,
    entries: &SourceEntries,
    items: Items<'_, KeyToPath>,
    access: FileAccess,
    optional: bool,
) -> Result<(), ContentsError> {
    if items.is_empty() {
        return entries.iter().try_for_each(|(key, bytes)| files.insert(key, access.file(bytes.clone())));
    }
    for item in items {
        let key = key_to_path::KEY.get(item);
        let access = access.with(key_to_path::MODE.find(item), key_to_path::USER.find(item));
        match entries.get(key) {
            Some(bytes) => files.insert(key_to_path::PATH.get(item), access.file(bytes.clone()))?,
            None if optional => {}
            None => return Err(ContentsError::Other(format!("references non-existent config key: {key}"))),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pod::volumes::atomic_writer::VolumeFile;
    use xebec_json::json;

    fn access() -> FileAccess {
        FileAccess::DEFAULT.with(Some(0o640), None)
    }

    fn entries() -> SourceEntries {
        [("a", "1"), ("b", "2")].map(|(key, value)| (key.to_owned(), Bytes::from(value))).into()
    }

    fn choose(items: xebec_json::Value, optional: bool) -> Result<VolumeFiles, ContentsError> {
        let volume = Volume::from(json!({"configMap": {"items": items}}));
        let items = volume::config_map::ITEMS.get(&volume);
        let mut files = BoundedFiles::new(0, None);
        add_items(&mut files, &entries(), items, access(), optional).map(|()| files.into_files())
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
