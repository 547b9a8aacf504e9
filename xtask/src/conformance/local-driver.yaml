# Describes the built-in provisioner to the e2e suite's tests of external storage.
StorageClass:
  FromExistingClassName: local
DriverInfo:
  Name: pintle-local
  SupportedSizeRange: {Min: 16Mi, Max: 4Gi}
  TopologyKeys: [kubernetes.io/hostname]
  Capabilities:
    persistence: true
    exec: true
    fsGroup: true
    multipods: true
    singleNodeVolume: true
    readWriteOncePod: true
    topology: true
    controllerExpansion: true
    nodeExpansion: true
    offlineExpansion: true
    onlineExpansion: true
