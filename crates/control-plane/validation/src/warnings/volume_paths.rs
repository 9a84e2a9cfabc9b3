//! Warns about files of a volume with the same path, or with a path inside another file.

use xebec_model::field::{Field, Items, Text};
use xebec_model::{
    DownwardApiVolumeFile, KeyToPath, Volume, VolumeProjection, downward_api_volume_file, key_to_path,
    projected_volume_source, volume, volume_projection,
};

use crate::field_ref::{FieldRef, PathText};

/// The paths of the projected files that are not items of a list.
const SINGLE_FILES: [Field<VolumeProjection, Text>; 5] = [
    volume_projection::service_account_token::PATH,
    volume_projection::cluster_trust_bundle::PATH,
    volume_projection::pod_certificate::CERTIFICATE_CHAIN_PATH,
    volume_projection::pod_certificate::KEY_PATH,
    volume_projection::pod_certificate::CREDENTIAL_BUNDLE_PATH,
];

pub(super) fn check(volume: &FieldRef<'_, Volume>, warnings: &mut Vec<String>) {
    for (source, paths) in [
        (volume::CONFIG_MAP.untyped(), key_paths(volume.get(volume::config_map::ITEMS))),
        (volume::SECRET.untyped(), key_paths(volume.get(volume::secret::ITEMS))),
        (volume::DOWNWARD_API.untyped(), downward_paths(volume.get(volume::downward_api::ITEMS))),
    ] {
        check_paths(&volume.at(source).path, &paths, warnings);
    }
    let projected = volume.at(volume::PROJECTED);
    let mut paths = Vec::new();
    for source in projected.items(projected_volume_source::SOURCES) {
        if source.map().is_some_and(|source| source.values().all(xebec_json::Value::is_null)) {
            warnings.push(format!("{} does not specify a source", source.path));
        }
        paths.extend(key_paths(source.get(volume_projection::config_map::ITEMS)));
        paths.extend(key_paths(source.get(volume_projection::secret::ITEMS)));
        paths.extend(downward_paths(source.get(volume_projection::downward_api::ITEMS)));
        paths.extend(SINGLE_FILES.map(|field| source.get(field)));
    }
    check_paths(&projected.path, &paths, warnings);
}

fn key_paths(items: Items<'_, KeyToPath>) -> Vec<&str> {
    items.map(|item| key_to_path::PATH.get(item)).collect()
}

fn downward_paths(items: Items<'_, DownwardApiVolumeFile>) -> Vec<&str> {
    items.map(|item| downward_api_volume_file::PATH.get(item)).collect()
}

fn check_paths(field_path: &PathText, paths: &[&str], warnings: &mut Vec<String>) {
    let mut paths: Vec<&str> =
        paths.iter().map(|path| path.trim_end_matches('/')).filter(|path| !path.is_empty()).collect();
    // In this order, a directory comes directly before its contents.
    paths.sort_by(|one, other| one.split('/').cmp(other.split('/')));
    let mut directory = None;
    for path in paths {
        match directory.and_then(|directory| Some((directory, path.strip_prefix(directory)?))) {
            Some((_, "")) => {
                warnings
                    .push(format!("{field_path}: two files have the path {path:?}, and the last one wins"));
            }
            Some((directory, rest)) if rest.starts_with('/') => warnings.push(format!(
                "{field_path}: {path:?} and {directory:?} conflict: one is a parent directory of the other"
            )),
            _ => directory = Some(path),
        }
    }
}
