//! The Pod Security Standards `baseline` and `restricted`. Pure; the messages are those of
//! Kubernetes' admission, the rules those of
//! <https://kubernetes.io/docs/concepts/security/pod-security-standards/>.

mod baseline;
mod restricted;

use xebec_apimachinery::object::Object;
use xebec_messages::pod_rejection::POD_SECURITY;
use xebec_model::{Container, SecurityContext, container, object, pod, pod_spec, pod_template_spec};

/// The prefix of the namespace labels. The mode follows, such as `enforce`.
const LABEL_PREFIX: &str = "pod-security.kubernetes.io/";

/// The prefix of the annotations that select the AppArmor profile of a container. Its name follows.
pub(crate) const APP_ARMOR_PREFIX: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The levels of the Pod Security Standards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// No restrictions.
    Privileged,
    /// Prevents known privilege escalations.
    Baseline,
    /// Requires current hardening practices.
    Restricted,
}

impl Level {
    /// Parses the name of a level.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "privileged" => Some(Self::Privileged),
            "baseline" => Some(Self::Baseline),
            "restricted" => Some(Self::Restricted),
            _ => None,
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        }
    }
}

/// The namespace label with the level of a mode: `enforce`, `audit` or `warn`.
#[must_use]
pub fn label(mode: &str) -> String {
    format!("{LABEL_PREFIX}{mode}")
}

/// The violations of a pod at the level of a namespace for a mode, as `violates PodSecurity
/// "restricted:latest": …`; `None` if there are none.
#[must_use]
pub fn violation(namespace: &Object, mode: &str, pod: &PodSpec<'_>) -> Option<String> {
    let label_value = |label: &str| object::metadata::LABELS.get(namespace).text(label);
    let level = Level::parse(label_value(&label(mode)))?;
    let found = violations(level, pod);
    let version = label_value(&label(&format!("{mode}-version")));
    let version = if version.is_empty() { "latest" } else { version };
    (!found.is_empty()).then(|| format!("{POD_SECURITY}{}:{version}\": {}", level.as_str(), found.join(", ")))
}

/// All violations, such as `host namespaces (hostNetwork=true)`.
#[must_use]
pub fn violations(level: Level, pod: &PodSpec<'_>) -> Vec<String> {
    let found = match level {
        Level::Privileged => Vec::new(),
        Level::Baseline => baseline::check(pod, level),
        Level::Restricted => [baseline::check(pod, level), restricted::check(pod)].concat(),
    };
    found.into_iter().map(|(reason, detail)| format!("{reason} ({detail})")).collect()
}

/// A violated rule, and the details.
type Violation = (&'static str, String);

/// What the levels restrict in a pod or a pod template.
#[derive(PartialEq, Eq)]
pub struct PodSpec<'a> {
    spec: &'a xebec_model::PodSpec,
    /// The annotations that select an AppArmor profile.
    app_armor_annotations: Vec<(&'a str, &'a str)>,
}

impl<'a> PodSpec<'a> {
    /// The spec of a pod, or of the pod template in an object of a built-in kind.
    #[must_use]
    pub fn find(kind: &str, object: &'a Object) -> Option<Self> {
        let (spec, annotations) = if kind == pod::KIND.name {
            (pod::SPEC.find(object)?, object::metadata::ANNOTATIONS.get(object))
        } else {
            let template = pod::template_field(kind)?.find(object)?;
            (pod_template_spec::SPEC.find(template)?, pod_template_spec::metadata::ANNOTATIONS.get(template))
        };
        Some(Self {
            spec,
            app_armor_annotations: annotations.filter(|(key, _)| key.starts_with(APP_ARMOR_PREFIX)).collect(),
        })
    }

    /// Whether both have the same containers with the same images and profiles.
    #[must_use]
    pub fn runs_the_same_as(&self, other: &Self) -> bool {
        let identity =
            |container: &'a Container| (container::NAME.get(container), container::IMAGE.find(container));
        self.containers().map(identity).eq(other.containers().map(identity))
            && self.app_armor_annotations == other.app_armor_annotations
    }

    fn containers(&self) -> impl Iterator<Item = &'a Container> + use<'a> {
        let spec = self.spec;
        [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS]
            .into_iter()
            .flat_map(move |list| list.get(spec))
    }

    /// The pod's security context, read like a container's: the fields that both have are alike.
    fn context(&self) -> &'a SecurityContext {
        SecurityContext::from_json(pod_spec::SECURITY_CONTEXT.get(self.spec).json())
    }

    /// The containers that match a condition, as the subject of a sentence.
    fn containers_where(&self, predicate: impl Fn(&Container) -> bool) -> Option<String> {
        let matching = self.containers().filter(|container| predicate(container));
        quoted_with_noun(
            "container",
            &matching.map(|container| container::NAME.get(container)).collect::<Vec<_>>(),
        )
    }

    /// The pod and the containers whose security context matches a condition.
    fn contexts_where(&self, is_violating: impl Fn(&SecurityContext) -> bool) -> Option<String> {
        let pod = is_violating(self.context()).then(|| "pod".to_owned());
        let contexts: Vec<String> = pod
            .into_iter()
            .chain(
                self.containers_where(|container| is_violating(container::SECURITY_CONTEXT.get(container))),
            )
            .collect();
        (!contexts.is_empty()).then(|| contexts.join(" and "))
    }
}

/// `container "a"` or `containers "a", "b"`; `None` for an empty list.
fn quoted_with_noun(noun: &str, names: &[&str]) -> Option<String> {
    let plural = if names.len() == 1 { "" } else { "s" };
    (!names.is_empty()).then(|| format!("{noun}{plural} {}", quoted(names)))
}

fn quoted(names: &[&str]) -> String {
    names.iter().map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn pod(spec: &Value) -> PodSpec<'_> {
        PodSpec { spec: xebec_model::PodSpec::from_json(spec), app_armor_annotations: Vec::new() }
    }

    fn violation_text(level: Level, spec: &Value) -> String {
        violations(level, &pod(spec)).join("\n") + "\n"
    }

    #[test]
    fn simple_pods_violate_only_restricted() {
        let plain =
            json!({"containers": [{"name": "a"}, {"name": "b"}], "volumes": [{"name": "v", "emptyDir": {}}]});
        assert_eq!(
            [violation_text(Level::Privileged, &plain), violation_text(Level::Baseline, &plain)],
            ["\n", "\n"]
        );
        expect![[r#"
            allowPrivilegeEscalation != false (containers "a", "b" must set securityContext.allowPrivilegeEscalation=false)
            unrestricted capabilities (containers "a", "b" must set securityContext.capabilities.drop=["ALL"])
            runAsNonRoot != true (pod or containers "a", "b" must set securityContext.runAsNonRoot=true)
            seccompProfile (pod or containers "a", "b" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")
        "#]]
        .assert_eq(&violation_text(Level::Restricted, &plain));
        let container_context = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]}});
        let mut hardened = json!({"securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{"name": "a", "securityContext": container_context}], "volumes": [{"name": "v", "configMap": {}}]});
        assert_eq!(violation_text(Level::Restricted, &hardened), "\n");
        hardened["containers"][0]["securityContext"]["runAsNonRoot"] = false.into();
        hardened["containers"][0]["securityContext"]["runAsUser"] = 0.into();
        hardened["securityContext"]["seccompProfile"]["type"] = "Unconfined".into();
        hardened["volumes"] = json!([{"name": "v", "nfs": {}}, {"name": "w", "hostPath": {}}]);
        expect![[r#"
            restricted volume types (volumes "v", "w" use restricted volume types "nfs", "hostPath")
            runAsNonRoot != true (container "a" must not set securityContext.runAsNonRoot=false)
            runAsUser=0 (container "a" must not set runAsUser=0)
            seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")
        "#]]
        .assert_eq(&violation_text(Level::Restricted, &hardened));
    }

    #[test]
    fn node_access_violates_baseline() {
        let dangerous = json!({"hostNetwork": true, "hostPID": true,
            "securityContext": {"sysctls": [{"name": "kernel.msgmax"}, {"name": "net.ipv4.tcp_syncookies"}],
                "seLinuxOptions": {"type": "spc_t"}, "appArmorProfile": {"type": "Unconfined"}},
            "volumes": [{"name": "root", "hostPath": {"path": "/"}}],
            "initContainers": [{"name": "i", "securityContext": {"privileged": true}}],
            "containers": [{"name": "a", "ports": [{"hostPort": 80}, {"containerPort": 81}],
                "livenessProbe": {"httpGet": {"host": "10.0.0.1"}},
                "securityContext": {"procMount": "Unmasked", "seccompProfile": {"type": "Unconfined"},
                    "capabilities": {"add": ["NET_ADMIN", "CHOWN", "SYS_ADMIN"]}}}]});
        expect![[r#"
            forbidden AppArmor profile (pod must not set AppArmor profile type to "Unconfined")
            non-default capabilities (container "a" must not include "NET_ADMIN", "SYS_ADMIN" in securityContext.capabilities.add)
            host namespaces (hostNetwork=true, hostPID=true)
            hostPath volumes (volume "root")
            hostPort (container "a" uses hostPort 80)
            probe or lifecycle host (container "a" uses probe or lifecycle host "10.0.0.1")
            privileged (container "i" must not set securityContext.privileged=true)
            procMount (container "a" must not set securityContext.procMount to "Unmasked")
            seLinuxOptions (pod set forbidden securityContext.seLinuxOptions)
            seccompProfile (container "a" must not set securityContext.seccompProfile.type to "Unconfined")
            forbidden sysctls (kernel.msgmax)
        "#]]
        .assert_eq(&violation_text(Level::Baseline, &dangerous));
    }

    #[test]
    fn unknown_values_and_second_volume_types_are_violations() {
        let context = json!({"appArmorProfile": {"type": "unconfined"}, "procMount": "unmasked",
            "seccompProfile": {"type": "unconfined"}});
        let spec = json!({"containers": [{"name": "a", "securityContext": context}],
            "volumes": [{"name": "v", "emptyDir": {}, "hostPath": {"path": "/"}}]});
        expect![[r#"
            forbidden AppArmor profile (container "a" must not set AppArmor profile type to "unconfined")
            hostPath volumes (volume "v")
            procMount (container "a" must not set securityContext.procMount to "unmasked")
            seccompProfile (container "a" must not set securityContext.seccompProfile.type to "unconfined")
        "#]]
        .assert_eq(&violation_text(Level::Baseline, &spec));
        assert!(violation_text(Level::Restricted, &spec).contains("restricted volume type \"hostPath\""));
    }

    #[test]
    fn namespace_labels_set_the_level() {
        let labels = json!({"pod-security.kubernetes.io/enforce": "baseline",
            "pod-security.kubernetes.io/enforce-version": "v1.30", "pod-security.kubernetes.io/warn": "rubbish"});
        let mut namespace = Object::default();
        namespace.set(&["metadata", "labels"], labels);
        let spec = json!({"hostIPC": true});
        let found = violation(&namespace, "enforce", &pod(&spec));
        assert_eq!(found.as_deref(), Some("PodSecurity \"baseline:v1.30\": host namespaces (hostIPC=true)"));
        assert_eq!(violation(&namespace, "enforce", &pod(&json!({}))), None);
        assert_eq!(
            [violation(&namespace, "warn", &pod(&spec)), violation(&namespace, "audit", &pod(&spec))],
            [None, None]
        );
    }
}
