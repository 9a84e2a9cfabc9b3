//! Fields of PersistentVolumes.

fields! {
    Object ["core.v1.PersistentVolume"] {
        ACCESS_MODES: TextList = spec.accessModes;
        CAPACITY: StorageSize = spec.capacity;
        CLAIM_REF: Struct = spec.claimRef;
        CLAIM_UID: Text = spec.claimRef.uid;
        CLAIM_NAMESPACE: Text = spec.claimRef.namespace;
        CLAIM_NAME: Text = spec.claimRef.name;
        ATTRIBUTES_CLASS: Text = spec.volumeAttributesClassName;
        RECLAIM_POLICY: Text = spec.persistentVolumeReclaimPolicy;
        VOLUME_MODE: Text = spec.volumeMode;
        MOUNT_OPTIONS: TextList = spec.mountOptions;
        REQUIRED_NODES: Struct = spec.nodeAffinity.required;
        CSI_DRIVER: Text = spec.csi.driver;
        CSI_HANDLE: Text = spec.csi.volumeHandle;
        CSI_FS_TYPE: Text = spec.csi.fsType;
        CSI_READ_ONLY: Boolean = spec.csi.readOnly;
        CSI_ATTRIBUTES: TextMap = spec.csi.volumeAttributes;
        CONTROLLER_PUBLISH_SECRET: Struct = spec.csi.controllerPublishSecretRef;
        CONTROLLER_EXPAND_SECRET: Struct = spec.csi.controllerExpandSecretRef;
        NODE_STAGE_SECRET: Struct = spec.csi.nodeStageSecretRef;
        NODE_PUBLISH_SECRET: Struct = spec.csi.nodePublishSecretRef;
        NODE_EXPAND_SECRET: Struct = spec.csi.nodeExpandSecretRef;
        PHASE: Text = status.phase;
        MESSAGE: Text = status.message;
        PHASE_TRANSITION_TIME: Time = status.lastPhaseTransitionTime;
    }
}
