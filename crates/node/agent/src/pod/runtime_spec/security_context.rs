//! Resolves the security contexts of a container and its pod. A field that this node cannot honor is an
//! error: no container runs less confined than it requests.

use std::path::{Component, Path};

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::container::security_context as own;
use xebec_model::pod::spec::security_context as shared;
use xebec_model::{Container, ProfileType, SeccompProfile, seccomp_profile};
use xebec_runtime::{ContainerSecurity, MAX_ID, host_has_app_armor, read_seccomp_profile};

use crate::data_dir::DataDir;
use crate::pod::admission::{app_armor, isolation};

/// Merges both contexts; the container's fields come first. The SELinux labels depend on the sandbox, and are
/// not set here.
///
/// # Errors
/// Which field this node cannot honor, and what to do.
pub(super) fn resolve(
    node_name: &str,
    data_dir: &DataDir,
    pod: &Object,
    container: &Container,
) -> Result<ContainerSecurity, String> {
    let to_id = |number: i64| {
        let id = u32::try_from(number).ok().filter(|id| *id <= MAX_ID);
        id.ok_or_else(|| format!("the id {number} in the securityContext must be between 0 and {MAX_ID}"))
    };
    let groups = shared::SUPPLEMENTAL_GROUPS.get(pod).chain(shared::FS_GROUP.find(pod));
    let privileged = own::PRIVILEGED.get(container);
    let seccomp = seccomp_mode(
        node_name,
        data_dir,
        own::SECCOMP_PROFILE.find(container).or(shared::SECCOMP_PROFILE.find(pod)),
    )?;
    Ok(ContainerSecurity {
        privileged,
        run_as_user: own::RUN_AS_USER
            .find(container)
            .or(shared::RUN_AS_USER.find(pod))
            .map(to_id)
            .transpose()?,
        run_as_group: own::RUN_AS_GROUP
            .find(container)
            .or(shared::RUN_AS_GROUP.find(pod))
            .map(to_id)
            .transpose()?,
        run_as_non_root: own::RUN_AS_NON_ROOT
            .find(container)
            .or(shared::RUN_AS_NON_ROOT.find(pod))
            .unwrap_or(false),
        supplemental_groups: groups.map(to_id).collect::<Result<_, _>>()?,
        only_given_groups: only_given_groups(shared::SUPPLEMENTAL_GROUPS_POLICY.get(pod))?,
        read_only_root: own::READ_ONLY_ROOT_FILESYSTEM.get(container),
        add_capabilities: own::capabilities::ADD.get(container).map(str::to_owned).collect(),
        drop_capabilities: own::capabilities::DROP.get(container).map(str::to_owned).collect(),
        no_new_privileges: own::ALLOW_PRIVILEGE_ESCALATION.find(container) == Some(false),
        seccomp_unconfined: seccomp == SeccompMode::Unconfined,
        seccomp_profile: if let SeccompMode::Profile(profile) = seccomp { Some(profile) } else { None },
        unmasked_proc: !privileged && is_proc_unmasked(pod, own::PROC_MOUNT.get(container))?,
        app_armor: app_armor::resolve(pod, container, host_has_app_armor())?,
        selinux: None,
    })
}

/// Without a user namespace, an unmasked /proc would let root change the host's kernel. Privileged
/// containers have no masks in the first place.
fn is_proc_unmasked(pod: &Object, proc_mount: &str) -> Result<bool, String> {
    match proc_mount {
        "" | "Default" => Ok(false),
        "Unmasked" if isolation::has_user_namespace(pod) => Ok(true),
        "Unmasked" => Err("securityContext.procMount Unmasked needs spec.hostUsers: false".into()),
        other => Err(format!("securityContext.procMount {other:?} must be Default or Unmasked")),
    }
}

fn only_given_groups(policy: &str) -> Result<bool, String> {
    match policy {
        "" | "Merge" => Ok(false),
        "Strict" => Ok(true),
        other => Err(format!("securityContext.supplementalGroupsPolicy {other:?} must be Merge or Strict")),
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
    profile: Option<&SeccompProfile>,
) -> Result<SeccompMode, String> {
    let profile = profile.unwrap_or(SeccompProfile::unset());
    let field = "securityContext.seccompProfile";
    match (seccomp_profile::TYPE.find(profile), seccomp_profile::TYPE.text(profile)) {
        (Some(ProfileType::RuntimeDefault), _) | (None, "") => return Ok(SeccompMode::RuntimeDefault),
        (Some(ProfileType::Unconfined), _) => return Ok(SeccompMode::Unconfined),
        (Some(ProfileType::Localhost), _) => {}
        (None, other) => {
            return Err(format!("{field}.type {other:?} must be RuntimeDefault, Unconfined or Localhost"));
        }
    }
    let name = seccomp_profile::LOCALHOST_PROFILE.get(profile);
    let folder = data_dir.seccomp_profiles();
    let mut parts = Path::new(name).components();
    if name.is_empty() || !parts.all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Err(format!("{field}.localhostProfile {name:?} must be a path below {}", folder.display()));
    }
    let path = folder.join(name);
    read_seccomp_profile(&path).map(SeccompMode::Profile).map_err(|cause| {
        format!("{field}.localhostProfile {name:?}: {} on node {node_name:?}: {cause}", path.display())
    })
}
