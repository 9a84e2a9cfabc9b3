# The class local-disk, as Kubernetes' tests of external storage want it described.
StorageClass: {FromExistingClassName: local-disk}
DriverInfo:
  Name: local-disk
  SupportedSizeRange: {Min: 64Mi, Max: 2Gi}
  SupportedMountOption: {noatime: {}}
  Capabilities:
    persistence: true
    exec: true
    fsGroup: true
    multipods: true
    singleNodeVolume: true
    readWriteOncePod: true
    controllerExpansion: true
    onlineExpansion: true
    offlineExpansion: true
    block: true
    nodeExpansion: true
