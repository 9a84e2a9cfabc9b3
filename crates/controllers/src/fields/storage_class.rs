//! Fields of StorageClasses and VolumeAttributesClasses.

fields! {
    Object ["storage.v1.StorageClass"] {
        PROVISIONER: Text = provisioner;
        RECLAIM_POLICY: Text = reclaimPolicy;
        BINDING_MODE: Text = volumeBindingMode;
        MOUNT_OPTIONS: TextList = mountOptions;
        ALLOWED_TOPOLOGIES: List = allowedTopologies;
    }

    Object ["storage.v1.StorageClass", "storage.v1.VolumeAttributesClass"] {
        PARAMETERS: TextMap = parameters;
    }

    Object ["storage.v1.VolumeAttributesClass"] {
        ATTRIBUTES_DRIVER: Text = driverName;
    }

    Value ["core.v1.TopologySelectorTerm"] {
        TOPOLOGY_LABELS: List = matchLabelExpressions;
    }

    Value ["core.v1.TopologySelectorLabelRequirement"] {
        TOPOLOGY_KEY: Text = key;
        TOPOLOGY_VALUES: TextList = values;
    }
}
