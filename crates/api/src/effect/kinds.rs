//! The kinds that are fully supported, and those that have no effect. `fields` and `pod_fields`
//! list the fields of the others.

/// Kinds with full support. PodTemplates, Leases and Events only need to be stored.
pub(super) const SUPPORTED: &str = "\
    ConfigMap Endpoints Event LimitRange Namespace ResourceQuota Secret \
    ControllerRevision \
    Ingress IngressClass EndpointSlice PodDisruptionBudget \
    ClusterRole ClusterRoleBinding Role RoleBinding \
    Lease RuntimeClass \
    SelfSubjectReview TokenReview TokenRequest \
    LocalSubjectAccessReview SelfSubjectAccessReview SelfSubjectRulesReview SubjectAccessReview \
    Binding Eviction";

/// Kinds without effect, and the reason.
pub(super) const IGNORED: &[(&str, &str)] = &[
    ("NetworkPolicy", "all traffic passes, whatever it says"),
    ("StatefulSet Job", "no pods are made from it"),
    ("CronJob", "no Jobs are made from it"),
    ("HorizontalPodAutoscaler", "nothing scales by itself"),
    ("CustomResourceDefinition", "its kind is not served"),
    ("APIService", "its API is not served"),
    ("MutatingWebhookConfiguration ValidatingWebhookConfiguration", "its webhooks are not called"),
    ("ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding", "no request is checked by it"),
    ("PersistentVolumeClaim", "it gets no volume, and pods that mount it wait"),
    ("PersistentVolume", "no claim is bound to it"),
    ("StorageClass VolumeAttributesClass", "no volumes are provisioned"),
    ("CSIDriver CSINode CSIStorageCapacity VolumeAttachment", "no CSI driver is called"),
    ("DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice", "no devices are allocated"),
    ("FlowSchema PriorityLevelConfiguration", "every user has the same share of the API's time"),
    ("ServiceCIDR IPAddress", "the addresses of Services are those of the masters' configuration"),
];
