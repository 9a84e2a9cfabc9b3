//! [`ScalePaths`]: the fields of a custom object that the subresource `scale` reads and writes.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::{CustomResourceSubresourceScale, custom_resource_subresource_scale as scale};

use crate::field_ref::FieldRef;

/// The maximum number of fields in a path. A write creates one nested map for each.
pub(crate) const MAX_PATH_FIELDS: usize = 32;

/// Paths such as `.spec.replicas`.
#[derive(Clone, Debug)]
pub struct ScalePaths {
    spec_replicas: String,
    status_replicas: String,
    label_selector: String,
}

impl ScalePaths {
    pub(super) fn from_subresource(scale: &CustomResourceSubresourceScale) -> Option<Self> {
        let [spec_replicas, status_replicas, label_selector] =
            [scale::SPEC_REPLICAS_PATH, scale::STATUS_REPLICAS_PATH, scale::LABEL_SELECTOR_PATH]
                .map(|field| field.get(scale).to_owned());
        let is_writable =
            spec_replicas.starts_with(".spec.") && split_path(&spec_replicas).len() <= MAX_PATH_FIELDS;
        is_writable.then_some(Self { spec_replicas, status_replicas, label_selector })
    }

    /// The path of the desired replicas.
    #[must_use]
    pub fn spec_replicas(&self) -> Vec<&str> {
        split_path(&self.spec_replicas)
    }

    /// The path of the observed replicas.
    #[must_use]
    pub fn status_replicas(&self) -> Vec<&str> {
        split_path(&self.status_replicas)
    }

    /// The pod selector of an object, or `""`.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the definition gives the path")]
    pub fn selector<'a>(&self, object: &'a Object) -> &'a str {
        object.text(&split_path(&self.label_selector))
    }

    /// Checks that changed replicas fit into a Scale.
    #[allow(clippy::disallowed_methods, reason = "the definition gives the paths")]
    pub(super) fn validate(&self, new: &Object, old: Option<&Object>, errors: &mut Vec<FieldError>) {
        for path in [&self.spec_replicas, &self.status_replicas] {
            let fields = split_path(path);
            let before = old.and_then(|old| old.get(&fields));
            let Some(value) = new.get(&fields).filter(|value| !value.is_null() && Some(*value) != before)
            else {
                continue;
            };
            let detail = match value.as_u64().map(i32::try_from) {
                Some(Ok(_)) => continue,
                Some(Err(_)) => "should be less than or equal to 2147483647",
                None => "should be a non-negative integer",
            };
            errors.push(<FieldRef>::new(path.clone().into(), Some(value)).invalid(detail));
        }
    }
}

/// The fields of a path such as `.spec.color`. There is at least one.
pub(crate) fn split_path(path: &str) -> Vec<&str> {
    path.strip_prefix('.').unwrap_or(path).split('.').collect()
}
