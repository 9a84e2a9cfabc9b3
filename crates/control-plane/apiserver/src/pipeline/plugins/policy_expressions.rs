//! Compiles the expressions of a webhook configuration or policy that is written, and sets the
//! `status.typeChecking` of a validating policy in the same write.

use std::collections::BTreeSet;
use std::sync::Arc;

use xebec_admission::{KindType, Policy, check_expressions, check_types};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::validating_admission_policy::status;

use crate::pipeline::AdmissionContext;
use crate::pipeline::dynamic_admission::CONFIGURATION_GROUP;

pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    if row.group() != CONFIGURATION_GROUP || old.is_some_and(|old| !row.has_new_content(new, old)) {
        return Ok(());
    }
    let mut causes = check_expressions(new);
    if let Some(old) = old
        && !causes.is_empty()
    {
        // An earlier release did not compile expressions. Its objects can be repaired step by step.
        let known: BTreeSet<String> = check_expressions(old).into_iter().map(|cause| cause.message).collect();
        causes.retain(|cause| !known.contains(&cause.message));
    }
    if !causes.is_empty() {
        return Err(ApiError::invalid(row.group(), row.kind(), new.name(), causes));
    }
    if row.kind() == "ValidatingAdmissionPolicy" {
        record_type_check(admission, new, old.map_or(1, |old| old.generation() + 1));
    }
    Ok(())
}

fn record_type_check(admission: &AdmissionContext<'_>, policy: &mut Object, generation: i64) {
    let Policy { matcher, param_kind, .. } = Policy::compile(policy);
    let kinds = admission.kinds.registry(admission.state);
    let matched =
        kinds.all_versions().filter(|row| matcher.names_literally(row.group(), row.version(), row.plural()));
    let params = param_kind.and_then(|(api_version, kind)| kinds.by_kind(&api_version, &kind).map(kind_type));
    let result = check_types(policy, matched.map(kind_type), params);
    status::TYPE_CHECKING.set(policy, result);
    status::OBSERVED_GENERATION.set(policy, generation);
}

fn kind_type(row: &Arc<Resource>) -> KindType {
    let schema = row.custom.as_ref().map(|custom| custom.schema.to_value());
    KindType::new(&row.api_version(), row.kind(), schema.as_ref())
}
