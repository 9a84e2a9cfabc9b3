//! The sources of volumes and of claims.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::{Json, Map};
use xebec_model::{
    CsiVolumeSource, DownwardApiVolumeFile, PersistentVolumeClaimSpec, PersistentVolumeClaimTemplate,
    ProjectedVolumeSource, csi_volume_source, downward_api_volume_file as file, key_to_path, object_meta,
    persistent_volume_claim, persistent_volume_claim_spec as claim, persistent_volume_claim_template,
    projected_volume_source, typed_local_object_reference as reference, volume_projection as projection,
};

use super::containers::split_subscript;
use crate::field_ref::FieldRef;
use crate::metadata;

const DOWNWARD_FIELDS: [&str; 5] =
    ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];

pub(super) fn check_csi(source: &FieldRef<'_, CsiVolumeSource>, errors: &mut Vec<FieldError>) {
    if source.has(csi_volume_source::NODE_PUBLISH_SECRET_REF) {
        source.at(csi_volume_source::node_publish_secret_ref::NAME).require(name::dns_subdomain, errors);
    }
}

pub(super) fn check_downward_file(item: &FieldRef<'_, DownwardApiVolumeFile>, errors: &mut Vec<FieldError>) {
    let path = item.at(file::field_ref::FIELD_PATH);
    if split_subscript(path.text()).is_none() {
        path.validate_one_of(&DOWNWARD_FIELDS, errors);
    }
    if item.has(file::RESOURCE_FIELD_REF) {
        item.at(file::resource_field_ref::CONTAINER_NAME).require_value(errors);
    }
}

/// One file would replace the other. As in Kubernetes, tokens do not count.
pub(super) fn check_projected_paths(
    volume: &FieldRef<'_, ProjectedVolumeSource>,
    errors: &mut Vec<FieldError>,
) {
    let mut seen = HashSet::new();
    for source in volume.items(projected_volume_source::SOURCES) {
        let keys = [projection::secret::ITEMS, projection::config_map::ITEMS]
            .into_iter()
            .flat_map(|list| source.items(list));
        let fields =
            source.items(projection::downward_api::ITEMS).into_iter().map(|item| item.at(file::PATH));
        let certificates = [
            projection::cluster_trust_bundle::PATH,
            projection::pod_certificate::CERTIFICATE_CHAIN_PATH,
            projection::pod_certificate::CREDENTIAL_BUNDLE_PATH,
            projection::pod_certificate::KEY_PATH,
        ];
        let paths = keys
            .map(|item| item.at(key_to_path::PATH))
            .chain(fields)
            .chain(certificates.into_iter().filter_map(|path| source.find(path)));
        errors.extend(
            paths
                .filter(|path| !seen.insert(path.text()))
                .map(|path| path.invalid("conflicting duplicate paths")),
        );
    }
}

pub(super) fn check_data_source(
    spec: &FieldRef<'_, PersistentVolumeClaimSpec>,
    errors: &mut Vec<FieldError>,
) {
    let source = spec.at(claim::DATA_SOURCE);
    let source_ref = spec.at(claim::DATA_SOURCE_REF).cast();
    for given in [&source, &source_ref] {
        if given.get(reference::API_GROUP).is_empty() {
            given.at(reference::KIND).validate_one_of(&[persistent_volume_claim::KIND.name], errors);
        }
    }
    let fields = [reference::API_GROUP, reference::KIND, reference::NAME];
    if source_ref.is_set() && fields.into_iter().any(|field| source.get(field) != source_ref.get(field)) {
        source.forbid("must match dataSourceRef", errors);
    }
}

/// Checks the template of a volume's claim or of a ResourceClaim. The controller chooses the claim's name.
pub(super) fn check_claim_metadata(
    template: &FieldRef<'_, PersistentVolumeClaimTemplate>,
    errors: &mut Vec<FieldError>,
) {
    let own = template.at(persistent_volume_claim_template::METADATA);
    metadata::validate_labels(&own.at(object_meta::LABELS), errors);
    metadata::validate_annotations(&own.at(object_meta::ANNOTATIONS), errors);
    let allowed = [object_meta::LABELS.name(), object_meta::ANNOTATIONS.name()];
    for name in own
        .map()
        .into_iter()
        .flat_map(|fields| fields.keys())
        .filter(|name| !allowed.contains(&name.as_str()))
    {
        own.cast::<Map<Json>>().key(name).forbid("cannot be set", errors);
    }
}
