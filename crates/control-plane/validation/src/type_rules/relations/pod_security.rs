//! Settings of a pod's isolation that contradict each other or its operating system.

use xebec_apimachinery::error::FieldError;
use xebec_model::field::{Field, Json, Parent as _, Part};
use xebec_model::{
    Container, PodSpec, ProfileType, SeccompProfile, container, pod_spec, seccomp_profile, security_context,
    sysctl,
};

use crate::field_ref::FieldRef;

/// The sysctls of the IPC namespace.
const IPC_PREFIXES: [&str; 4] = ["kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."];
const LINUX_FIELDS: [Field<PodSpec, Json>; 4] = [
    pod_spec::HOST_USERS.untyped(),
    pod_spec::HOST_PID.untyped(),
    pod_spec::HOST_IPC.untyped(),
    pod_spec::SHARE_PROCESS_NAMESPACE.untyped(),
];

/// Checks a seccomp or an AppArmor profile, which have the same fields.
pub(super) fn check_profile(profile: &FieldRef<'_, SeccompProfile>, errors: &mut Vec<FieldError>) {
    let file = profile.at(seccomp_profile::LOCALHOST_PROFILE);
    if !seccomp_profile::TYPE.is(profile.part(), ProfileType::Localhost) {
        file.forbid("can only be set when the type is Localhost", errors);
    } else if !file.is_set() {
        errors.push(file.required("must be set when the type is Localhost"));
    }
}

pub(super) fn check(
    spec: &FieldRef<'_, PodSpec>,
    containers: &[FieldRef<'_, Container>],
    errors: &mut Vec<FieldError>,
) {
    check_host_namespaces(spec, errors);
    let has_own_users = pod_spec::HOST_USERS.find(spec.part()) == Some(false);
    let system = spec.get(pod_spec::os::NAME);
    for container in containers {
        if has_own_users {
            container.at(container::VOLUME_DEVICES).forbid("when `hostUsers` is false", errors);
        }
        let Some(context) = container.find(container::SECURITY_CONTEXT) else { continue };
        if context.get(security_context::PROC_MOUNT) == "Unmasked" && !has_own_users {
            errors.push(
                context
                    .at(security_context::PROC_MOUNT)
                    .invalid("`hostUsers` must be false to use `Unmasked`"),
            );
        }
        if security_context::ALLOW_PRIVILEGE_ESCALATION.find(context.part()) == Some(false)
            && context.get(security_context::capabilities::ADD).contains("CAP_SYS_ADMIN")
        {
            errors.push(context.forbidden(
                "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN",
            ));
        }
        check_system(&context, system, errors);
    }
    check_system(&spec.at(pod_spec::SECURITY_CONTEXT), system, errors);
    if system == "windows" {
        LINUX_FIELDS
            .into_iter()
            .for_each(|field| spec.at(field).forbid("cannot be set for a windows pod", errors));
    }
}

fn check_host_namespaces(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    if pod_spec::HOST_USERS.find(spec.part()) == Some(false) {
        for shared in [pod_spec::HOST_NETWORK, pod_spec::HOST_PID, pod_spec::HOST_IPC] {
            spec.at(shared).forbid("when `hostUsers` is false", errors);
        }
    }
    if spec.get(pod_spec::HOST_PID) && spec.get(pod_spec::SHARE_PROCESS_NAMESPACE) {
        errors.push(
            spec.at(pod_spec::SHARE_PROCESS_NAMESPACE)
                .invalid("ShareProcessNamespace and HostPID cannot both be enabled"),
        );
    }
    for sysctl in spec.items(pod_spec::security_context::SYSCTLS) {
        let name = sysctl.get(sysctl::NAME).replace('/', ".");
        for (shared, prefixes) in
            [(pod_spec::HOST_NETWORK, &["net."][..]), (pod_spec::HOST_IPC, &IPC_PREFIXES)]
        {
            if spec.get(shared) && prefixes.iter().any(|prefix| name.starts_with(prefix)) {
                errors.push(
                    sysctl.at(sysctl::NAME).invalid(&format!("may not be specified when '{shared}' is true")),
                );
            }
        }
    }
}

/// Of a security context, only `runAsNonRoot` works on both systems.
fn check_system<S: 'static>(context: &FieldRef<'_, Part<S>>, system: &str, errors: &mut Vec<FieldError>) {
    for name in context.part().entries().into_iter().flat_map(|fields| fields.keys()) {
        let other_system = if name == security_context::WINDOWS_OPTIONS.name() { "linux" } else { "windows" };
        if system == other_system && name != security_context::RUN_AS_NON_ROOT.name() {
            errors.push(FieldError::forbidden(
                format!("{}.{name}", context.path),
                format!("Forbidden: cannot be set for a {system} pod"),
            ));
        }
    }
}
