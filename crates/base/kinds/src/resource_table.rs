//! The resource table: one row for each kind of the stable groups of Kubernetes 1.37.
//!
//! To add a kind, add a row and, if it has defaults or columns, a file in `strategy/`. Its validation belongs in
//! `xebec-validation`.

use std::sync::{Arc, LazyLock, OnceLock};

use xebec_model::{self as model, BuiltInKind};

use crate::resource::{DefaultStrategy, Resource, ResourceNames};
use crate::strategy::*;
use crate::strategy::{event_v1, horizontal_pod_autoscaler_v1};

const NAMESPACED: bool = true;
const CLUSTER: bool = false;

type SharedRows = LazyLock<Vec<Arc<Resource>>>;

fn share(rows: Vec<Resource>) -> Vec<Arc<Resource>> {
    rows.into_iter().map(Arc::new).collect()
}

/// The row of the kind in this module of [`model`], with its short names, scope, subresources and strategy.
macro_rules! row {
    ($kind:ident, $short:tt, $scope:expr, $subresources:tt) => {
        row!($kind, $short, $scope, $subresources, DefaultStrategy)
    };
    ($kind:ident, $short:tt, $scope:expr, $subresources:tt, $strategy:expr) => {
        Resource {
            names: names(model::$kind::KIND, &$short),
            namespaced: $scope,
            subresources: &$subresources,
            custom: None,
            strategy: Box::new($strategy),
            stored_as: None,
            empty_columns: OnceLock::new(),
            storage_name: OnceLock::new(),
        }
    };
}

fn names(kind: BuiltInKind, short_names: &[&str]) -> ResourceNames {
    ResourceNames {
        group: kind.group.into(),
        version: kind.version.into(),
        kind: kind.name.into(),
        plural: kind.plural.into(),
        singular: kind.name.to_lowercase(),
        short_names: short_names.iter().map(|name| (*name).into()).collect(),
    }
}

static TABLE: SharedRows = LazyLock::new(|| {
    share(vec![
        row!(config_map, ["cm"], NAMESPACED, [], ConfigMap),
        row!(endpoints, ["ep"], NAMESPACED, [], Endpoints),
        row!(event, ["ev"], NAMESPACED, [], Event),
        row!(limit_range, ["limits"], NAMESPACED, [], LimitRange),
        row!(namespace, ["ns"], CLUSTER, ["status", "finalize"], Namespace),
        row!(node, ["no"], CLUSTER, ["status", "proxy"], Node),
        row!(persistent_volume, ["pv"], CLUSTER, ["status"], PersistentVolume),
        row!(persistent_volume_claim, ["pvc"], NAMESPACED, ["status"], PersistentVolumeClaim),
        row!(
            pod,
            ["po"],
            NAMESPACED,
            [
                "status",
                "binding",
                "eviction",
                "log",
                "exec",
                "attach",
                "portforward",
                "proxy",
                "ephemeralcontainers",
                "resize"
            ],
            Pod
        ),
        row!(pod_template, [], NAMESPACED, [], PodTemplate),
        row!(replication_controller, ["rc"], NAMESPACED, ["status", "scale"], ReplicationController),
        row!(resource_quota, ["quota"], NAMESPACED, ["status"], ResourceQuota),
        row!(secret, [], NAMESPACED, [], Secret),
        row!(service, ["svc"], NAMESPACED, ["status", "proxy"], Service),
        row!(service_account, ["sa"], NAMESPACED, ["token"], ServiceAccount),
        row!(controller_revision, [], NAMESPACED, [], ControllerRevision),
        row!(daemon_set, ["ds"], NAMESPACED, ["status"], DaemonSet),
        row!(deployment, ["deploy"], NAMESPACED, ["status", "scale"], Deployment),
        row!(replica_set, ["rs"], NAMESPACED, ["status", "scale"], ReplicaSet),
        row!(stateful_set, ["sts"], NAMESPACED, ["status", "scale"], StatefulSet),
        row!(cron_job, ["cj"], NAMESPACED, ["status"], CronJob),
        row!(job, [], NAMESPACED, ["status"], Job),
        row!(horizontal_pod_autoscaler, ["hpa"], NAMESPACED, ["status"], HorizontalPodAutoscaler),
        row!(ingress, ["ing"], NAMESPACED, ["status"], Ingress),
        row!(ingress_class, [], CLUSTER, [], IngressClass),
        row!(ip_address, ["ip"], CLUSTER, [], IpAddress),
        row!(network_policy, ["netpol"], NAMESPACED, [], NetworkPolicy),
        row!(service_cidr, [], CLUSTER, ["status"], ServiceCidr),
        row!(pod_disruption_budget, ["pdb"], NAMESPACED, ["status"], PodDisruptionBudget),
        row!(cluster_role, [], CLUSTER, [], Role),
        row!(cluster_role_binding, [], CLUSTER, [], RoleBinding),
        row!(role, [], NAMESPACED, [], Role),
        row!(role_binding, [], NAMESPACED, [], RoleBinding),
        row!(csi_driver, [], CLUSTER, [], CsiDriver),
        row!(csi_node, [], CLUSTER, ["status"], CsiNode),
        row!(csi_storage_capacity, [], NAMESPACED, [], CsiStorageCapacity),
        row!(storage_class, ["sc"], CLUSTER, [], StorageClass),
        row!(volume_attachment, [], CLUSTER, ["status"], VolumeAttachment),
        row!(volume_attributes_class, ["vac"], CLUSTER, [], VolumeAttributesClass),
        row!(priority_class, ["pc"], CLUSTER, [], PriorityClass),
        row!(lease, [], NAMESPACED, [], Lease),
        Resource { stored_as: Some(event_v1::STORED), ..row!(event_v1, ["ev"], NAMESPACED, [], EventV1) },
        row!(endpoint_slice, [], NAMESPACED, [], EndpointSlice),
        row!(mutating_admission_policy, [], CLUSTER, [], AdmissionPolicy::Mutating),
        row!(mutating_admission_policy_binding, [], CLUSTER, [], AdmissionPolicyBinding),
        row!(mutating_webhook_configuration, [], CLUSTER, [], WebhookConfiguration::Mutating),
        row!(validating_admission_policy, [], CLUSTER, ["status"], AdmissionPolicy::Validating),
        row!(validating_admission_policy_binding, [], CLUSTER, [], AdmissionPolicyBinding),
        row!(validating_webhook_configuration, [], CLUSTER, [], WebhookConfiguration::Validating),
        row!(
            certificate_signing_request,
            ["csr"],
            CLUSTER,
            ["status", "approval"],
            CertificateSigningRequest
        ),
        row!(cluster_trust_bundle, [], CLUSTER, [], ClusterTrustBundle),
        row!(pod_certificate_request, [], NAMESPACED, ["status"], PodCertificateRequest),
        row!(storage_version_migration, [], CLUSTER, ["status"], StorageVersionMigration),
        row!(runtime_class, [], CLUSTER, [], RuntimeClass),
        row!(flow_schema, [], CLUSTER, ["status"], FlowSchema),
        row!(priority_level_configuration, [], CLUSTER, ["status"], PriorityLevelConfiguration),
        row!(device_class, [], CLUSTER, []),
        row!(device_taint_rule, [], CLUSTER, ["status"], DeviceTaintRule),
        row!(resource_claim, [], NAMESPACED, ["status"], ResourceClaim),
        row!(resource_claim_template, [], NAMESPACED, [], ResourceClaimTemplate),
        row!(resource_slice, [], CLUSTER, [], ResourceSlice),
        row!(custom_resource_definition, ["crd", "crds"], CLUSTER, ["status"], CustomResourceDefinition),
        row!(api_service, [], CLUSTER, ["status"], ApiService),
    ])
});

/// Other versions of kinds in [`TABLE`]. They are stored in the version of that table.
static OTHER_VERSIONS: SharedRows = LazyLock::new(|| {
    share(vec![Resource {
        stored_as: Some(horizontal_pod_autoscaler_v1::STORED),
        ..row!(horizontal_pod_autoscaler_v1, ["hpa"], NAMESPACED, ["status"], HorizontalPodAutoscalerV1)
    }])
});

/// Review kinds, which are created to ask a question and are never stored. A Binding is served in the same way.
static REVIEWS: SharedRows = LazyLock::new(|| {
    share(vec![
        row!(binding, [], NAMESPACED, []),
        row!(self_subject_review, [], CLUSTER, []),
        row!(token_review, [], CLUSTER, []),
        row!(local_subject_access_review, [], NAMESPACED, []),
        row!(self_subject_access_review, [], CLUSTER, []),
        row!(self_subject_rules_review, [], CLUSTER, []),
        row!(subject_access_review, [], CLUSTER, []),
    ])
});

/// The kinds that are created through a subresource, by the subresource's name.
static SUBRESOURCE_KINDS: LazyLock<[(&str, Arc<Resource>); 3]> = LazyLock::new(|| {
    [
        ("binding", row!(binding, [], NAMESPACED, [])),
        ("eviction", row!(eviction, [], NAMESPACED, [])),
        ("token", row!(token_request, [], NAMESPACED, [])),
    ]
    .map(|(name, row)| (name, Arc::new(row)))
});

/// The kind that is created through a subresource, if it is not the object's own kind.
#[must_use]
pub fn subresource_kind(subresource: &str) -> Option<&'static Arc<Resource>> {
    SUBRESOURCE_KINDS.iter().find(|(name, _)| *name == subresource).map(|(_, row)| row)
}

/// Metrics kinds, which are measured on request and never stored.
static METRICS: SharedRows = LazyLock::new(|| {
    let mut rows = vec![row!(node_metrics, [], CLUSTER, []), row!(pod_metrics, [], NAMESPACED, [])];
    // They get no singular, so that `node` and `pod` always mean the stored kinds.
    rows.iter_mut().for_each(|row| row.names.singular.clear());
    share(rows)
});

/// All metrics kinds. They are read-only.
#[must_use]
pub fn metrics() -> &'static [Arc<Resource>] {
    &METRICS
}

/// Whether a kind is one of [`metrics`].
#[must_use]
pub fn is_metrics(row: &Resource) -> bool {
    row.custom.is_none() && METRICS.iter().any(|known| known.group() == row.group())
}

/// All review kinds, which are never stored.
#[must_use]
pub fn reviews() -> &'static [Arc<Resource>] {
    &REVIEWS
}

/// A review kind by group and plural.
#[must_use]
pub fn find_review(group: &str, plural: &str) -> Option<&'static Arc<Resource>> {
    REVIEWS.iter().find(|row| row.group() == group && row.plural() == plural)
}

/// Whether a kind is one of [`reviews`].
#[must_use]
pub fn is_review(row: &Resource) -> bool {
    find_review(row.group(), row.plural()).is_some()
}

/// All stored kinds, each in its preferred version.
#[must_use]
pub fn all() -> &'static [Arc<Resource>] {
    &TABLE
}

/// All kinds of [`all`], followed by their other versions.
pub fn all_versions() -> impl Iterator<Item = &'static Arc<Resource>> {
    TABLE.iter().chain(&*OTHER_VERSIONS)
}

pub(crate) fn other_versions() -> &'static [Arc<Resource>] {
    &OTHER_VERSIONS
}

/// Everything built in: stored kinds, then reviews, then metrics. Metrics come last because they share
/// names with stored kinds.
pub fn served() -> impl Iterator<Item = &'static Arc<Resource>> {
    all_versions().chain(reviews()).chain(metrics())
}

/// Whether a group version is built in.
#[must_use]
pub fn serves_version(group: &str, version: &str) -> bool {
    served().any(|row| row.group() == group && row.version() == version)
}

/// Whether no APIService can replace a group version.
#[must_use]
pub fn is_reserved_version(group: &str, version: &str) -> bool {
    serves_version(group, version) && metrics().iter().all(|row| row.group() != group)
}

/// A kind by group, version and plural. Without a version, the preferred one.
#[must_use]
pub fn find_version(group: &str, version: &str, plural: &str) -> Option<&'static Arc<Resource>> {
    all_versions().find(|row| {
        row.group() == group && row.plural() == plural && (version.is_empty() || row.version() == version)
    })
}

/// The row of a stored kind, such as `pod::KIND`.
///
/// # Panics
/// If the kind is never stored, such as a review.
#[must_use]
pub fn stored_kind(kind: BuiltInKind) -> &'static Arc<Resource> {
    find(kind.group, kind.plural).expect("the table has every stored kind")
}

/// A kind by group and plural, such as `("apps", "deployments")`.
#[must_use]
pub fn find(group: &str, plural: &str) -> Option<&'static Arc<Resource>> {
    TABLE.iter().find(|row| row.group() == group && row.plural() == plural)
}

/// The kind as which the objects of this one are stored, if that is another one.
#[must_use]
pub fn stored_as(row: &Resource) -> Option<&'static Arc<Resource>> {
    row.stored_as.and_then(|form| find(form.group, form.plural))
}

/// A kind by `apiVersion` and `kind`, such as `("apps/v1", "Deployment")`.
#[must_use]
pub fn by_kind(api_version: &str, kind: &str) -> Option<&'static Arc<Resource>> {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    all_versions().find(|row| row.group() == group && row.kind() == kind && row.version() == version)
}

/// A kind by its name in the store, such as `apps/deployments`.
#[must_use]
pub fn by_storage_name(name: &str) -> Option<&'static Arc<Resource>> {
    let (group, plural) = name.rsplit_once('/').unwrap_or(("", name));
    find(group, plural)
}

/// A kind by a name that a user types: plural, singular, kind or short name, in any case, with or
/// without the group (`deployments.apps`). The core group takes precedence, then the order of the
/// table.
#[must_use]
pub fn resolve(word: &str) -> Option<&'static Arc<Resource>> {
    let word = word.to_ascii_lowercase();
    TABLE.iter().find(|row| row.is_named(&word))
}

#[cfg(test)]
mod tests;
