//! The resource table: one row for each kind of the stable groups of Kubernetes 1.37.
//!
//! To add a kind, add a row and, if it has rules of its own, a file in `strategy/`.

use std::sync::{Arc, LazyLock};

use k8s_openapi::Resource as _;
use k8s_openapi::api::{
    admissionregistration, apps, authentication, authorization, autoscaling, batch, certificates,
    coordination, core, discovery, events, flowcontrol, networking, node, policy, rbac, resource, scheduling,
    storage, storagemigration,
};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions as ext;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration as agg;

use crate::resource::{DefaultStrategy, Resource, ResourceNames};
use crate::strategy::*;
use crate::strategy::{event_v1, horizontal_pod_autoscaler_v1};

const NAMESPACED: bool = true;
const CLUSTER: bool = false;

type SharedRows = LazyLock<Vec<Arc<Resource>>>;

fn share(rows: Vec<Resource>) -> Vec<Arc<Resource>> {
    rows.into_iter().map(Arc::new).collect()
}

fn names(group: &str, version: &str, kind: &str, plural: &str) -> ResourceNames {
    let [group, version, kind, plural] = [group, version, kind, plural].map(String::from);
    ResourceNames { group, version, kind, plural, ..ResourceNames::default() }
}

macro_rules! row {
    ($type:ty, $singular:literal, [$($short:literal),*], $scope:expr, [$($sub:literal),*]) => {
        row!($type, $singular, [$($short),*], $scope, [$($sub),*], DefaultStrategy)
    };
    ($type:ty, $singular:literal, [$($short:literal),*], $scope:expr, [$($sub:literal),*], $strategy:ident) => {
        Resource {
            names: ResourceNames {
                singular: $singular.into(),
                short_names: vec![$($short.into()),*],
                ..names(<$type>::GROUP, <$type>::VERSION, <$type>::KIND, <$type>::URL_PATH_SEGMENT)
            },
            namespaced: $scope,
            subresources: &[$($sub),*],
            custom: None,
            strategy: Box::new($strategy),
            stored_as: None,
        }
    };
}

static TABLE: SharedRows = LazyLock::new(|| {
    share(vec![
        row!(core::v1::ConfigMap, "configmap", ["cm"], NAMESPACED, [], ConfigMap),
        row!(core::v1::Endpoints, "endpoints", ["ep"], NAMESPACED, [], Endpoints),
        row!(core::v1::Event, "event", ["ev"], NAMESPACED, [], Event),
        row!(core::v1::LimitRange, "limitrange", ["limits"], NAMESPACED, [], LimitRange),
        row!(core::v1::Namespace, "namespace", ["ns"], CLUSTER, ["status", "finalize"], Namespace),
        row!(core::v1::Node, "node", ["no"], CLUSTER, ["status", "proxy"], Node),
        row!(core::v1::PersistentVolume, "persistentvolume", ["pv"], CLUSTER, ["status"], PersistentVolume),
        row!(
            core::v1::PersistentVolumeClaim,
            "persistentvolumeclaim",
            ["pvc"],
            NAMESPACED,
            ["status"],
            PersistentVolumeClaim
        ),
        row!(
            core::v1::Pod,
            "pod",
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
        row!(core::v1::PodTemplate, "podtemplate", [], NAMESPACED, [], PodTemplate),
        row!(
            core::v1::ReplicationController,
            "replicationcontroller",
            ["rc"],
            NAMESPACED,
            ["status", "scale"],
            ReplicationController
        ),
        row!(core::v1::ResourceQuota, "resourcequota", ["quota"], NAMESPACED, ["status"], ResourceQuota),
        row!(core::v1::Secret, "secret", [], NAMESPACED, [], Secret),
        row!(core::v1::Service, "service", ["svc"], NAMESPACED, ["status", "proxy"], Service),
        row!(core::v1::ServiceAccount, "serviceaccount", ["sa"], NAMESPACED, ["token"], ServiceAccount),
        row!(apps::v1::ControllerRevision, "controllerrevision", [], NAMESPACED, [], ControllerRevision),
        row!(apps::v1::DaemonSet, "daemonset", ["ds"], NAMESPACED, ["status"], DaemonSet),
        row!(apps::v1::Deployment, "deployment", ["deploy"], NAMESPACED, ["status", "scale"], Deployment),
        row!(apps::v1::ReplicaSet, "replicaset", ["rs"], NAMESPACED, ["status", "scale"], ReplicaSet),
        row!(apps::v1::StatefulSet, "statefulset", ["sts"], NAMESPACED, ["status", "scale"], StatefulSet),
        row!(batch::v1::CronJob, "cronjob", ["cj"], NAMESPACED, ["status"], CronJob),
        row!(batch::v1::Job, "job", [], NAMESPACED, ["status"], Job),
        row!(
            autoscaling::v2::HorizontalPodAutoscaler,
            "horizontalpodautoscaler",
            ["hpa"],
            NAMESPACED,
            ["status"],
            HorizontalPodAutoscaler
        ),
        row!(networking::v1::Ingress, "ingress", ["ing"], NAMESPACED, ["status"], Ingress),
        row!(networking::v1::IngressClass, "ingressclass", [], CLUSTER, [], IngressClass),
        row!(networking::v1::IPAddress, "ipaddress", ["ip"], CLUSTER, [], IpAddress),
        row!(networking::v1::NetworkPolicy, "networkpolicy", ["netpol"], NAMESPACED, [], NetworkPolicy),
        row!(networking::v1::ServiceCIDR, "servicecidr", [], CLUSTER, ["status"], ServiceCidr),
        row!(
            policy::v1::PodDisruptionBudget,
            "poddisruptionbudget",
            ["pdb"],
            NAMESPACED,
            ["status"],
            PodDisruptionBudget
        ),
        row!(rbac::v1::ClusterRole, "clusterrole", [], CLUSTER, [], ClusterRole),
        row!(rbac::v1::ClusterRoleBinding, "clusterrolebinding", [], CLUSTER, [], ClusterRoleBinding),
        row!(rbac::v1::Role, "role", [], NAMESPACED, [], Role),
        row!(rbac::v1::RoleBinding, "rolebinding", [], NAMESPACED, [], RoleBinding),
        row!(storage::v1::CSIDriver, "csidriver", [], CLUSTER, [], CsiDriver),
        row!(storage::v1::CSINode, "csinode", [], CLUSTER, ["status"], CsiNode),
        row!(storage::v1::CSIStorageCapacity, "csistoragecapacity", [], NAMESPACED, [], CsiStorageCapacity),
        row!(storage::v1::StorageClass, "storageclass", ["sc"], CLUSTER, [], StorageClass),
        row!(storage::v1::VolumeAttachment, "volumeattachment", [], CLUSTER, ["status"], VolumeAttachment),
        row!(
            storage::v1::VolumeAttributesClass,
            "volumeattributesclass",
            ["vac"],
            CLUSTER,
            [],
            VolumeAttributesClass
        ),
        row!(scheduling::v1::PriorityClass, "priorityclass", ["pc"], CLUSTER, [], PriorityClass),
        row!(coordination::v1::Lease, "lease", [], NAMESPACED, [], Lease),
        Resource {
            stored_as: Some(event_v1::STORED),
            ..row!(events::v1::Event, "event", ["ev"], NAMESPACED, [], EventV1)
        },
        row!(discovery::v1::EndpointSlice, "endpointslice", [], NAMESPACED, [], EndpointSlice),
        row!(
            admissionregistration::v1::MutatingAdmissionPolicy,
            "mutatingadmissionpolicy",
            [],
            CLUSTER,
            [],
            MutatingAdmissionPolicy
        ),
        row!(
            admissionregistration::v1::MutatingAdmissionPolicyBinding,
            "mutatingadmissionpolicybinding",
            [],
            CLUSTER,
            [],
            MutatingAdmissionPolicyBinding
        ),
        row!(
            admissionregistration::v1::MutatingWebhookConfiguration,
            "mutatingwebhookconfiguration",
            [],
            CLUSTER,
            [],
            MutatingWebhookConfiguration
        ),
        row!(
            admissionregistration::v1::ValidatingAdmissionPolicy,
            "validatingadmissionpolicy",
            [],
            CLUSTER,
            ["status"],
            ValidatingAdmissionPolicy
        ),
        row!(
            admissionregistration::v1::ValidatingAdmissionPolicyBinding,
            "validatingadmissionpolicybinding",
            [],
            CLUSTER,
            [],
            ValidatingAdmissionPolicyBinding
        ),
        row!(
            admissionregistration::v1::ValidatingWebhookConfiguration,
            "validatingwebhookconfiguration",
            [],
            CLUSTER,
            [],
            ValidatingWebhookConfiguration
        ),
        row!(
            certificates::v1::CertificateSigningRequest,
            "certificatesigningrequest",
            ["csr"],
            CLUSTER,
            ["status", "approval"],
            CertificateSigningRequest
        ),
        row!(certificates::v1::ClusterTrustBundle, "clustertrustbundle", [], CLUSTER, [], ClusterTrustBundle),
        row!(
            certificates::v1::PodCertificateRequest,
            "podcertificaterequest",
            [],
            NAMESPACED,
            ["status"],
            PodCertificateRequest
        ),
        row!(
            storagemigration::v1::StorageVersionMigration,
            "storageversionmigration",
            [],
            CLUSTER,
            ["status"],
            StorageVersionMigration
        ),
        row!(node::v1::RuntimeClass, "runtimeclass", [], CLUSTER, [], RuntimeClass),
        row!(flowcontrol::v1::FlowSchema, "flowschema", [], CLUSTER, ["status"], FlowSchema),
        row!(
            flowcontrol::v1::PriorityLevelConfiguration,
            "prioritylevelconfiguration",
            [],
            CLUSTER,
            ["status"],
            PriorityLevelConfiguration
        ),
        row!(resource::v1::DeviceClass, "deviceclass", [], CLUSTER, [], DeviceClass),
        row!(resource::v1::DeviceTaintRule, "devicetaintrule", [], CLUSTER, ["status"], DeviceTaintRule),
        row!(resource::v1::ResourceClaim, "resourceclaim", [], NAMESPACED, ["status"], ResourceClaim),
        row!(
            resource::v1::ResourceClaimTemplate,
            "resourceclaimtemplate",
            [],
            NAMESPACED,
            [],
            ResourceClaimTemplate
        ),
        row!(resource::v1::ResourceSlice, "resourceslice", [], CLUSTER, [], ResourceSlice),
        row!(
            ext::v1::CustomResourceDefinition,
            "customresourcedefinition",
            ["crd", "crds"],
            CLUSTER,
            ["status"],
            CustomResourceDefinition
        ),
        row!(agg::v1::APIService, "apiservice", [], CLUSTER, ["status"], ApiService),
    ])
});

/// Other versions of kinds in [`TABLE`]. They are stored in the version of that table.
static OTHER_VERSIONS: SharedRows = LazyLock::new(|| {
    share(vec![Resource {
        stored_as: Some(horizontal_pod_autoscaler_v1::STORED),
        ..row!(
            autoscaling::v1::HorizontalPodAutoscaler,
            "horizontalpodautoscaler",
            ["hpa"],
            NAMESPACED,
            ["status"],
            HorizontalPodAutoscalerV1
        )
    }])
});

/// Review kinds, which are created to ask a question and are never stored.
static REVIEWS: SharedRows = LazyLock::new(|| {
    share(vec![
        row!(authentication::v1::SelfSubjectReview, "selfsubjectreview", [], CLUSTER, []),
        row!(authentication::v1::TokenReview, "tokenreview", [], CLUSTER, []),
        row!(authorization::v1::LocalSubjectAccessReview, "localsubjectaccessreview", [], NAMESPACED, []),
        row!(authorization::v1::SelfSubjectAccessReview, "selfsubjectaccessreview", [], CLUSTER, []),
        row!(authorization::v1::SelfSubjectRulesReview, "selfsubjectrulesreview", [], CLUSTER, []),
        row!(authorization::v1::SubjectAccessReview, "subjectaccessreview", [], CLUSTER, []),
    ])
});

/// The kinds that are created through a subresource, by the subresource's name.
static SUBRESOURCE_KINDS: LazyLock<[(&str, Arc<Resource>); 3]> = LazyLock::new(|| {
    [
        ("binding", row!(core::v1::Binding, "binding", [], NAMESPACED, [])),
        ("eviction", row!(policy::v1::Eviction, "eviction", [], NAMESPACED, [])),
        ("token", row!(authentication::v1::TokenRequest, "tokenrequest", [], NAMESPACED, [])),
    ]
    .map(|(name, row)| (name, Arc::new(row)))
});

/// The kind that is created through a subresource, if it is not the object's own kind.
#[must_use]
pub fn subresource_kind(subresource: &str) -> Option<&'static Arc<Resource>> {
    SUBRESOURCE_KINDS.iter().find(|(name, _)| *name == subresource).map(|(_, row)| row)
}

fn metrics_row(kind: &str, plural: &str, namespaced: bool) -> Resource {
    Resource {
        // Metrics have no singular name, since the singular refers to the stored objects.
        names: names("metrics.k8s.io", "v1beta1", kind, plural),
        namespaced,
        subresources: &[],
        custom: None,
        strategy: Box::new(DefaultStrategy),
        stored_as: None,
    }
}

/// Metrics kinds, which are measured on request and never stored.
static METRICS: SharedRows = LazyLock::new(|| {
    share(vec![metrics_row("NodeMetrics", "nodes", CLUSTER), metrics_row("PodMetrics", "pods", NAMESPACED)])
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

/// A kind by group and plural, such as `("apps", "deployments")`.
#[must_use]
pub fn find(group: &str, plural: &str) -> Option<&'static Arc<Resource>> {
    TABLE.iter().find(|row| row.group() == group && row.plural() == plural)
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
