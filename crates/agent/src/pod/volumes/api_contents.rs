//! Reads the files of volumes whose contents come from the API: ConfigMaps, Secrets, the downward API,
//! tokens, certificates, and projections of these.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{
    DownwardAPIVolumeFile, KeyToPath, PodCertificateProjection, ServiceAccountTokenProjection, Volume,
    VolumeProjection,
};
use xebec_api::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_VOLUME_PREFIX};
use xebec_client::Client;

use super::atomic_writer::VolumeFiles;
use super::file_access::FileAccess;
use super::pod_certificates::PodCertificates;
use super::token::{self, TokenCache};
use super::trust_bundles::TrustBundles;
use crate::clock::Clock;
use crate::node::capacity::CapacityReader;
use crate::pod::model::BoundPod;
use crate::pod::references::config_sources::{SourceCache, SourceEntries, SourceFreshness, SourceRef};
use crate::pod::references::downward_api;

/// The sources of volume contents.
pub(super) struct ApiContents {
    pub(super) tokens: Arc<TokenCache>,
    sources: Arc<SourceCache>,
    trust_bundles: TrustBundles,
    certificates: PodCertificates,
    resources: CapacityReader,
    ca_certificate: PathBuf,
}

impl ApiContents {
    pub(super) fn new(
        client: &Client,
        clock: &Clock,
        sources: Arc<SourceCache>,
        resources: CapacityReader,
        ca_certificate: PathBuf,
    ) -> Self {
        let tokens = Arc::new(TokenCache::new(client.clone(), clock.clone()));
        let trust_bundles = TrustBundles::new(client.clone());
        let certificates = PodCertificates::new(client.clone(), clock.clone());
        Self { tokens, sources, trust_bundles, certificates, resources, ca_certificate }
    }

    /// Returns the current files of a volume; `None` for other kinds of volumes.
    ///
    /// # Errors
    /// What is missing or invalid.
    pub(super) async fn volume_files(
        &self,
        bound: &BoundPod,
        volume: &Volume,
        freshness: SourceFreshness,
    ) -> Result<Option<VolumeFiles>, String> {
        let reader = ContentsReader { api: self, bound, freshness, volume: &volume.name };
        if let Some(map) = &volume.config_map {
            let access = FileAccess::DEFAULT.with(map.default_mode, map.default_user);
            let items = map.items.as_deref();
            return reader.source_files("configmaps", &map.name, map.optional, items, access).await.map(Some);
        }
        if let Some(secret) = &volume.secret {
            let access = FileAccess::DEFAULT.with(secret.default_mode, secret.default_user);
            let (name, items) = (secret.secret_name.as_deref().unwrap_or_default(), secret.items.as_deref());
            return reader.source_files("secrets", name, secret.optional, items, access).await.map(Some);
        }
        if let Some(fields) = &volume.downward_api {
            let access = FileAccess::DEFAULT.with(fields.default_mode, fields.default_user);
            return reader.fields(fields.items.as_deref().unwrap_or_default(), access).map(Some);
        }
        let Some(projected) = &volume.projected else { return Ok(None) };
        let access = FileAccess::DEFAULT.with(projected.default_mode, projected.default_user);
        let mut files = VolumeFiles::new();
        for (index, source) in projected.sources.iter().flatten().enumerate() {
            files.extend(reader.projection(source, index, access).await?);
        }
        Ok(Some(files))
    }

    /// Removes the credentials of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.tokens.forget(uid);
        self.certificates.forget(uid);
    }
}

/// Reads the contents of one volume.
struct ContentsReader<'a> {
    api: &'a ApiContents,
    bound: &'a BoundPod,
    freshness: SourceFreshness,
    volume: &'a str,
}

impl ContentsReader<'_> {
    async fn source_files(
        &self,
        plural: &'static str,
        name: &str,
        optional: Option<bool>,
        items: Option<&[KeyToPath]>,
        access: FileAccess,
    ) -> Result<VolumeFiles, String> {
        let optional = optional.unwrap_or(false);
        let reference = SourceRef { plural, namespace: self.bound.object.namespace(), name, optional };
        let entries = self.entries(reference).await?;
        let files = select_items(entries, items, access, optional);
        files.map_err(|cause| format!("volume {:?}: {plural} {name:?}: {cause}", self.volume))
    }

    /// The token volume takes the CA from this node's disk, so that containers restart without a master.
    async fn entries(&self, reference: SourceRef<'_>) -> Result<SourceEntries, String> {
        let is_root_ca = (reference.plural, reference.name) == ("configmaps", ROOT_CA_CONFIG_MAP);
        if !is_root_ca || !self.volume.starts_with(TOKEN_VOLUME_PREFIX) {
            return self.api.sources.entries(reference, self.freshness).await;
        }
        let path = &self.api.ca_certificate;
        let ca = std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(SourceEntries::from([("ca.crt".to_owned(), ca)]))
    }

    fn fields(&self, items: &[DownwardAPIVolumeFile], access: FileAccess) -> Result<VolumeFiles, String> {
        let mut files = VolumeFiles::new();
        for item in items {
            let value = if let Some(field) = &item.field_ref {
                let value = downward_api::metadata_field(&self.bound.object, &field.field_path);
                value.ok_or_else(|| format!("fieldRef {:?} is not supported in volumes", field.field_path))?
            } else if let Some(field) = &item.resource_field_ref {
                downward_api::resource_field(&self.bound.pod, "", field, self.api.resources.default_limits())?
            } else {
                return Err(format!("volume {:?}: {:?} has no field reference", self.volume, item.path));
            };
            files.insert(path_in_volume(&item.path)?, access.with(item.mode, item.user).file(value));
        }
        Ok(files)
    }

    async fn projection(
        &self,
        source: &VolumeProjection,
        index: usize,
        access: FileAccess,
    ) -> Result<VolumeFiles, String> {
        if let Some(map) = &source.config_map {
            let items = map.items.as_deref();
            return self.source_files("configmaps", &map.name, map.optional, items, access).await;
        }
        if let Some(secret) = &source.secret {
            let items = secret.items.as_deref();
            return self.source_files("secrets", &secret.name, secret.optional, items, access).await;
        }
        if let Some(fields) = &source.downward_api {
            return self.fields(fields.items.as_deref().unwrap_or_default(), access);
        }
        if let Some(token) = &source.service_account_token {
            return self.token(token, access.for_credential(token.user)).await;
        }
        if let Some(bundle) = &source.cluster_trust_bundle {
            let file = access.for_credential(bundle.user).file(self.api.trust_bundles.anchors(bundle).await?);
            return Ok(VolumeFiles::from([(path_in_volume(&bundle.path)?, file)]));
        }
        let Some(certificate) = &source.pod_certificate else { return Ok(VolumeFiles::new()) };
        // Few pods need this large future.
        Box::pin(self.certificate(certificate, index, access.for_credential(certificate.user))).await
    }

    async fn token(
        &self,
        projection: &ServiceAccountTokenProjection,
        access: FileAccess,
    ) -> Result<VolumeFiles, String> {
        let audience = projection.audience.as_deref().unwrap_or_default();
        let seconds = projection.expiration_seconds.unwrap_or(token::DEFAULT_SECONDS);
        let token = self.api.tokens.current(&self.bound.object, audience, seconds).await?;
        Ok(VolumeFiles::from([(path_in_volume(&projection.path)?, access.file(token))]))
    }

    async fn certificate(
        &self,
        projection: &PodCertificateProjection,
        index: usize,
        access: FileAccess,
    ) -> Result<VolumeFiles, String> {
        let issued =
            self.api.certificates.current(&self.bound.object, (self.volume, index), projection).await?;
        let contents = [
            (&projection.credential_bundle_path, format!("{}{}", issued.key, issued.chain)),
            (&projection.key_path, issued.key),
            (&projection.certificate_chain_path, issued.chain),
        ];
        let wanted = contents.into_iter().filter_map(|(path, text)| Some((path.as_deref()?, text)));
        wanted.map(|(path, text)| Ok((path_in_volume(path)?, access.file(text)))).collect()
    }
}

/// Returns every entry under its key, or the selected items under their paths.
fn select_items(
    entries: SourceEntries,
    items: Option<&[KeyToPath]>,
    access: FileAccess,
    optional: bool,
) -> Result<VolumeFiles, String> {
    let Some(items) = items.filter(|items| !items.is_empty()) else {
        return entries
            .into_iter()
            .map(|(key, bytes)| Ok((path_in_volume(&key)?, access.file(bytes))))
            .collect();
    };
    let mut files = VolumeFiles::new();
    for item in items {
        match entries.get(&item.key) {
            Some(bytes) => {
                files.insert(
                    path_in_volume(&item.path)?,
                    access.with(item.mode, item.user).file(bytes.clone()),
                );
            }
            None if optional => {}
            None => return Err(format!("references non-existent config key: {}", item.key)),
        }
    }
    Ok(files)
}

/// Checks that a path stays inside its volume and does not start with `..`, which the agent reserves.
fn path_in_volume(path: &str) -> Result<PathBuf, String> {
    let parsed = Path::new(path);
    let stays_inside = parsed.components().all(|part| matches!(part, Component::Normal(_)));
    if path.is_empty() || !stays_inside || path.starts_with("..") {
        return Err(format!("path {path:?} must stay inside its volume"));
    }
    Ok(parsed.to_owned())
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
        [("a", "1"), ("b", "2")].map(|(key, value)| (key.to_owned(), value.as_bytes().to_vec())).into()
    }

    fn choose(items: serde_json::Value, optional: bool) -> Result<VolumeFiles, String> {
        let items: Vec<KeyToPath> = serde_json::from_value(items).expect("items");
        select_items(entries(), Some(&items), access(), optional)
    }

    fn file(path: &str, text: &str, mode: u32) -> (PathBuf, VolumeFile) {
        (path.into(), VolumeFile { bytes: text.into(), mode, owner: None })
    }

    #[test]
    fn items_select_names_and_modes() {
        let both = VolumeFiles::from([file("a", "1", 0o640), file("b", "2", 0o640)]);
        assert_eq!(select_items(entries(), None, access(), false), Ok(both));
        let selected =
            choose(json!([{"key": "a", "path": "x/y"}, {"key": "b", "path": "b", "mode": 256}]), false);
        assert_eq!(selected, Ok(VolumeFiles::from([file("x/y", "1", 0o640), file("b", "2", 0o400)])));
    }

    #[test]
    fn invalid_values_are_named_in_errors() {
        let missing = json!([{"key": "c", "path": "c"}]);
        assert_eq!(choose(missing.clone(), true), Ok(VolumeFiles::new()));
        assert_eq!(choose(missing, false), Err("references non-existent config key: c".into()));
        for path in ["/etc", "../up", "a/../..", "..data", ""] {
            let outcome = choose(json!([{"key": "a", "path": path}]), false);
            assert_eq!(outcome, Err(format!("path {path:?} must stay inside its volume")));
        }
    }
}
