//! The object that an autoscaler scales, seen through its `scale` subresource.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::scale;
use xebec_model::scale::{spec, status};
use xebec_model::sleep_names::is_asleep;
use xebec_model::{
    CrossVersionObjectReference, cross_version_object_reference as reference,
    horizontal_pod_autoscaler as hpa,
};

use crate::plan::Action;
use crate::view::ClusterView;

pub(super) struct ScaleTarget {
    row: Arc<Resource>,
    scale: Object,
    pub(super) is_asleep: bool,
}

impl ScaleTarget {
    pub(super) fn find(view: &dyn ClusterView, owner: &Object) -> Result<Self, String> {
        let reference = hpa::spec::SCALE_TARGET_REF.get(owner);
        let rows = versions_of_kind(&view.kinds(), reference)?;
        let resource = rows[0].qualified_name();
        let name = reference::NAME.get(reference);
        let object = view.get(rows[0].storage_name(), owner.namespace(), name);
        let object = object.ok_or_else(|| format!("{resource} \"{name}\" not found"))?;
        // The paths of a custom kind's Scale may differ between its versions.
        let scalable = rows.into_iter().filter(|row| row.has_subresource("scale"));
        let row = scalable.min_by_key(|row| row.api_version() != object.api_version());
        let row = row.ok_or_else(|| format!("{resource} have no scale subresource"))?;
        Ok(Self { scale: scale::from_object(&row, &object), row, is_asleep: is_asleep(&object) })
    }

    pub(super) fn uid(&self) -> &str {
        self.scale.uid()
    }

    /// The desired replicas.
    pub(super) fn replicas(&self) -> i64 {
        spec::REPLICAS.get(&self.scale).clamp(0, i32::MAX.into())
    }

    pub(super) fn observed_replicas(&self) -> i64 {
        status::REPLICAS.get(&self.scale).clamp(0, i32::MAX.into())
    }

    /// The selector of the target's pods.
    pub(super) fn selector(&self) -> Result<LabelSelector, String> {
        match LabelSelector::parse(status::SELECTOR.get(&self.scale)) {
            Ok(selector) if selector.is_empty() => Err("the HPA target's scale is missing a selector".into()),
            parsed => parsed.map_err(|error| error.to_string()),
        }
    }

    pub(super) fn scale_to(&self, replicas: i64) -> Action {
        let mut scale = self.scale.clone();
        spec::REPLICAS.set(&mut scale, replicas);
        Action::Scale { api_version: self.row.api_version(), kind: self.row.kind().to_owned(), scale }
    }
}

/// The served versions of the kind that a reference names, at least one. As in Kubernetes, the
/// reference's own version does not matter.
pub(super) fn versions_of_kind(
    kinds: &KindRegistry,
    reference: &CrossVersionObjectReference,
) -> Result<Vec<Arc<Resource>>, String> {
    let group = reference::API_VERSION.get(reference).split_once('/').map_or("", |(group, _)| group);
    let kind = reference::KIND.get(reference);
    let rows: Vec<_> =
        kinds.all_versions().filter(|row| row.group() == group && row.kind() == kind).cloned().collect();
    if rows.is_empty() {
        return Err(format!("no matches for kind \"{kind}\" in group \"{group}\""));
    }
    Ok(rows)
}
