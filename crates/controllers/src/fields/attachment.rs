//! Fields of VolumeAttachments, and those of other kinds that concern attaching.

fields! {
    Object ["storage.v1.VolumeAttachment"] {
        DRIVER: Text = spec.attacher;
        NODE_NAME: Text = spec.nodeName;
        VOLUME_NAME: Text = spec.source.persistentVolumeName;
        ATTACHED: Boolean = status.attached;
        METADATA: TextMap = status.attachmentMetadata;
        ATTACH_ERROR: Struct = status.attachError;
        DETACH_ERROR: Struct = status.detachError;
    }

    Value ["storage.v1.VolumeError"] {
        ERROR_TIME: Time = time;
        ERROR_MESSAGE: Text = message;
        ERROR_CODE: Integer = errorCode;
    }

    Object ["storage.v1.CSIDriver"] {
        DRIVER_ATTACHES: Boolean = spec.attachRequired;
    }

    Object ["core.v1.Node"] {
        NODE_VOLUMES_ATTACHED: List = status.volumesAttached;
        NODE_VOLUMES_IN_USE: TextList = status.volumesInUse;
    }

    Value ["core.v1.AttachedVolume"] {
        ATTACHED_NAME: Text = name;
    }
}
