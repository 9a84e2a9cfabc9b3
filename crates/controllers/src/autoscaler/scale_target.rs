//! The object that an autoscaler scales, seen through its `scale` subresource.

use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::scale;

use crate::fields::autoscaler;
use crate::plan::Action;
use crate::view::ClusterView;

pub(super) struct ScaleTarget {
    row: Arc<Resource>,
    scale: Object,
}

impl ScaleTarget {
    pub(super) fn find(view: &dyn ClusterView, owner: &Object) -> Result<Self, String> {
        let reference = autoscaler::TARGET.get(owner).unwrap_or(&Value::Null);
        let rows = versions_of_kind(&view.kinds(), reference)?;
        let (resource, name) = (rows[0].qualified_name(), autoscaler::REFERENCE_NAME.get(reference));
        let object = view.get(&rows[0].storage_name(), owner.namespace(), name);
        let object = object.ok_or_else(|| format!("{resource} \"{name}\" not found"))?;
        // The paths of a custom kind's Scale may differ between its versions.
        let scalable = rows.into_iter().filter(|row| row.has_subresource("scale"));
        let row = scalable.min_by_key(|row| row.api_version() != object.api_version());
        let row = row.ok_or_else(|| format!("{resource} have no scale subresource"))?;
        Ok(Self { scale: scale::from_object(&row, &object), row })
    }

    pub(super) fn uid(&self) -> &str {
        self.scale.uid()
    }

    /// The desired replicas.
    pub(super) fn replicas(&self) -> i64 {
        autoscaler::SCALE_SPEC_REPLICAS.get(&self.scale).clamp(0, i32::MAX.into())
    }

    pub(super) fn observed_replicas(&self) -> i64 {
        autoscaler::SCALE_STATUS_REPLICAS.get(&self.scale).clamp(0, i32::MAX.into())
    }

    /// The selector of the target's pods.
    pub(super) fn selector(&self) -> Result<LabelSelector, String> {
        match LabelSelector::parse(autoscaler::SCALE_SELECTOR.get(&self.scale)) {
            Ok(selector) if selector.is_empty() => Err("the HPA target's scale is missing a selector".into()),
            parsed => parsed.map_err(|error| error.to_string()),
        }
    }

    pub(super) fn scale_to(&self, replicas: i64) -> Action {
        let mut scale = self.scale.clone();
        autoscaler::SCALE_SPEC_REPLICAS.set(&mut scale, replicas);
        Action::Scale { api_version: self.row.api_version(), kind: self.row.kind().to_owned(), scale }
    }
}

/// The served versions of the kind that a reference names, at least one. As in Kubernetes, the
/// reference's own version does not matter.
pub(super) fn versions_of_kind(
    kinds: &KindRegistry,
    reference: &Value,
) -> Result<Vec<Arc<Resource>>, String> {
    let group =
        autoscaler::REFERENCE_API_VERSION.get(reference).split_once('/').map_or("", |(group, _)| group);
    let kind = autoscaler::REFERENCE_KIND.get(reference);
    let rows: Vec<_> =
        kinds.all_versions().filter(|row| row.group() == group && row.kind() == kind).cloned().collect();
    if rows.is_empty() {
        return Err(format!("no matches for kind \"{kind}\" in group \"{group}\""));
    }
    Ok(rows)
}
