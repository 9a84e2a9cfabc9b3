//! Fields of PersistentVolumeClaims, and of their templates in ephemeral volumes.

fields! {
    Object ["core.v1.PersistentVolumeClaim"] {
        ACCESS_MODES: TextList = spec.accessModes;
        CLASS: Text = spec.storageClassName;
        REQUESTS: StorageSize = spec.resources.requests;
        SELECTOR: Struct = spec.selector;
        VOLUME_NAME: Text = spec.volumeName;
        ATTRIBUTES_CLASS: Text = spec.volumeAttributesClassName;
        VOLUME_MODE: Text = spec.volumeMode;
        SOURCE_KIND: Text = spec.dataSourceRef.kind;
        SOURCE_NAMESPACE: Text = spec.dataSourceRef.namespace;
        SOURCE_NAME: Text = spec.dataSourceRef.name;
        PHASE: Text = status.phase;
        BOUND_ACCESS_MODES: TextList = status.accessModes;
        CAPACITY: StorageSize = status.capacity;
        ALLOCATED: StorageSize = status.allocatedResources;
        RESIZE_STATES: TextMap = status.allocatedResourceStatuses;
        CURRENT_ATTRIBUTES_CLASS: Text = status.currentVolumeAttributesClassName;
        TARGET_ATTRIBUTES_CLASS: Text = status.modifyVolumeStatus.targetVolumeAttributesClassName;
    }

    Value ["core.v1.Volume"] {
        TEMPLATE: Struct = ephemeral.volumeClaimTemplate;
    }

    Value ["core.v1.PersistentVolumeClaimTemplate"] {
        TEMPLATE_LABELS: TextMap = metadata.labels;
        TEMPLATE_ANNOTATIONS: TextMap = metadata.annotations;
        TEMPLATE_SPEC: Struct = spec;
    }
}
