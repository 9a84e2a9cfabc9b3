//! Builds the runtime's spec for a pod's sandbox.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{host_alias, pod, service};
use xebec_runtime::{HostAlias, SandboxSpec, host_resolv_conf};

use super::{dns, resources, selinux};
use crate::data_dir::DataDir;
use crate::join::cluster_domain;
use crate::pod::admission::{isolation, sysctls};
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
    pub(crate) fn build(&self, bound: &BoundPod) -> SandboxSpec {
        let pod = &*bound.object;
        let name = pod::spec::HOSTNAME_OVERRIDE.non_empty(pod).or(pod::spec::HOSTNAME.non_empty(pod));
        let hostname = hostname(name.unwrap_or(pod.name()));
        // An overridden name has no domain. The cluster's DNS still uses `hostname` and `subdomain`.
        let subdomain =
            if pod::spec::HOSTNAME_OVERRIDE.is_set(pod) { None } else { pod::spec::SUBDOMAIN.non_empty(pod) };
        let namespace = pod.namespace();
        let domain = cluster_domain::read(self.data_dir.root());
        SandboxSpec {
            pod_uid: pod.uid().to_owned(),
            namespace: namespace.to_owned(),
            name: pod.name().to_owned(),
            fqdn: subdomain.map(|subdomain| format!("{hostname}.{subdomain}.{namespace}.svc.{domain}")),
            hostname,
            host_network: pod::spec::HOST_NETWORK.get(pod),
            host_pid: pod::spec::HOST_PID.get(pod),
            host_ipc: pod::spec::HOST_IPC.get(pod),
            share_pid_namespace: pod::spec::SHARE_PROCESS_NAMESPACE.get(pod),
            user_namespace: isolation::has_user_namespace(pod),
            hostname_as_fqdn: pod::spec::SET_HOSTNAME_AS_FQDN.get(pod),
            host_aliases: host_aliases(pod),
            resolv_conf: self.resolv_conf(pod),
            resources: resources::pod_resources(pod, self.pids_limit),
            memory_dirs: volumes::memory_dirs(&self.data_dir, bound),
            sysctls: sysctls::requested_sysctls(pod),
            selinux_level: self.labels_pods.then(|| selinux::pod_level(pod)),
            termination_grace_seconds: u64::try_from(spec_grace_seconds(pod)).unwrap_or_default(),
            log_dir: self.data_dir.pod_logs(pod.uid()),
        }
    }

    /// `None` stands for the host's file.
    pub(crate) fn resolv_conf(&self, pod: &Object) -> Option<String> {
        let service = self.services.get("kube-system", "kube-dns");
        let server = service.as_deref().map(|service| service::spec::CLUSTER_IP.get(service));
        let server = server.filter(|address| !matches!(*address, "" | "None"));
        dns::resolv_conf(pod, &cluster_domain::read(self.data_dir.root()), server, &host_resolv_conf())
    }
}

/// Truncates a long name to a valid host name, as Kubernetes does.
fn hostname(name: &str) -> String {
    name[..name.floor_char_boundary(MAX_HOSTNAME_BYTES)].trim_end_matches(['-', '.']).to_owned()
}

fn host_aliases(pod: &Object) -> Vec<HostAlias> {
    let convert = |alias| HostAlias {
        ip: host_alias::IP.get(alias).to_owned(),
        names: host_alias::HOSTNAMES.get(alias).map(str::to_owned).collect(),
    };
    pod::spec::HOST_ALIASES.get(pod).map(convert).collect()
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
