//! The fields of pods and pod templates. A node honors a field, or refuses the pod and says why. The
//! fields of features that Kubernetes has turned off by default are dropped. Those for Windows do not apply.

use super::ReportedValues::{AllBut, NonZero};
use super::storage_fields::{DRIVER_VOLUMES, REMOVED_VOLUMES};
use super::{TypeSupport, dropped, refused};

pub(super) const ROWS: &[TypeSupport] = &[
    TypeSupport {
        types: "core.v1.PodTemplateSpec",
        supported: "metadata",
        partial: "spec",
        unsupported: &[],
    },
    // A node refuses pods whose isolation it cannot provide, so all isolation fields have an
    // effect.
    TypeSupport {
        types: "core.v1.PodSpec",
        supported: "\
            activeDeadlineSeconds affinity automountServiceAccountToken dnsConfig dnsPolicy enableServiceLinks \
            ephemeralContainers hostAliases hostIPC hostNetwork hostPID hostUsers hostname hostnameOverride \
            imagePullSecrets nodeName nodeSelector os overhead preemptionPolicy priority priorityClassName \
            readinessGates resourceClaims resources restartPolicy runtimeClassName schedulerName schedulingGates \
            serviceAccount serviceAccountName setHostnameAsFQDN shareProcessNamespace subdomain \
            terminationGracePeriodSeconds tolerations topologySpreadConstraints",
        partial: "containers initContainers securityContext volumes",
        unsupported: &[dropped("evictionResponders schedulingGroup workloadRef")],
    },
    TypeSupport {
        types: "core.v1.PodSecurityContext",
        supported: "\
            appArmorProfile fsGroup fsGroupChangePolicy runAsGroup runAsNonRoot runAsUser seLinuxChangePolicy \
            seLinuxOptions seccompProfile supplementalGroups supplementalGroupsPolicy sysctls",
        partial: "windowsOptions",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.SecurityContext",
        supported: "\
            allowPrivilegeEscalation appArmorProfile capabilities privileged procMount readOnlyRootFilesystem \
            runAsGroup runAsNonRoot runAsUser seLinuxOptions seccompProfile",
        partial: "windowsOptions",
        unsupported: &[],
    },
    // By their definition, these settings apply only on Windows. Charts set them for both systems, and such
    // a pod runs on Linux with its other settings.
    TypeSupport {
        types: "core.v1.WindowsSecurityContextOptions",
        supported: "gmsaCredentialSpec gmsaCredentialSpecName runAsUserName",
        partial: "",
        unsupported: &[refused("hostProcess", NonZero, "it is for Windows; on Linux, use privileged")],
    },
    TypeSupport {
        types: "core.v1.Container",
        supported: "\
            args command env envFrom image imagePullPolicy livenessProbe name ports readinessProbe resizePolicy \
            resources restartPolicy restartPolicyRules startupProbe stdin stdinOnce terminationMessagePath \
            terminationMessagePolicy tty volumeDevices volumeMounts workingDir",
        partial: "lifecycle securityContext",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.Lifecycle",
        supported: "stopSignal",
        partial: "postStart preStop",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.LifecycleHandler",
        supported: "exec httpGet sleep",
        partial: "",
        unsupported: &[refused(
            "tcpSocket",
            NonZero,
            "the hook fails, as in Kubernetes; use exec or httpGet",
        )],
    },
    TypeSupport {
        types: "core.v1.Volume",
        supported: "\
            configMap csi downwardAPI ephemeral hostPath image name nfs persistentVolumeClaim secret",
        partial: "emptyDir projected",
        unsupported: &[
            DRIVER_VOLUMES,
            REMOVED_VOLUMES,
            refused("gitRepo", NonZero, "the pod waits; clone in an init container"),
        ],
    },
    TypeSupport {
        types: "core.v1.EmptyDirVolumeSource",
        supported: "mode sizeLimit",
        partial: "",
        unsupported: &[refused(
            "medium",
            AllBut("Memory HugePages HugePages-*"),
            "the pod waits; use Memory, HugePages or none",
        )],
    },
    TypeSupport {
        types: "core.v1.ProjectedVolumeSource",
        supported: "defaultMode defaultUser",
        partial: "sources",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.VolumeProjection",
        supported: "clusterTrustBundle configMap downwardAPI secret serviceAccountToken",
        partial: "podCertificate",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.PodCertificateProjection",
        supported: "\
            certificateChainPath credentialBundlePath keyPath maxExpirationSeconds signerName user userAnnotations",
        partial: "",
        unsupported: &[refused(
            "keyType",
            AllBut("ECDSAP256 ECDSAP384 ED25519"),
            "the pod waits; use ECDSAP256, ECDSAP384 or ED25519",
        )],
    },
];
