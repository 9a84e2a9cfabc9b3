//! What the types and enums of the schema are called in Rust.

use heck::{ToShoutySnakeCase as _, ToUpperCamelCase as _};

/// Types that do not keep their name. Types with the same name become one, which has the fields of all.
const RENAMED_TYPES: &[(&str, &str)] = &[
    // Two different types have the same name.
    ("autoscaling.v1.HorizontalPodAutoscaler", "HorizontalPodAutoscalerV1"),
    ("autoscaling.v1.HorizontalPodAutoscalerSpec", "HorizontalPodAutoscalerV1Spec"),
    ("autoscaling.v1.HorizontalPodAutoscalerStatus", "HorizontalPodAutoscalerV1Status"),
    ("core.v1.ResourceClaim", "ContainerClaim"),
    ("events.v1.Event", "EventV1"),
    ("flowcontrol.v1.Subject", "FlowSubject"),
    ("storage.v1.TokenRequest", "CSITokenRequest"),
    // The name is clumsy.
    ("apiextensions.v1.JSONSchemaProps", "JsonSchema"),
    // The parsed form has the name.
    ("core.v1.NodeAffinity", "NodeAffinitySpec"),
    ("core.v1.Taint", "TaintSpec"),
    ("core.v1.Toleration", "TolerationSpec"),
    ("meta.v1.LabelSelector", "LabelSelectorSpec"),
    // The same code handles both.
    ("admissionregistration.v1.MutatingWebhook", "Webhook"),
    ("admissionregistration.v1.ValidatingWebhook", "Webhook"),
    ("admissionregistration.v1.NamedRuleWithOperations", "RuleWithOperations"),
    ("core.v1.EphemeralContainer", "Container"),
];

/// Types that end in `Condition` but are not entries of `status.conditions`. All others become `Condition`.
const OTHER_CONDITIONS: [&str; 4] =
    ["ComponentCondition", "MatchCondition", "StorageHealthCondition", "VolumeHealthCondition"];

/// Kinds that are also parts of others, and the part that stands for them there.
pub(crate) const EMBEDDED_KINDS: [(&str, &str); 1] =
    [("PersistentVolumeClaim", "PersistentVolumeClaimTemplate")];

/// Groups of kinds that the same code handles. A group has the fields that at least two of its kinds share.
pub(crate) const KIND_GROUPS: &[(&str, &[&str])] = &[
    ("Workload", &["DaemonSet", "Deployment", "Job", "ReplicaSet", "StatefulSet"]),
    ("WebhookConfiguration", &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"]),
    ("AdmissionPolicy", &["MutatingAdmissionPolicy", "ValidatingAdmissionPolicy"]),
    ("AdmissionPolicyBinding", &["MutatingAdmissionPolicyBinding", "ValidatingAdmissionPolicyBinding"]),
];

/// The enums, each with a field that has its values. Every field with the same values has the enum too.
/// Values that no code tells apart need no enum.
pub(crate) const ENUMS: &[(&str, &str, &str)] = &[
    ("AccessMode", "PersistentVolumeSpec", "accessModes"),
    ("AddressType", "EndpointSlice", "addressType"),
    ("AllocationMode", "ExactDeviceRequest", "allocationMode"),
    ("ClaimPhase", "PersistentVolumeClaimStatus", "phase"),
    ("ClaimRetention", "StatefulSetPersistentVolumeClaimRetentionPolicy", "whenDeleted"),
    ("CompletionMode", "JobSpec", "completionMode"),
    ("ConcurrencyPolicy", "CronJobSpec", "concurrencyPolicy"),
    ("ConditionStatus", "Condition", "status"),
    ("DaemonSetUpdateType", "DaemonSetUpdateStrategy", "type"),
    ("DeploymentUpdateType", "DeploymentStrategy", "type"),
    ("DnsPolicy", "PodSpec", "dnsPolicy"),
    ("FailurePolicy", "Webhook", "failurePolicy"),
    ("MatchPolicy", "Webhook", "matchPolicy"),
    ("MountPropagation", "VolumeMount", "mountPropagation"),
    ("NamespacePhase", "NamespaceStatus", "phase"),
    ("NodeInclusionPolicy", "TopologySpreadConstraint", "nodeTaintsPolicy"),
    ("NodeSelectorOperator", "NodeSelectorRequirement", "operator"),
    ("PathType", "HttpIngressPath", "pathType"),
    ("PodFailureAction", "PodFailurePolicyRule", "action"),
    ("PodManagementPolicy", "StatefulSetSpec", "podManagementPolicy"),
    ("PodPhase", "PodStatus", "phase"),
    ("PodReplacementPolicy", "JobSpec", "podReplacementPolicy"),
    ("PreemptionPolicy", "PodSpec", "preemptionPolicy"),
    ("ProfileType", "SeccompProfile", "type"),
    ("Protocol", "ContainerPort", "protocol"),
    ("PullPolicy", "Container", "imagePullPolicy"),
    ("QosClass", "PodStatus", "qosClass"),
    ("ReclaimPolicy", "StorageClass", "reclaimPolicy"),
    ("ReinvocationPolicy", "Webhook", "reinvocationPolicy"),
    ("ResourceScope", "CustomResourceDefinitionSpec", "scope"),
    ("RestartPolicy", "PodSpec", "restartPolicy"),
    ("ServiceType", "ServiceSpec", "type"),
    ("SessionAffinity", "ServiceSpec", "sessionAffinity"),
    ("StatefulSetUpdateType", "StatefulSetUpdateStrategy", "type"),
    ("TaintEffect", "TaintSpec", "effect"),
    ("TerminationMessagePolicy", "Container", "terminationMessagePolicy"),
    ("TrafficPolicy", "ServiceSpec", "externalTrafficPolicy"),
    ("UnhealthyPodPolicy", "PodDisruptionBudgetSpec", "unhealthyPodEvictionPolicy"),
    ("UriScheme", "HttpGetAction", "scheme"),
    ("VolumeBindingMode", "StorageClass", "volumeBindingMode"),
    ("VolumeMode", "PersistentVolumeSpec", "volumeMode"),
    ("VolumePhase", "PersistentVolumeStatus", "phase"),
    ("WhenUnsatisfiable", "TopologySpreadConstraint", "whenUnsatisfiable"),
];

/// The values of fields for which the schema lists none.
pub(crate) const UNLISTED_VALUES: &[(&str, &str, &str)] = &[
    ("Condition", "status", "False|True|Unknown"),
    ("Container", "restartPolicy", "Always|Never|OnFailure"),
    ("CustomResourceDefinitionSpec", "scope", "Cluster|Namespaced"),
    ("StatefulSetPersistentVolumeClaimRetentionPolicy", "whenDeleted", "Delete|Retain"),
    ("StatefulSetPersistentVolumeClaimRetentionPolicy", "whenScaled", "Delete|Retain"),
];

/// The name of a type, given its name in the schema, such as `api.core.v1.Pod`.
pub(crate) fn type_name(schema_name: &str) -> String {
    let short = schema_name.rsplit('.').next().unwrap_or(schema_name);
    let name = match RENAMED_TYPES.iter().find(|(old, _)| schema_name.ends_with(old)) {
        Some((_, new)) => new,
        None if short.ends_with("Condition") && !OTHER_CONDITIONS.contains(&short) => "Condition",
        None => short,
    };
    name.to_upper_camel_case()
}

/// `podIPs` becomes `POD_IPS`, and `x-kubernetes-list-type` becomes `LIST_TYPE`.
pub(crate) fn constant_name(name: &str) -> String {
    let plurals = ["CIDRs", "IPs", "URLs", "WWNs"];
    let name =
        plurals.iter().fold(name.to_owned(), |name, plural| name.replace(plural, &plural.to_uppercase()));
    name.trim_start_matches("x-kubernetes-").replace("APIV3", "ApiV3").to_shouty_snake_case()
}

/// `PodSpec` becomes `pod_spec`.
pub(crate) fn module_name(name: &str) -> String {
    constant_name(name).to_lowercase()
}

/// The name of a kind in URLs.
pub(crate) fn plural(kind: &str) -> String {
    let singular = kind.to_lowercase();
    match (singular.strip_suffix('y'), singular.strip_suffix("metrics")) {
        (Some(stem), _) => format!("{stem}ies"),
        (_, Some(measured)) => format!("{measured}s"),
        // A kind that exists only as a subresource has the name of that subresource.
        _ if singular == "tokenrequest" => "token".to_owned(),
        _ if matches!(singular.as_str(), "endpoints" | "eviction" | "scale") => singular,
        _ if singular.ends_with('s') => singular + "es",
        _ => singular + "s",
    }
}
