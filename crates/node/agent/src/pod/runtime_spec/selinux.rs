//! The SELinux labels of containers: those of the host's policy, with the parts that a pod sets itself.

use std::fs;

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Text};
use xebec_model::se_linux_options::{LEVEL, ROLE, TYPE, USER};
use xebec_model::{Container, SeLinuxOptions, container, pod};
use xebec_runtime::SelinuxLabels;

/// The SELinux type of containers that are not confined.
const UNCONFINED_TYPE: &str = "spc_t";
const HOST_CONFIG: &str = "/etc/selinux/config";

/// The labels that the host's policy has for containers, each as user, role, type and level.
pub(crate) struct SelinuxPolicy {
    process: [String; 4],
    file: [String; 4],
}

impl SelinuxPolicy {
    /// Reads the policy's `lxc_contexts`, as containerd does.
    pub(crate) fn load() -> Result<Self, String> {
        let read = |path: &str| fs::read_to_string(path).map_err(|error| format!("{path}: {error}"));
        let config = read(HOST_CONFIG)?;
        let name = find_setting(&config, "SELINUXTYPE").unwrap_or("targeted");
        let path = format!("/etc/selinux/{name}/contexts/lxc_contexts");
        Self::parse(&read(&path)?).ok_or_else(|| format!("{path} has no labels for process and file"))
    }

    fn parse(contexts: &str) -> Option<Self> {
        let label = |key: &str| -> Option<[String; 4]> {
            find_setting(contexts, key)?.splitn(4, ':').map(str::to_owned).collect::<Vec<_>>().try_into().ok()
        };
        Some(Self { process: label("process")?, file: label("file")? })
    }

    /// The labels of a container in a sandbox with this level.
    ///
    /// # Errors
    /// Which option cannot be part of a label.
    pub(crate) fn labels(
        &self,
        pod: &Object,
        container: &Container,
        level: &str,
    ) -> Result<SelinuxLabels, String> {
        let options = effective_options(pod, container).unwrap_or(SeLinuxOptions::unset());
        let [user, role, kind, default_level] = &self.process;
        let [file_user, file_role, file_kind, _] = &self.file;
        let level = label_part(LEVEL, options, level)?;
        let file_user = label_part(USER, options, file_user)?;
        let process = if is_privileged(container) {
            [user.as_str(), role, UNCONFINED_TYPE, default_level]
        } else {
            [
                label_part(USER, options, user)?,
                label_part(ROLE, options, role)?,
                label_part(TYPE, options, kind)?,
                level,
            ]
        };
        Ok(SelinuxLabels {
            process: process.join(":"),
            file: [file_user, file_role, file_kind, level].join(":"),
        })
    }
}

/// The value of a line `key = "value"`.
fn find_setting<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let (_, value) =
        text.lines().filter_map(|line| line.split_once('=')).find(|(name, _)| name.trim() == key)?;
    Some(value.trim().trim_matches('"'))
}

/// A label becomes a mount option, so a part must not end it.
fn label_part<'a>(
    field: Field<SeLinuxOptions, Text>,
    options: &'a SeLinuxOptions,
    default: &'a str,
) -> Result<&'a str, String> {
    let part = field.non_empty(options).unwrap_or(default);
    let symbols = if field == LEVEL { "_.-:," } else { "_.-" };
    if part.chars().all(|it| it.is_ascii_alphanumeric() || symbols.contains(it)) {
        return Ok(part);
    }
    Err(format!(
        "securityContext.seLinuxOptions.{field} {part:?} may have only letters, digits and {symbols:?}"
    ))
}

pub(crate) fn is_privileged(container: &Container) -> bool {
    container::security_context::PRIVILEGED.get(container)
}

/// A container's options replace all of its pod's.
pub(crate) fn effective_options<'a>(pod: &'a Object, container: &'a Container) -> Option<&'a SeLinuxOptions> {
    let own = container::security_context::SE_LINUX_OPTIONS.find(container);
    own.or_else(|| pod::spec::security_context::SE_LINUX_OPTIONS.find(pod))
}

/// The level that a pod asks for. Empty if it leaves that to the node.
pub(super) fn pod_level(pod: &Object) -> String {
    pod::spec::security_context::se_linux_options::LEVEL.get(pod).to_owned()
}

/// Refuses options that would confine a container, for a sandbox without labels on a host with SELinux.
pub(super) fn check_unlabeled(pod: &Object, container: &Container) -> Result<(), String> {
    let Some(options) = effective_options(pod, container) else { return Ok(()) };
    let is_unconfined = is_privileged(container) || TYPE.get(options) == UNCONFINED_TYPE;
    if is_unconfined || [LEVEL, ROLE, TYPE, USER].iter().all(|part| part.get(options).is_empty()) {
        return Ok(());
    }
    Err("securityContext.seLinuxOptions: this node does not label the pod: set enable_selinux = true in the \
         node's configuration and create the pod again, or remove the field"
        .to_owned())
}

#[cfg(test)]
pub(crate) mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    pub(crate) fn policy() -> SelinuxPolicy {
        let contexts = "process = \"system_u:system_r:container_t:s0\"\nro_file = \"a:b:c:s0\"\n\
                        file = \"system_u:object_r:container_file_t:s0\"\n";
        SelinuxPolicy::parse(contexts).expect("both labels are there")
    }

    fn pod_and_container(pod_options: Value, context: Value) -> (Object, Container) {
        let pod = json!({"spec": {"containers": [], "securityContext": {"seLinuxOptions": pod_options}}});
        let container = json!({"name": "a", "securityContext": context});
        (Object::from_typed(&pod), container.into())
    }

    #[test]
    fn options_replace_parts_of_the_labels_of_the_policy() {
        let cases = [
            (json!({}), json!({})),
            (json!({"user": "staff_u", "type": "web_t"}), json!({})),
            (json!({"type": "web_t"}), json!({"seLinuxOptions": {"level": "s0:c7,c8"}})),
            (json!({"type": "web_t"}), json!({"privileged": true})),
            (json!({"level": "s0\",upperdir=/"}), json!({})),
        ];
        let lines = cases.map(|(options, context)| {
            let (pod, container) = pod_and_container(options, context);
            let labels = policy().labels(&pod, &container, "s0:c1,c2");
            labels.map_or_else(|error| error, |labels| format!("{} {}", labels.process, labels.file))
        });
        expect![[r#"
            system_u:system_r:container_t:s0:c1,c2 system_u:object_r:container_file_t:s0:c1,c2
            staff_u:system_r:web_t:s0:c1,c2 staff_u:object_r:container_file_t:s0:c1,c2
            system_u:system_r:container_t:s0:c7,c8 system_u:object_r:container_file_t:s0:c7,c8
            system_u:system_r:spc_t:s0 system_u:object_r:container_file_t:s0:c1,c2
            securityContext.seLinuxOptions.level "s0\",upperdir=/" may have only letters, digits and "_.-:,""#]]
        .assert_eq(&lines.join("\n"));
    }

    #[test]
    fn a_pod_without_labels_may_not_ask_for_confinement() {
        let is_accepted = |options, context| {
            let (pod, container) = pod_and_container(options, context);
            check_unlabeled(&pod, &container).is_ok()
        };
        assert!(!is_accepted(json!({"level": "s0:c1,c2"}), json!({})));
        assert!(is_accepted(json!({"level": "s0:c1,c2"}), json!({"privileged": true})));
        assert!(is_accepted(json!({"level": "s0", "type": "spc_t"}), json!({})));
        assert!(is_accepted(json!({}), json!({})));
    }
}
