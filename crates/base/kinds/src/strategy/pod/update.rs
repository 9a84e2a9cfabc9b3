//! Preserves the fields that the server has set in a pod when an update omits them.

use xebec_apimachinery::object::Object;
use xebec_model::pod;

use crate::strategy::defaults::keep_if_omitted;

/// Restores fields that the server set after creation and that a manifest does not contain.
pub(super) fn restore_omitted_fields(new: &mut Object, old: &Object) {
    for field in [
        pod::spec::NODE_NAME.untyped(),
        pod::spec::SERVICE_ACCOUNT_NAME.untyped(),
        pod::spec::SERVICE_ACCOUNT.untyped(),
        pod::spec::PRIORITY.untyped(),
        pod::spec::PRIORITY_CLASS_NAME.untyped(),
        pod::spec::PREEMPTION_POLICY.untyped(),
        // Older clients do not know this field.
        pod::spec::RESOURCES.untyped(),
    ] {
        keep_if_omitted(new, old, field);
    }
}
