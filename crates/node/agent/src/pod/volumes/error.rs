//! Why a volume cannot be set up, mounted or released. The texts appear in the pod's status and events.

use std::io;
use std::path::{Path, PathBuf};

use xebec_apimachinery::quantity::QuantityError;
use xebec_client::ApiError;
use xebec_messages::missing_data::MissingData;
use xebec_runtime::RuntimeError;
use xebec_shares::ShareExceeded;

use super::bounded_files::ContentsError;
use crate::plugins::PluginError;
use crate::pod::references::expansion::ExpansionTooLarge;

#[derive(Debug, thiserror::Error)]
pub(crate) enum VolumeError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{subject}: {source}")]
    Host { subject: String, source: io::Error },
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{subject}: {source}")]
    Request { subject: String, source: ApiError },
    #[error(transparent)]
    Runtime(#[from] RuntimeError),
    #[error(transparent)]
    Contents(#[from] ContentsError),
    #[error("the pod has no sandbox")]
    NoSandbox,
    #[error("{0}")]
    SelinuxPolicy(String),
    #[error("MountVolume.SetUp failed for volume {name:?} : {source}")]
    SetUp { name: String, source: Box<Self> },
    #[error("UnmountVolume.TearDown failed for volume {name:?} : {source}")]
    TearDown { name: String, source: Box<Self> },

    // Types of volumes that are not supported.
    #[error("Kubernetes has removed gitRepo volumes: clone into an emptyDir with an init container")]
    GitRepo,
    #[error("Kubernetes has removed {0} volumes: use a CSI driver for this storage")]
    RemovedType(&'static str),
    #[error("Xebec has no built-in driver for {0} volumes: use a CSI driver for this storage")]
    InTreeType(&'static str),
    #[error("this node does not know the volume's type: upgrade it")]
    UnknownType,

    // The mounts of a container.
    #[error("volume {0:?} is not in the pod's volumes")]
    UnknownVolume(String),
    #[error("volume {0:?} is not set up")]
    NotSetUp(String),
    #[error("volume {0:?} has volumeMode Block, but is specified in volumeMounts: use volumeDevices")]
    BlockInMounts(String),
    #[error("volume {0:?} has volumeMode Filesystem, but is specified in volumeDevices: use volumeMounts")]
    FilesystemInDevices(String),
    /// Without the value, pods would share a folder that is meant to be their own.
    #[error(
        "subPathExpr: missing value for {0}: give the container a variable of this name that is not empty"
    )]
    MissingVariable(String),
    #[error(transparent)]
    SubPathTooLarge(#[from] ExpansionTooLarge),

    // Claims.
    #[error("it is not in the pod's volumes")]
    NotInPod,
    #[error("claim {0:?} was not created for this pod: delete the claim, or rename the pod or its volume")]
    ForeignClaim(String),
    #[error("claim {0:?} is being deleted")]
    TerminatingClaim(String),
    #[error("claim {0:?} is not bound to a volume: `xctl why pvc {0}` tells why")]
    UnboundClaim(String),
    #[error("PersistentVolume {volume:?} is not bound to claim {claim:?}")]
    BoundToOtherClaim { volume: String, claim: String },
    #[error(
        "the nodeAffinity of PersistentVolume {volume:?} excludes node {node:?}: run the pod on the volume's node"
    )]
    WrongNode { volume: String, node: String },
    #[error("volume uses the ReadWriteOncePod access mode and is already in use by another pod")]
    UsedByOtherPod,

    // Moves, imports and restores.
    #[error("PersistentVolume {0:?} has just been replaced")]
    Replaced(String),
    #[error("PersistentVolume {volume:?} is moving to node {node:?}")]
    Moving { volume: String, node: String },
    #[error("PersistentVolume {0:?} is being filled by an import")]
    BeingImported(String),
    #[error(
        "PersistentVolume {0:?} is being restored from a backup: `xctl why` of its claim tells how far that is"
    )]
    BeingRestored(String),
    #[error("the restore of PersistentVolume {0:?} was canceled, or has begun anew")]
    OutdatedRestore(String),
    #[error("{0} is a link or has a disk mounted, so it cannot be replaced: restore into a new claim")]
    Irreplaceable(PathBuf),
    #[error("a pod uses PersistentVolume {0:?}: stop it first")]
    InUse(String),
    #[error("PersistentVolume {0:?} has volumeMode Block, and so no files: read it from a pod")]
    HasNoFiles(String),
    #[error(
        "PersistentVolume {0:?} has files already: delete its claim, whose data is then kept for a while, and \
         create it again"
    )]
    NotEmpty(String),
    #[error("the move of PersistentVolume {0:?} was canceled, or has begun anew")]
    OutdatedMove(String),
    #[error(
        "its files take {0} MiB, and do not fit into a disk of its size: raise the claim's request first"
    )]
    FilesDoNotFit(u64),
    #[error("a backup, an import or an export uses PersistentVolume {0:?}: wait for its end")]
    Held(String),
    #[error(transparent)]
    TooManyHolds(#[from] ShareExceeded),
    #[error(
        "it has an orphaned folder of PersistentVolume {0:?}, which may have newer data: rescue or purge it"
    )]
    OrphanInTheWay(String),

    // Volumes that need no driver.
    #[error("hostPath {path:?} is not of type {kind}")]
    WrongHostPathType { path: String, kind: String },
    #[error("path {path:?} of PersistentVolume {volume:?} is no block device, but its volumeMode is Block")]
    NoBlockDevice { path: String, volume: String },
    #[error("an NFS share cannot have volumeMode Block")]
    BlockOnNfs,
    #[error("cannot mount {device}: {source}{advice}")]
    Mount { device: String, source: io::Error, advice: &'static str },
    #[error(
        "the folder of PersistentVolume {0:?} is not in this node's data folder: give the node its earlier data_dir"
    )]
    ForeignFolder(String),
    #[error("the file system in {image} needs a repair: copy that file, then run `e2fsck` on it ({source})")]
    DamagedDisk { image: PathBuf, source: io::Error },
    #[error(
        "the copy of PersistentVolume {0:?} on this node does not serve: `xctl why` of its claim tells why"
    )]
    CopyNotOpen(String),
    #[error("{0}")]
    MissingData(MissingData),

    // CSI.
    #[error(transparent)]
    Driver(#[from] PluginError),
    #[error("CSI driver {0:?} is not registered on this node: check that its node plugin runs here")]
    UnregisteredDriver(String),
    #[error("this volume needs a CSIDriver {driver:?} with {needed} in spec.volumeLifecycleModes")]
    WrongLifecycle { driver: String, needed: &'static str },
    #[error(
        "another pod on this node has mounted the volume with another SELinux label: give both the same \
         seLinuxOptions, or seLinuxChangePolicy Recursive"
    )]
    ConflictingLabel,
    #[error("{field}: key {key:?} of Secret {secret:?} is not UTF-8")]
    BinarySecret { field: &'static str, key: String, secret: String },
    #[error("the Node's status.volumesInUse does not list the volume yet")]
    NotReportedInUse,
    #[error("VolumeAttachment {0} does not exist yet: another node may still use the volume")]
    NoAttachment(String),
    #[error("VolumeAttachment {0} is not attached yet: check that the driver's attacher runs")]
    NotAttachedYet(String),
    #[error("VolumeAttachment {name} is not attached: {message}")]
    AttachFailed { name: String, message: String },
    #[error("VolumeAttachment {0} is being detached")]
    Detaching(String),
    #[error(
        "CSI driver {0:?} has mounted nothing that the node can see: its pod must mount /var/lib/kubelet/pods \
         from the host, with mountPropagation Bidirectional"
    )]
    InvisibleMount(String),
    #[error("the CSI driver has left {0} mounted")]
    LeftMounted(PathBuf),
    #[error(transparent)]
    InvalidSize(#[from] QuantityError),
}

impl VolumeError {
    /// For `map_err`: adds the path to the error of a file operation.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        |source| Self::Host { subject: path.display().to_string(), source }
    }
}
