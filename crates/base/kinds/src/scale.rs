//! The `autoscaling/v1` Scale of an object: for every kind with `spec.replicas`, and for custom kinds
//! whose definition names the fields.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::object::metadata;
use xebec_model::{object, replication_controller, scale, workload};

use crate::custom::ScalePaths;
use crate::resource::Resource;

/// The Scale of an object.
#[must_use]
pub fn from_object(row: &Resource, object: &Object) -> Object {
    let mut scale = Object::default();
    object::API_VERSION.set(&mut scale, "autoscaling/v1");
    object::KIND.set(&mut scale, "Scale");
    for field in [metadata::NAME, metadata::NAMESPACE, metadata::UID, metadata::RESOURCE_VERSION] {
        field.copy(object, &mut scale);
    }
    metadata::CREATION_TIMESTAMP.copy(object, &mut scale);
    #[allow(clippy::disallowed_methods, reason = "the definition gives the path")]
    let number = |path: &[&str]| object.get(path).and_then(Value::as_i64).unwrap_or_default();
    let (desired, observed, selector) = match custom_paths(row) {
        Some(paths) => (
            number(&paths.spec_replicas()),
            number(&paths.status_replicas()),
            paths.selector(object).to_owned(),
        ),
        None => (
            workload::spec::REPLICAS.find(object).unwrap_or(1),
            workload::status::REPLICAS.get(object),
            selector(object).to_string(),
        ),
    };
    scale::SPEC.ensure(&mut scale);
    if desired != 0 {
        scale::spec::REPLICAS.set(&mut scale, desired);
    }
    scale::status::REPLICAS.set(&mut scale, observed);
    scale::status::SELECTOR.set_or_omit(&mut scale, selector);
    scale
}

/// Where an object has the replicas of its Scale.
#[must_use]
pub fn replicas_path(row: &Resource) -> Vec<&str> {
    custom_paths(row).map_or_else(|| workload::spec::REPLICAS.path().to_vec(), ScalePaths::spec_replicas)
}

fn custom_paths(row: &Resource) -> Option<&ScalePaths> {
    row.custom.as_ref()?.scale.as_ref()
}

/// The pod selector. A ReplicationController's selector is a plain map.
fn selector(object: &Object) -> LabelSelector {
    if object.kind() == "ReplicationController" {
        return LabelSelector::from_pairs(replication_controller::spec::SELECTOR.get(object));
    }
    workload::spec::SELECTOR.get(object).parse()
}
