//! The kinds that are fully supported, and those that are plain data. The sibling modules
//! list the fields of the others.

/// Kinds that the cluster acts on, in all of their fields.
pub(super) const SUPPORTED: &str = "\
    ConfigMap Endpoints LimitRange Namespace ResourceQuota Secret \
    CustomResourceDefinition ClusterTrustBundle PodCertificateRequest \
    Ingress IngressClass NetworkPolicy EndpointSlice PodDisruptionBudget \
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
pub(super) const PLAIN_DATA: &str = "ControllerRevision Event";
