//! The fields of partly supported kinds, except pods and volumes.

use super::ReportedValues::{AllBut, NonZero};
use super::{TypeSupport, dropped, ignored, refused};

pub(super) const ROWS: &[TypeSupport] = &[
    TypeSupport {
        types: "\
            core.v1.Node core.v1.Pod core.v1.ReplicationController core.v1.Service \
            apps.v1.DaemonSet apps.v1.Deployment apps.v1.ReplicaSet certificates.v1.CertificateSigningRequest",
        supported: "",
        partial: "spec",
        unsupported: &[],
    },
    TypeSupport { types: "coordination.v1.Lease", supported: "", partial: "spec", unsupported: &[] },
    TypeSupport {
        types: "coordination.v1.LeaseSpec",
        supported: "acquireTime holderIdentity leaseDurationSeconds leaseTransitions renewTime",
        partial: "",
        unsupported: &[dropped("preferredHolder strategy")],
    },
    TypeSupport { types: "core.v1.PodTemplate", supported: "", partial: "template", unsupported: &[] },
    TypeSupport {
        types: "apps.v1.DaemonSetSpec",
        supported: "minReadySeconds revisionHistoryLimit selector updateStrategy",
        partial: "template",
        unsupported: &[],
    },
    TypeSupport { types: "apps.v1.StatefulSet", supported: "", partial: "spec", unsupported: &[] },
    TypeSupport {
        types: "apps.v1.StatefulSetSpec",
        supported: "\
            minReadySeconds ordinals persistentVolumeClaimRetentionPolicy podManagementPolicy replicas \
            revisionHistoryLimit selector serviceName updateStrategy volumeClaimTemplates",
        partial: "template",
        unsupported: &[],
    },
    TypeSupport {
        types: "apps.v1.DeploymentSpec",
        supported: "\
            minReadySeconds paused progressDeadlineSeconds replicas revisionHistoryLimit selector strategy",
        partial: "template",
        unsupported: &[],
    },
    TypeSupport {
        types: "apps.v1.ReplicaSetSpec core.v1.ReplicationControllerSpec",
        supported: "minReadySeconds replicas selector",
        partial: "template",
        unsupported: &[],
    },
    TypeSupport { types: "batch.v1.CronJob batch.v1.Job", supported: "", partial: "spec", unsupported: &[] },
    TypeSupport {
        types: "batch.v1.JobTemplateSpec",
        supported: "metadata",
        partial: "spec",
        unsupported: &[],
    },
    TypeSupport {
        types: "batch.v1.CronJobSpec",
        supported: "\
            concurrencyPolicy failedJobsHistoryLimit schedule startingDeadlineSeconds \
            successfulJobsHistoryLimit suspend timeZone",
        partial: "jobTemplate",
        unsupported: &[],
    },
    TypeSupport {
        types: "batch.v1.JobSpec",
        supported: "\
            activeDeadlineSeconds backoffLimit backoffLimitPerIndex completionMode completions managedBy \
            manualSelector maxFailedIndexes parallelism podFailurePolicy podReplacementPolicy selector \
            successPolicy suspend ttlSecondsAfterFinished",
        partial: "template",
        unsupported: &[dropped("scheduling")],
    },
    // As in Kubernetes, `loadBalancerIP` is for load balancers that can choose their address.
    TypeSupport {
        types: "core.v1.ServiceSpec",
        supported: "\
            clusterIP clusterIPs externalIPs externalName externalTrafficPolicy internalTrafficPolicy \
            loadBalancerClass loadBalancerIP loadBalancerSourceRanges publishNotReadyAddresses selector \
            ipFamilies ipFamilyPolicy sessionAffinity sessionAffinityConfig type \
            allocateLoadBalancerNodePorts healthCheckNodePort",
        partial: "ports",
        unsupported: &[ignored(
            "trafficDistribution",
            AllBut("PreferClose PreferSameNode PreferSameZone"),
            "traffic is spread evenly over all endpoints",
        )],
    },
    TypeSupport {
        types: "core.v1.ServicePort",
        supported: "appProtocol name nodePort port targetPort",
        partial: "",
        unsupported: &[ignored("protocol", AllBut("TCP UDP"), "Services forward TCP and UDP only")],
    },
    TypeSupport {
        types: "node.v1.RuntimeClass",
        supported: "overhead scheduling",
        partial: "",
        unsupported: &[refused(
            "handler",
            AllBut("runc"),
            "nodes have only runc, and pods of this class wait",
        )],
    },
    TypeSupport {
        types: "core.v1.ServiceAccount",
        supported: "automountServiceAccountToken imagePullSecrets secrets",
        partial: "",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.NodeSpec",
        supported: "podCIDR podCIDRs providerID taints unschedulable",
        partial: "",
        unsupported: &[
            ignored("externalID", NonZero, "Kubernetes no longer uses it"),
            dropped("configSource podPreemptionPolicy"),
        ],
    },
    TypeSupport {
        types: "scheduling.v1.PriorityClass",
        supported: "description globalDefault preemptionPolicy value",
        partial: "",
        unsupported: &[],
    },
    TypeSupport {
        types: "certificates.v1.CertificateSigningRequestSpec",
        supported: "expirationSeconds extra groups request signerName uid usages username",
        partial: "",
        unsupported: &[],
    },
];
