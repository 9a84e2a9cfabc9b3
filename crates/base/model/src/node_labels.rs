//! The labels that an agent may set on its own Node. With other Kubernetes labels a node could
//! attract workloads.
//!
//! The list is that of `k8s.io/kubelet/pkg/apis/well_known_labels.go`, which the admission plugin
//! NodeRestriction uses.

const ALLOWED_LABELS: [&str; 11] = [
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
    "node.kubernetes.io/instance-type",
    "beta.kubernetes.io/instance-type",
];
const ALLOWED_DOMAINS: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];
/// The label domains that are reserved for Kubernetes.
const RESERVED_DOMAINS: [&str; 2] = ["kubernetes.io", "k8s.io"];

/// Whether an agent may change this label of its own Node.
#[must_use]
pub fn is_set_by_agents(key: &str) -> bool {
    let Some((domain, _)) = key.split_once('/') else { return true };
    let is_within = |parent: &&str| {
        domain.strip_suffix(*parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    !RESERVED_DOMAINS.iter().any(is_within)
        || ALLOWED_LABELS.contains(&key)
        || ALLOWED_DOMAINS.iter().any(is_within)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_may_set_the_labels_of_kubelets() {
        let allowed = ["tier", "example.com/tier", "notkubernetes.io/a", "kubelet.kubernetes.io/a"];
        let allowed = allowed
            .into_iter()
            .chain(["node.kubernetes.io/a", "a.node.kubernetes.io/b"])
            .chain(ALLOWED_LABELS);
        assert_eq!(allowed.filter(|key| !is_set_by_agents(key)).collect::<Vec<_>>(), [""; 0]);
        let forbidden = [
            "node-restriction.kubernetes.io/a",
            "a.node-restriction.kubernetes.io/b",
            "node-role.kubernetes.io/control-plane",
            "kubernetes.io/role",
            "xnode.kubernetes.io/a",
            "k8s.io/a",
            "a.k8s.io/b",
        ];
        assert_eq!(forbidden.into_iter().filter(|key| is_set_by_agents(key)).collect::<Vec<_>>(), [""; 0]);
    }
}
