//! The kinds that are fully supported, and those that have no effect. The sibling modules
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
    HorizontalPodAutoscaler ServiceCIDR IPAddress StorageVersionMigration \
    PersistentVolumeClaim StorageClass VolumeAttributesClass CSIDriver CSINode CSIStorageCapacity VolumeAttachment \
    DeviceClass DeviceTaintRule ResourceClaim ResourceClaimTemplate ResourceSlice \
    APIService Binding Eviction";

/// Kinds that only need to be stored, as in Kubernetes.
pub(super) const PLAIN_DATA: &str = "ControllerRevision Event Lease";

/// Kinds without effect, and the reason.
pub(super) const IGNORED: &[(&str, &str)] =
    &[("NetworkPolicy", "it is not enforced, so all traffic is allowed")];
