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
        CSI_DRIVER: Text = spec.csi.driver;
        CSI_HANDLE: Text = spec.csi.volumeHandle;
        PHASE: Text = status.phase;
        MESSAGE: Text = status.message;
        PHASE_TRANSITION_TIME: Time = status.lastPhaseTransitionTime;
    }
}
