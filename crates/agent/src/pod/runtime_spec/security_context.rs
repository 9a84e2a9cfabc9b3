//! Resolves the security contexts of a container and its pod. A field that this node cannot honor is an
//! error: no container runs less confined than it requests.

use std::path::{Component, Path};

use k8s_openapi::api::core::v1::{Container, Pod, SeccompProfile};
use serde_json::Value;
use xebec_runtime::{ContainerSecurity, MAX_ID, host_has_app_armor, read_seccomp_profile};

use crate::data_dir::DataDir;
use crate::pod::admission::app_armor;

/// Merges both contexts; the container's fields come first. The SELinux labels depend on the sandbox, and are
/// not set here.
///
/// # Errors
/// Which field this node cannot honor, and what to do.
pub(super) fn resolve(
    node_name: &str,
    data_dir: &DataDir,
    pod: &Pod,
    container: &Container,
) -> Result<ContainerSecurity, String> {
    let pod_context = pod.spec.as_ref().and_then(|spec| spec.security_context.clone()).unwrap_or_default();
    let context = container.security_context.clone().unwrap_or_default();
    let to_id = |number: i64| {
        let id = u32::try_from(number).ok().filter(|id| *id <= MAX_ID);
        id.ok_or_else(|| format!("the id {number} in the securityContext must be between 0 and {MAX_ID}"))
    };
    let capabilities = context.capabilities.unwrap_or_default();
    let groups = pod_context.supplemental_groups.into_iter().flatten().chain(pod_context.fs_group);
    let privileged = context.privileged.unwrap_or(false);
    let seccomp = seccomp_mode(node_name, data_dir, context.seccomp_profile.or(pod_context.seccomp_profile))?;
    Ok(ContainerSecurity {
        privileged,
        run_as_user: context.run_as_user.or(pod_context.run_as_user).map(to_id).transpose()?,
        run_as_group: context.run_as_group.or(pod_context.run_as_group).map(to_id).transpose()?,
        run_as_non_root: context.run_as_non_root.or(pod_context.run_as_non_root).unwrap_or(false),
        supplemental_groups: groups.map(to_id).collect::<Result<_, _>>()?,
        only_given_groups: only_given_groups(pod_context.supplemental_groups_policy.as_deref())?,
        read_only_root: context.read_only_root_filesystem.unwrap_or(false),
        add_capabilities: capabilities.add.unwrap_or_default(),
        drop_capabilities: capabilities.drop.unwrap_or_default(),
        no_new_privileges: context.allow_privilege_escalation == Some(false),
        seccomp_unconfined: seccomp == SeccompMode::Unconfined,
        seccomp_profile: if let SeccompMode::Profile(profile) = seccomp { Some(profile) } else { None },
        unmasked_proc: !privileged && is_proc_unmasked(pod, context.proc_mount.as_deref())?,
        app_armor: app_armor::resolve(pod, container, host_has_app_armor())?,
        selinux: None,
    })
}

/// Without a user namespace, an unmasked /proc would let root change the host's kernel. Privileged
/// containers have no masks in the first place.
fn is_proc_unmasked(pod: &Pod, proc_mount: Option<&str>) -> Result<bool, String> {
    let has_user_namespace = pod.spec.as_ref().is_some_and(|spec| spec.host_users == Some(false));
    match proc_mount {
        None | Some("" | "Default") => Ok(false),
        Some("Unmasked") if has_user_namespace => Ok(true),
        Some("Unmasked") => Err("securityContext.procMount Unmasked needs spec.hostUsers: false".into()),
        Some(other) => Err(format!("securityContext.procMount {other:?} must be Default or Unmasked")),
    }
}

fn only_given_groups(policy: Option<&str>) -> Result<bool, String> {
    match policy {
        None | Some("" | "Merge") => Ok(false),
        Some("Strict") => Ok(true),
        Some(other) => {
            Err(format!("securityContext.supplementalGroupsPolicy {other:?} must be Merge or Strict"))
        }
    }
}

/// The seccomp profile of a container.
#[derive(Debug, PartialEq)]
enum SeccompMode {
    /// The runtime's own profile, which is also the default.
    RuntimeDefault,
    Unconfined,
    Profile(Value),
}

fn seccomp_mode(
    node_name: &str,
    data_dir: &DataDir,
    profile: Option<SeccompProfile>,
) -> Result<SeccompMode, String> {
    let Some(SeccompProfile { type_, localhost_profile }) = profile else {
        return Ok(SeccompMode::RuntimeDefault);
    };
    let field = "securityContext.seccompProfile";
    match type_.as_str() {
        "" | "RuntimeDefault" => return Ok(SeccompMode::RuntimeDefault),
        "Unconfined" => return Ok(SeccompMode::Unconfined),
        "Localhost" => {}
        other => {
            return Err(format!("{field}.type {other:?} must be RuntimeDefault, Unconfined or Localhost"));
        }
    }
    let name = localhost_profile.unwrap_or_default();
    let folder = data_dir.seccomp_profiles();
    let mut parts = Path::new(&name).components();
    if name.is_empty() || !parts.all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Err(format!("{field}.localhostProfile {name:?} must be a path below {}", folder.display()));
    }
    let path = folder.join(&name);
    read_seccomp_profile(&path).map(SeccompMode::Profile).map_err(|cause| {
        format!("{field}.localhostProfile {name:?}: {} on node {node_name:?}: {cause}", path.display())
    })
}
