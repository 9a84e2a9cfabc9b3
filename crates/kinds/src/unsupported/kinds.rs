//! The kinds that are fully supported, and those that have no effect. `fields` and `pod_fields`
//! list the fields of the others.

/// Kinds that the cluster acts on, in all of their fields.
pub(super) const SUPPORTED: &str = "\
    ConfigMap Endpoints LimitRange Namespace ResourceQuota Secret \
    CustomResourceDefinition ClusterTrustBundle PodCertificateRequest \
    Ingress IngressClass EndpointSlice PodDisruptionBudget \
    ClusterRole ClusterRoleBinding Role RoleBinding \
    FlowSchema PriorityLevelConfiguration \
    MutatingWebhookConfiguration MutatingAdmissionPolicy MutatingAdmissionPolicyBinding \
    ValidatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding \
    SelfSubjectReview TokenReview TokenRequest \
    LocalSubjectAccessReview SelfSubjectAccessReview SelfSubjectRulesReview SubjectAccessReview \
    APIService Binding Eviction";

/// Kinds that only need to be stored, as in Kubernetes.
pub(super) const PLAIN_DATA: &str = "ControllerRevision Event Lease";

/// Kinds without effect, and the reason.
pub(super) const IGNORED: &[(&str, &str)] = &[
    ("NetworkPolicy", "it is not enforced, so all traffic is allowed"),
    ("HorizontalPodAutoscaler", "workloads are not scaled automatically"),
    ("PersistentVolumeClaim", "it gets no volume, and pods that mount it wait"),
    ("PersistentVolume", "no claim is bound to it"),
    ("StorageClass VolumeAttributesClass", "no volumes are provisioned"),
    ("CSIDriver CSINode CSIStorageCapacity VolumeAttachment", "no CSI driver is called"),
    (
        "StorageVersionMigration",
        "no objects are rewritten; an update stores an object in the present version",
    ),
    (
        "DeviceClass DeviceTaintRule ResourceClaim ResourceClaimTemplate ResourceSlice",
        "no devices are allocated",
    ),
    ("ServiceCIDR IPAddress", "Service addresses come from the range in the masters' configuration"),
];
