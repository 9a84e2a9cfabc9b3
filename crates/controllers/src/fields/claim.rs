//! Fields of PersistentVolumeClaims.

fields! {
    Object ["core.v1.PersistentVolumeClaim"] {
        VOLUME_NAME: Text = spec.volumeName;
        ATTRIBUTES_CLASS: Text = spec.volumeAttributesClassName;
        CURRENT_ATTRIBUTES_CLASS: Text = status.currentVolumeAttributesClassName;
        TARGET_ATTRIBUTES_CLASS: Text = status.modifyVolumeStatus.targetVolumeAttributesClassName;
    }
}
