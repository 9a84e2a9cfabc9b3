//! The fields of volumes.

use super::ReportedValues::{NonZero, Only};
use super::{TypeSupport, UnsupportedFields, refused};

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
    TypeSupport { types: "core.v1.PersistentVolume", supported: "", partial: "spec", unsupported: &[] },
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
];
