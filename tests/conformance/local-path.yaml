# The class local-path, as Kubernetes' tests of external storage want it described.
StorageClass: {FromExistingClassName: local-path}
DriverInfo:
  Name: local-path
  SupportedSizeRange: {Min: 64Mi, Max: 2Gi}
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
