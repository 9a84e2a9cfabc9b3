//! Reads the files of volumes whose contents come from the API: ConfigMaps, Secrets, the downward API,
//! tokens, and projections of these.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{
    DownwardAPIVolumeFile, KeyToPath, ServiceAccountTokenProjection, Volume, VolumeProjection,
};
use xebec_api::well_known::{ROOT_CA_CONFIG_MAP, TOKEN_VOLUME_PREFIX};

use super::atomic_writer::{VolumeFile, VolumeFiles};
use super::token::{self, TokenCache};
use crate::node::capacity::CapacityReader;
use crate::pod::model::BoundPod;
use crate::pod::references::config_sources::{SourceCache, SourceEntries, SourceFreshness, SourceRef};
use crate::pod::references::downward_api;

/// The default file mode of Kubernetes.
const DEFAULT_MODE: u32 = 0o644;

/// The sources of volume contents.
pub(super) struct ApiContents {
    pub(super) sources: Arc<SourceCache>,
    pub(super) tokens: Arc<TokenCache>,
    pub(super) resources: CapacityReader,
    pub(super) ca_certificate: PathBuf,
}

impl ApiContents {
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
            let mode = mode(map.default_mode);
            let items = map.items.as_deref();
            return reader.source_files("configmaps", &map.name, map.optional, items, mode).await.map(Some);
        }
        if let Some(secret) = &volume.secret {
            let name = secret.secret_name.clone().unwrap_or_default();
            let (items, mode) = (secret.items.as_deref(), mode(secret.default_mode));
            return reader.source_files("secrets", &name, secret.optional, items, mode).await.map(Some);
        }
        if let Some(fields) = &volume.downward_api {
            let files = fields.items.as_deref().unwrap_or_default();
            return reader.fields(files, mode(fields.default_mode)).map(Some);
        }
        let Some(projected) = &volume.projected else { return Ok(None) };
        let mut files = VolumeFiles::new();
        for source in projected.sources.iter().flatten() {
            files.extend(reader.projection(source, mode(projected.default_mode)).await?);
        }
        Ok(Some(files))
    }
}

fn mode(mode: Option<i32>) -> u32 {
    mode.and_then(|mode| u32::try_from(mode).ok()).unwrap_or(DEFAULT_MODE)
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
        default_mode: u32,
    ) -> Result<VolumeFiles, String> {
        let optional = optional.unwrap_or(false);
        let reference = SourceRef { plural, namespace: self.bound.object.namespace(), name, optional };
        let entries = self.entries(reference).await?;
        let files = select_items(entries, items, default_mode, optional);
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

    fn fields(&self, items: &[DownwardAPIVolumeFile], default_mode: u32) -> Result<VolumeFiles, String> {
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
            let mode = item.mode.map_or(default_mode, |item_mode| mode(Some(item_mode)));
            files.insert(path_in_volume(&item.path)?, VolumeFile { bytes: value.into_bytes(), mode });
        }
        Ok(files)
    }

    async fn projection(&self, source: &VolumeProjection, mode: u32) -> Result<VolumeFiles, String> {
        if let Some(map) = &source.config_map {
            return self
                .source_files("configmaps", &map.name, map.optional, map.items.as_deref(), mode)
                .await;
        }
        if let Some(secret) = &source.secret {
            return self
                .source_files("secrets", &secret.name, secret.optional, secret.items.as_deref(), mode)
                .await;
        }
        if let Some(fields) = &source.downward_api {
            return self.fields(fields.items.as_deref().unwrap_or_default(), mode);
        }
        if let Some(token) = &source.service_account_token {
            return self.token(token, mode).await;
        }
        Err(format!("volume {:?}: this type of projected source is not supported yet", self.volume))
    }

    async fn token(
        &self,
        projection: &ServiceAccountTokenProjection,
        mode: u32,
    ) -> Result<VolumeFiles, String> {
        let audience = projection.audience.as_deref().unwrap_or_default();
        let seconds = projection.expiration_seconds.unwrap_or(token::DEFAULT_SECONDS);
        let token = self.api.tokens.current(&self.bound.object, audience, seconds).await?;
        Ok(VolumeFiles::from([(
            path_in_volume(&projection.path)?,
            VolumeFile { bytes: token.into_bytes(), mode },
        )]))
    }
}

/// Returns every entry under its key, or the selected items under their paths.
fn select_items(
    mut entries: SourceEntries,
    items: Option<&[KeyToPath]>,
    default_mode: u32,
    optional: bool,
) -> Result<VolumeFiles, String> {
    let Some(items) = items.filter(|items| !items.is_empty()) else {
        let file = |(key, bytes): (String, Vec<u8>)| {
            Ok((path_in_volume(&key)?, VolumeFile { bytes, mode: default_mode }))
        };
        return entries.into_iter().map(file).collect();
    };
    let mut files = VolumeFiles::new();
    for item in items {
        match entries.get_mut(&item.key) {
            Some(bytes) => {
                let mode = item.mode.map_or(default_mode, |item_mode| mode(Some(item_mode)));
                files.insert(path_in_volume(&item.path)?, VolumeFile { bytes: bytes.clone(), mode });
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
    use serde_json::json;

    fn entries() -> SourceEntries {
        [("a", "1"), ("b", "2")].map(|(key, value)| (key.to_owned(), value.as_bytes().to_vec())).into()
    }

    fn choose(items: serde_json::Value, optional: bool) -> Result<VolumeFiles, String> {
        let items: Vec<KeyToPath> = serde_json::from_value(items).expect("items");
        select_items(entries(), Some(&items), 0o640, optional)
    }

    fn file(path: &str, text: &str, mode: u32) -> (PathBuf, VolumeFile) {
        (path.into(), VolumeFile { bytes: text.into(), mode })
    }

    #[test]
    fn items_select_names_and_modes() {
        let both = VolumeFiles::from([file("a", "1", 0o640), file("b", "2", 0o640)]);
        assert_eq!(select_items(entries(), None, 0o640, false), Ok(both));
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
