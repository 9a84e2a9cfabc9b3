//! The annotations of pods and pod templates that Kubernetes interprets.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_model::field::{Map, Text};
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{PodSpec, PodTemplateSpec, container, pod_spec, pod_template_spec};

use crate::admission::pod_security::APP_ARMOR_PREFIX;
use crate::field_ref::FieldRef;
use crate::type_rules::formats::relative_path;

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
const POD_SECCOMP: &str = "seccomp.security.alpha.kubernetes.io/pod";
const CONTAINER_SECCOMP_PREFIX: &str = "container.seccomp.security.alpha.kubernetes.io/";

pub(super) fn check_template(template: &FieldRef<'_, PodTemplateSpec>, errors: &mut Vec<FieldError>) {
    check(
        &template.at(pod_template_spec::metadata::ANNOTATIONS),
        template.get(pod_template_spec::SPEC),
        errors,
    );
    template
        .at(pod_template_spec::spec::EPHEMERAL_CONTAINERS)
        .forbid("ephemeral containers not allowed in pod template", errors);
}

pub(super) fn check(annotations: &FieldRef<'_, Map<Text>>, spec: &PodSpec, errors: &mut Vec<FieldError>) {
    let lists = [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS];
    let containers: HashSet<_> =
        lists.into_iter().flat_map(|list| list.get(spec)).map(|it| container::NAME.get(it)).collect();
    for (key, value) in annotations.entries() {
        if key == DELETION_COST && value.text().parse::<i32>().is_err() {
            errors.push(value.invalid("must be a 32bit integer"));
        } else if key == MIRROR_POD && pod_spec::NODE_NAME.get(spec).is_empty() {
            errors.push(value.invalid("must set spec.nodeName if mirror pod annotation is set"));
        } else if key == POD_SECCOMP || key.starts_with(CONTAINER_SECCOMP_PREFIX) {
            value.validate(seccomp_profile, errors);
        } else if let Some(name) = key.strip_prefix(APP_ARMOR_PREFIX) {
            value.validate_unless_empty(profile_name, errors);
            if !containers.contains(name) {
                errors.push(value.invalid(&format!("the pod has no container {name:?}")));
            }
        }
    }
}

fn seccomp_profile(text: &str) -> RuleResult {
    match text.strip_prefix("localhost/") {
        Some(path) => relative_path(path),
        None if text == "docker/default" => Ok(()),
        None => profile_name(text),
    }
}

fn profile_name(text: &str) -> RuleResult {
    if matches!(text, "runtime/default" | "unconfined") || text.starts_with("localhost/") {
        return Ok(());
    }
    Err("must be runtime/default, unconfined or localhost/PROFILE".to_owned())
}
