//! Fields that a manifest names only for a controller to fill. Applying them would undo that controller's work.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Parent};
use xebec_model::object::metadata;
use xebec_model::{
    api_service, cluster_role, custom_resource_definition, managed_fields_entry, secret, webhook,
    webhook_configuration,
};

use super::COMPONENT;

/// Nothing, and a line feed in base64, which kubebuilder's templates had.
const EMPTY_BUNDLES: [&str; 2] = ["", "Cg=="];

/// Changes a manifest's object so that applying it keeps what others have filled in.
pub(super) fn leave_to_others(object: &mut Object, stored: Option<&Object>) {
    match (object.api_version(), object.kind(), stored) {
        ("v1", "Secret", Some(stored)) => keep_filled_values(object, stored),
        ("rbac.authorization.k8s.io/v1", "ClusterRole", _)
            if cluster_role::AGGREGATION_RULE.is_set(object) =>
        {
            cluster_role::RULES.remove(object);
        }
        ("admissionregistration.k8s.io/v1", ..) => {
            let webhooks = webhook_configuration::WEBHOOKS.items_mut(object);
            webhooks.for_each(|it| remove_empty_bundle(webhook::client_config::CA_BUNDLE, it));
        }
        ("apiregistration.k8s.io/v1", ..) => remove_empty_bundle(api_service::spec::CA_BUNDLE, object),
        ("apiextensions.k8s.io/v1", ..) => {
            remove_empty_bundle(
                custom_resource_definition::spec::conversion::webhook::client_config::CA_BUNDLE,
                object,
            );
        }
        _ => {}
    }
}

fn remove_empty_bundle<P: Parent, T>(bundle: Field<P, T>, parent: &mut P) {
    if EMPTY_BUNDLES.contains(&bundle.text(parent)) {
        bundle.remove(parent);
    }
}

/// The type of a Secret may demand a key, so an empty one is applied until somebody else has written it.
fn keep_filled_values(object: &mut Object, stored: &Object) {
    let entries = metadata::MANAGED_FIELDS.get(stored);
    let of_others = entries.filter(|entry| managed_fields_entry::MANAGER.get(entry) != COMPONENT);
    let key_sets = of_others.filter_map(|entry| managed_fields_entry::FIELDS_V1.get(entry).as_object());
    let key_sets =
        key_sets.flatten().filter(|(field, _)| matches!(field.as_str(), "f:data" | "f:stringData"));
    let keys = key_sets.filter_map(|(_, keys)| keys.as_object()).flat_map(|keys| keys.keys());
    for key in keys.filter_map(|key| key.strip_prefix("f:")) {
        let is_empty = secret::DATA.get(object).text(key).is_empty()
            && secret::STRING_DATA.get(object).text(key).is_empty();
        let is_named =
            secret::DATA.get(object).contains_key(key) || secret::STRING_DATA.get(object).contains_key(key);
        if is_named
            && is_empty
            && let Ok(filled) = BASE64_STANDARD.decode(secret::DATA.get(stored).text(key))
        {
            secret::STRING_DATA.remove_key(object, key);
            secret::DATA.insert(object, key, filled.as_slice());
        }
    }
}
