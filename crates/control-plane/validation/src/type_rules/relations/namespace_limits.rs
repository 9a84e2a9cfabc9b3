//! LimitRanges and ResourceQuotas that could not limit what they name.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_model::field::Text;
use xebec_model::{
    LimitRangeItem, ResourceQuotaSpec, limit_range_item as item, resource_quota_spec as quota,
    scoped_resource_selector_requirement as requirement,
};

use crate::field_ref::FieldRef;
use crate::type_rules::formats;

const POD_RESOURCES: &[&str] =
    &["pods", "cpu", "memory", "limits.cpu", "limits.memory", "requests.cpu", "requests.memory"];

pub(super) fn check_limit(limit: &FieldRef<'_, LimitRangeItem>, errors: &mut Vec<FieldError>) {
    let kind = limit.get(item::TYPE);
    let format =
        if matches!(kind, "Container" | "Pod") { formats::container_resource } else { formats::any_resource };
    for field in [item::MIN, item::MAX, item::DEFAULT, item::DEFAULT_REQUEST, item::MAX_LIMIT_REQUEST_RATIO] {
        for (resource, amount) in limit.at(field).entries() {
            errors.extend(format(resource).err().map(|detail| amount.forbidden(&detail)));
        }
    }
    let limits_storage =
        [item::MIN, item::MAX].into_iter().any(|field| limit.get(field).contains_key("storage"));
    if kind == "PersistentVolumeClaim" && !limits_storage {
        errors.push(limit.required("either minimum or maximum storage value is required"));
    }
    check_ratios(limit, errors);
    for (resource, request) in limit.at(item::DEFAULT_REQUEST).entries() {
        if formats::is_never_overcommitted(resource)
            && let Some(default) = limit.get(item::DEFAULT).get(resource)
            && request.quantity().is_some_and(|request| request.millis() != default.millis())
        {
            errors.push(request.invalid(&format!("must equal the default value {default}")));
        }
    }
}

fn check_ratios(limit: &FieldRef<'_, LimitRangeItem>, errors: &mut Vec<FieldError>) {
    for (resource, field) in limit.at(item::MAX_LIMIT_REQUEST_RATIO).entries() {
        let Some(ratio) = field.quantity() else { continue };
        if ratio.millis() < 1000 {
            errors.push(field.invalid(&format!("ratio {ratio} is less than 1")));
        } else if let Some(min) = limit.get(item::MIN).get(resource)
            && let Some(max) = limit.get(item::MAX).get(resource)
            && let Some(widest_millis) = max.millis().saturating_mul(1000).checked_div(min.millis())
            && ratio.millis() > widest_millis
        {
            errors.push(field.invalid(&format!("ratio {ratio} is greater than max/min")));
        }
    }
}

pub(super) fn check_quota(spec: &FieldRef<'_, ResourceQuotaSpec>, errors: &mut Vec<FieldError>) {
    let expressions = spec.items(quota::scope_selector::MATCH_EXPRESSIONS);
    let selected: Vec<_> =
        expressions.iter().map(|expression| expression.at(requirement::SCOPE_NAME)).collect();
    check_scopes(spec, &spec.items(quota::SCOPES), errors);
    check_scopes(spec, &selected, errors);
    for expression in expressions {
        let operator = expression.at(requirement::OPERATOR);
        let values = expression.at(requirement::VALUES);
        if !matches!(expression.get(requirement::SCOPE_NAME), "PriorityClass" | "VolumeAttributesClass") {
            operator.validate_one_of(&["Exists"], errors);
        }
        match operator.text() {
            "In" | "NotIn" => {
                values.require_value_with("must be specified when `operator` is 'In' or 'NotIn'", errors)
            }
            _ => values.forbid("may only be specified when `operator` is 'In' or 'NotIn'", errors),
        }
    }
}

fn check_scopes(
    spec: &FieldRef<'_, ResourceQuotaSpec>,
    scopes: &[FieldRef<'_, Text>],
    errors: &mut Vec<FieldError>,
) {
    let resources: Vec<_> =
        spec.get(quota::HARD).keys().filter(|name| formats::is_quota_resource(name)).collect();
    let names: HashSet<_> = scopes.iter().map(FieldRef::text).collect();
    for scope in scopes {
        let counted = match scope.text() {
            "BestEffort" => &["pods"],
            "VolumeAttributesClass" => &["persistentvolumeclaims", "requests.storage"][..],
            _ => POD_RESOURCES,
        };
        if let Some(resource) = resources.iter().find(|resource| !counted.contains(resource)) {
            errors.push(scope.invalid(&format!("unsupported scope applied to resource {resource}")));
        } else if scope.text().strip_prefix("Not").is_some_and(|opposite| names.contains(opposite)) {
            errors.push(scope.invalid("conflicting scopes"));
        }
    }
}
