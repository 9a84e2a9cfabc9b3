//! Fields of VolumeAttachments.

fields! {
    Object ["storage.v1.VolumeAttachment"] {
        NODE_NAME: Text = spec.nodeName;
        VOLUME_NAME: Text = spec.source.persistentVolumeName;
    }
}
