//! Builds the runtime's spec for a pod's sandbox.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Pod, PodSpec};
use xebec_client::Cache;
use xebec_runtime::{HostAlias, SandboxSpec, host_resolv_conf};

use super::{dns, resources, selinux};
use crate::data_dir::DataDir;
use crate::pod::admission::isolation::{self, PodRejection};
use crate::pod::admission::sysctls;
use crate::pod::machine::spec_grace_seconds;
use crate::pod::model::BoundPod;
use crate::pod::volumes;

/// The kernel's limit for a host name.
const MAX_HOSTNAME_BYTES: usize = 63;

/// Builds the specs of sandboxes on this node.
pub(crate) struct SandboxSpecBuilder {
    pub(crate) data_dir: DataDir,
    /// All Services of the cluster, among them the DNS server.
    pub(crate) services: Arc<Cache>,
    pub(crate) pids_limit: Option<u64>,
    pub(crate) allowed_unsafe_sysctls: Vec<String>,
    /// Whether pods get SELinux labels.
    pub(crate) labels_pods: bool,
}

impl SandboxSpecBuilder {
    /// Finds a requested feature that this node does not have.
    pub(crate) fn find_rejection(&self, pod: &Pod) -> Option<PodRejection> {
        isolation::find_rejection(pod, &self.allowed_unsafe_sysctls)
    }

    pub(crate) fn build(&self, bound: &BoundPod) -> SandboxSpec {
        let (object, default) = (&bound.object, PodSpec::default());
        let spec = bound.pod.spec.as_ref().unwrap_or(&default);
        let names = [spec.hostname_override.as_deref(), spec.hostname.as_deref()];
        let hostname =
            hostname(names.into_iter().flatten().find(|name| !name.is_empty()).unwrap_or(object.name()));
        // An overridden name has no domain. The cluster's DNS still uses `hostname` and `subdomain`.
        let subdomain =
            spec.subdomain.as_deref().filter(|name| !name.is_empty() && spec.hostname_override.is_none());
        let namespace = object.namespace();
        SandboxSpec {
            pod_uid: object.uid().to_owned(),
            namespace: namespace.to_owned(),
            name: object.name().to_owned(),
            fqdn: subdomain.map(|subdomain| format!("{hostname}.{subdomain}.{namespace}.svc.cluster.local")),
            hostname,
            host_network: spec.host_network.unwrap_or(false),
            host_pid: spec.host_pid.unwrap_or(false),
            host_ipc: spec.host_ipc.unwrap_or(false),
            share_pid_namespace: spec.share_process_namespace.unwrap_or(false),
            user_namespace: spec.host_users == Some(false),
            hostname_as_fqdn: spec.set_hostname_as_fqdn.unwrap_or(false),
            host_aliases: host_aliases(spec),
            resolv_conf: self.resolv_conf(spec, namespace),
            resources: resources::pod_resources(object, self.pids_limit),
            memory_dirs: volumes::memory_dirs(&self.data_dir, bound),
            sysctls: sysctls::requested_sysctls(spec),
            selinux_level: self.labels_pods.then(|| selinux::pod_level(&bound.pod)),
            termination_grace_seconds: u64::try_from(spec_grace_seconds(&bound.pod)).unwrap_or_default(),
            log_dir: self.data_dir.pod_logs(object.uid()),
        }
    }

    fn resolv_conf(&self, spec: &PodSpec, namespace: &str) -> Option<String> {
        let services = self.services.list();
        let server = services.iter().find(|s| s.namespace() == "kube-system" && s.name() == "kube-dns");
        let server = server.map(|service| service.text(&["spec", "clusterIP"]));
        let server = server.filter(|address| !matches!(*address, "" | "None"));
        dns::resolv_conf(spec, namespace, server, &host_resolv_conf())
    }
}

/// Truncates a long name to a valid host name, as Kubernetes does.
fn hostname(name: &str) -> String {
    let mut end = name.len().min(MAX_HOSTNAME_BYTES);
    while !name.is_char_boundary(end) {
        end -= 1;
    }
    name[..end].trim_end_matches(['-', '.']).to_owned()
}

fn host_aliases(spec: &PodSpec) -> Vec<HostAlias> {
    let aliases = spec.host_aliases.iter().flatten();
    aliases
        .map(|alias| HostAlias { ip: alias.ip.clone(), names: alias.hostnames.clone().unwrap_or_default() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_host_name_is_cut() {
        assert_eq!(hostname("web-0"), "web-0");
        let long = format!("{}-{}", "a".repeat(62), "b".repeat(9));
        assert_eq!(hostname(&long), "a".repeat(62));
    }
}
