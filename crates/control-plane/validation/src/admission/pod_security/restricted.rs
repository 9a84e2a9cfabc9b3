//! The level `restricted`: requires current pod hardening practices, such as a user other than
//! root.

use xebec_json::SmolStr;
use xebec_model::field::Parent as _;
use xebec_model::{
    Container, SecurityContext, Volume, container, pod_spec, security_context as context, volume,
};

use super::{PodSpec, Violation, baseline, quoted};

const ALLOWED_VOLUME_TYPES: [&str; 9] = [
    volume::CONFIG_MAP.name(),
    volume::CSI.name(),
    volume::DOWNWARD_API.name(),
    volume::EMPTY_DIR.name(),
    volume::EPHEMERAL.name(),
    volume::IMAGE.name(),
    volume::PERSISTENT_VOLUME_CLAIM.name(),
    volume::PROJECTED.name(),
    volume::SECRET.name(),
];

/// The violations of the rules that `baseline` does not have.
pub(super) fn check(pod: &PodSpec<'_>) -> Vec<Violation> {
    let found = [escalation(pod), capabilities(pod), volumes(pod), non_root(pod), user(pod), seccomp(pod)];
    found.into_iter().flatten().collect()
}

fn escalation(pod: &PodSpec<'_>) -> Option<Violation> {
    let may_escalate = |container: &Container| {
        container::security_context::ALLOW_PRIVILEGE_ESCALATION.find(container) != Some(false)
    };
    let containers = pod.containers_where(may_escalate)?;
    let detail = format!("{containers} must set securityContext.allowPrivilegeEscalation=false");
    Some(("allowPrivilegeEscalation != false", detail))
}

fn capabilities(pod: &PodSpec<'_>) -> Option<Violation> {
    let keeps_capabilities = |container: &Container| {
        !container::security_context::capabilities::DROP.get(container).contains("ALL")
    };
    let missing_drop = pod.containers_where(keeps_capabilities);
    let missing_drop = missing_drop
        .map(|containers| format!("{containers} must set securityContext.capabilities.drop=[\"ALL\"]"));
    let details: Vec<String> = missing_drop
        .into_iter()
        .chain(baseline::forbidden_capabilities(pod, &["NET_BIND_SERVICE"]))
        .collect();
    (!details.is_empty()).then(|| ("unrestricted capabilities", details.join("; ")))
}

fn volumes(pod: &PodSpec<'_>) -> Option<Violation> {
    let forbidden_type = |volume: &'_ Volume| -> Option<String> {
        let mut kinds = volume.entries()?.keys().filter(|key| *key != volume::NAME.name());
        kinds.find(|kind| !ALLOWED_VOLUME_TYPES.contains(&kind.as_str())).map(SmolStr::to_string)
    };
    let forbidden: Vec<(&str, String)> = pod_spec::VOLUMES
        .get(pod.spec)
        .filter_map(|volume| Some((volume::NAME.get(volume), forbidden_type(volume)?)))
        .collect();
    let names: Vec<&str> = forbidden.iter().map(|(name, _)| *name).collect();
    let mut kinds: Vec<&str> = Vec::new();
    for (_, kind) in &forbidden {
        if !kinds.contains(&kind.as_str()) {
            kinds.push(kind);
        }
    }
    let verb = if names.len() == 1 { "uses" } else { "use" };
    let types = if kinds.len() == 1 { "type" } else { "types" };
    let subject = super::quoted_with_noun("volume", &names)?;
    let detail = format!("{subject} {verb} restricted volume {types} {}", quoted(&kinds));
    Some(("restricted volume types", detail))
}

fn non_root(pod: &PodSpec<'_>) -> Option<Violation> {
    let field = context::RUN_AS_NON_ROOT;
    let reason = "runAsNonRoot != true";
    if let Some(contexts) = pod.contexts_where(|context| field.find(context) == Some(false)) {
        return Some((reason, format!("{contexts} must not set securityContext.runAsNonRoot=false")));
    }
    let containers = containers_without(pod, |context| field.is_set(context))?;
    Some((reason, format!("pod or {containers} must set securityContext.runAsNonRoot=true")))
}

fn user(pod: &PodSpec<'_>) -> Option<Violation> {
    let contexts = pod.contexts_where(|context| context::RUN_AS_USER.find(context) == Some(0))?;
    Some(("runAsUser=0", format!("{contexts} must not set runAsUser=0")))
}

fn seccomp(pod: &PodSpec<'_>) -> Option<Violation> {
    if let Some(violation) = baseline::seccomp(pod) {
        return Some(violation);
    }
    let has_type = |context: &SecurityContext| !context::seccomp_profile::TYPE.text(context).is_empty();
    let containers = containers_without(pod, has_type)?;
    let requirement = "must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"";
    Some(("seccompProfile", format!("pod or {containers} {requirement}")))
}

/// The containers for which neither they nor the pod set a field.
fn containers_without(pod: &PodSpec<'_>, is_set: impl Fn(&SecurityContext) -> bool) -> Option<String> {
    if is_set(pod.context()) {
        return None;
    }
    pod.containers_where(|container| !is_set(container::SECURITY_CONTEXT.get(container)))
}
