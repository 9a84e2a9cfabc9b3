//! The fields of pods and pod templates.

use super::ReportedValues::{AllBut, Never, NonZero, Only};
use super::{TypeSupport, ignored};

const LINUX_ONLY: &str = "every node runs Linux";
const UNSUPPORTED_VOLUME: &str = "volumes of this kind are not mounted, and the pod waits";

pub(super) const ROWS: &[TypeSupport] = &[
    TypeSupport { types: "core.v1.PodTemplateSpec", supported: "metadata", partial: "spec", ignored: &[] },
    // A node refuses pods whose isolation it cannot provide, so all isolation fields have an
    // effect.
    TypeSupport {
        types: "core.v1.PodSpec",
        supported: "\
            activeDeadlineSeconds affinity automountServiceAccountToken dnsConfig dnsPolicy enableServiceLinks \
            hostAliases hostIPC hostNetwork hostPID hostUsers hostname imagePullSecrets nodeName nodeSelector os \
            overhead priority priorityClassName readinessGates resources restartPolicy runtimeClassName schedulerName \
            schedulingGates serviceAccount serviceAccountName subdomain terminationGracePeriodSeconds \
            preemptionPolicy tolerations topologySpreadConstraints",
        partial: "containers initContainers securityContext volumes",
        ignored: &[
            ignored("ephemeralContainers", NonZero, "ephemeral containers are not started"),
            ignored(
                "hostnameOverride",
                NonZero,
                "the host name is the hostname field, or else the pod's name",
            ),
            ignored("resourceClaims", NonZero, "no devices are allocated"),
            ignored("setHostnameAsFQDN", NonZero, "the pod's host name has no domain"),
            ignored("shareProcessNamespace", NonZero, "each container has its own PID namespace"),
            ignored("evictionResponders", NonZero, "an eviction asks no responders"),
            ignored("schedulingGroup workloadRef", NonZero, "pods are scheduled individually"),
        ],
    },
    TypeSupport {
        types: "core.v1.PodSecurityContext",
        supported: "\
            appArmorProfile fsGroup runAsGroup runAsNonRoot runAsUser seLinuxOptions seccompProfile \
            supplementalGroups supplementalGroupsPolicy sysctls",
        partial: "",
        ignored: &[
            ignored(
                "fsGroupChangePolicy",
                Never,
                "volumes are created for each pod and always get the group",
            ),
            ignored("seLinuxChangePolicy", Never, "SELinux labels are not set"),
            ignored("windowsOptions", NonZero, LINUX_ONLY),
        ],
    },
    TypeSupport {
        types: "core.v1.SecurityContext",
        supported: "\
            allowPrivilegeEscalation appArmorProfile capabilities privileged readOnlyRootFilesystem runAsGroup \
            runAsNonRoot runAsUser seLinuxOptions seccompProfile",
        partial: "",
        ignored: &[
            ignored("procMount", AllBut("Default"), "the default paths in /proc stay masked"),
            ignored("windowsOptions", NonZero, LINUX_ONLY),
        ],
    },
    TypeSupport {
        types: "core.v1.Container",
        supported: "\
            args command envFrom image imagePullPolicy name ports restartPolicy \
            stdin stdinOnce terminationMessagePath terminationMessagePolicy tty workingDir",
        partial: "\
            env lifecycle livenessProbe readinessProbe resizePolicy resources securityContext startupProbe \
            volumeMounts",
        ignored: &[
            ignored("restartPolicyRules", NonZero, "only restartPolicy applies"),
            ignored("volumeDevices", NonZero, "the container gets no block devices"),
        ],
    },
    TypeSupport { types: "core.v1.EnvVar", supported: "name value", partial: "valueFrom", ignored: &[] },
    TypeSupport {
        types: "core.v1.EnvVarSource",
        supported: "configMapKeyRef fieldRef resourceFieldRef secretKeyRef",
        partial: "",
        ignored: &[ignored(
            "fileKeyRef",
            NonZero,
            "variables are not read from files, and the container waits",
        )],
    },
    TypeSupport {
        types: "core.v1.Lifecycle",
        supported: "",
        partial: "postStart preStop",
        ignored: &[ignored("stopSignal", NonZero, "a container gets the stop signal of its image")],
    },
    TypeSupport {
        types: "core.v1.LifecycleHandler",
        supported: "exec sleep",
        partial: "httpGet",
        ignored: &[ignored("tcpSocket", NonZero, "TCP hooks are not supported; use exec or httpGet")],
    },
    TypeSupport {
        types: "core.v1.ContainerResizePolicy",
        supported: "resourceName",
        partial: "",
        ignored: &[ignored(
            "restartPolicy",
            AllBut("NotRequired"),
            "containers are not resized while they run",
        )],
    },
    TypeSupport {
        types: "core.v1.ResourceRequirements",
        supported: "requests",
        partial: "limits",
        ignored: &[ignored("claims", NonZero, "no devices are allocated")],
    },
    TypeSupport {
        types: "core.v1.ResourceRequirements.limits",
        supported: "",
        partial: "",
        ignored: &[ignored("ephemeral-storage", NonZero, "the limit is not enforced")],
    },
    TypeSupport {
        types: "core.v1.VolumeMount",
        supported: "mountPath name readOnly recursiveReadOnly subPath subPathExpr",
        partial: "",
        ignored: &[
            ignored("bindMountOptions", NonZero, "the volume is mounted without these options"),
            ignored(
                "mountPropagation",
                Only("Bidirectional"),
                "the container's mounts do not propagate to the node",
            ),
        ],
    },
    TypeSupport {
        types: "core.v1.Volume",
        supported: "configMap downwardAPI hostPath name secret",
        partial: "emptyDir projected",
        ignored: &[
            ignored("csi ephemeral fc image iscsi nfs persistentVolumeClaim", NonZero, UNSUPPORTED_VOLUME),
            ignored(
                "awsElasticBlockStore azureDisk azureFile cinder flexVolume gcePersistentDisk portworxVolume \
                 vsphereVolume",
                NonZero,
                "volumes of this kind are not mounted, and the pod waits; Kubernetes has deprecated them for CSI",
            ),
            ignored(
                "cephfs flocker gitRepo glusterfs photonPersistentDisk quobyte rbd scaleIO storageos",
                NonZero,
                "Kubernetes has removed this volume type, and the pod waits",
            ),
        ],
    },
    TypeSupport {
        types: "core.v1.EmptyDirVolumeSource",
        supported: "sizeLimit",
        partial: "",
        ignored: &[
            ignored("medium", AllBut("Memory"), "the volume is on the node's disk"),
            ignored("mode", AllBut("511"), "every user may write to the directory"),
        ],
    },
    TypeSupport {
        types: "core.v1.ProjectedVolumeSource",
        supported: "defaultMode defaultUser",
        partial: "sources",
        ignored: &[],
    },
    TypeSupport {
        types: "core.v1.VolumeProjection",
        supported: "clusterTrustBundle configMap downwardAPI secret serviceAccountToken",
        partial: "podCertificate",
        ignored: &[],
    },
    TypeSupport {
        types: "core.v1.PodCertificateProjection",
        supported: "\
            certificateChainPath credentialBundlePath keyPath maxExpirationSeconds signerName user userAnnotations",
        partial: "",
        ignored: &[ignored(
            "keyType",
            AllBut("ECDSAP256 ECDSAP384 ED25519"),
            "nodes make only ECDSAP256, ECDSAP384 and ED25519 keys, and the pod waits",
        )],
    },
    TypeSupport {
        types: "core.v1.Probe",
        supported: "\
            exec failureThreshold initialDelaySeconds periodSeconds successThreshold tcpSocket \
            terminationGracePeriodSeconds timeoutSeconds",
        partial: "grpc httpGet",
        ignored: &[],
    },
    TypeSupport {
        types: "core.v1.HTTPGetAction",
        supported: "host httpHeaders path port scheme",
        partial: "",
        ignored: &[ignored("protocol", AllBut("HTTP1"), "the request uses HTTP/1.1")],
    },
    TypeSupport {
        types: "core.v1.GRPCAction",
        supported: "port service",
        partial: "",
        ignored: &[ignored("mode", AllBut("Plaintext"), "the probe does not use TLS")],
    },
];
