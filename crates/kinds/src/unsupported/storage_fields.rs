//! The fields of volumes, their drivers and devices.

use super::ReportedValues::{NonZero, Only};
use super::{TypeSupport, UnsupportedFields, ignored, refused};

/// Sources of pods' volumes and of PersistentVolumes whose drivers Kubernetes builds in or translates.
pub(super) const DRIVER_VOLUMES: UnsupportedFields = refused(
    "awsElasticBlockStore azureDisk azureFile cinder fc flexVolume gcePersistentDisk iscsi portworxVolume \
     vsphereVolume",
    NonZero,
    "pods that mount it wait; use a CSI driver",
);
pub(super) const REMOVED_VOLUMES: UnsupportedFields = refused(
    "cephfs flocker glusterfs photonPersistentDisk quobyte rbd scaleIO storageos",
    NonZero,
    "Kubernetes has removed this volume type, and pods that mount it wait",
);

pub(super) const ROWS: &[TypeSupport] = &[
    TypeSupport {
        types: "core.v1.PersistentVolume storage.v1.CSIDriver resource.v1.DeviceClass resource.v1.DeviceTaintRule",
        supported: "",
        partial: "spec",
        unsupported: &[],
    },
    TypeSupport {
        types: "core.v1.PersistentVolumeSpec",
        supported: "\
            accessModes capacity claimRef csi hostPath local mountOptions nfs nodeAffinity storageClassName \
            volumeAttributesClassName volumeMode",
        partial: "",
        unsupported: &[
            DRIVER_VOLUMES,
            REMOVED_VOLUMES,
            refused(
                "persistentVolumeReclaimPolicy",
                Only("Recycle"),
                "a released volume fails; use Retain or Delete",
            ),
        ],
    },
    TypeSupport {
        types: "storage.v1.CSIDriverSpec",
        supported: "\
            attachRequired fsGroupPolicy nodeAllocatableUpdatePeriodSeconds podInfoOnMount \
            preventPodSchedulingIfMissing requiresRepublish serviceAccountTokenInSecrets storageCapacity \
            tokenRequests volumeLifecycleModes",
        partial: "",
        unsupported: &[ignored("seLinuxMount", NonZero, "volumes are mounted without an SELinux context")],
    },
    TypeSupport {
        types: "resource.v1.DeviceClassSpec",
        supported: "config selectors",
        partial: "",
        unsupported: &[ignored(
            "extendedResourceName",
            NonZero,
            "pods get devices only through resourceClaims",
        )],
    },
    TypeSupport {
        types: "resource.v1.DeviceTaintRuleSpec",
        supported: "deviceSelector",
        partial: "taint",
        unsupported: &[],
    },
    TypeSupport {
        types: "resource.v1.DeviceTaint",
        supported: "key timeAdded value",
        partial: "",
        unsupported: &[ignored("effect", Only("NoExecute"), "it acts like NoSchedule, and evicts no pod")],
    },
];
