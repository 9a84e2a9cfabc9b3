//! Fields of StorageClasses.

fields! {
    Object ["storage.v1.StorageClass"] {
        PROVISIONER: Text = provisioner;
        RECLAIM_POLICY: Text = reclaimPolicy;
        BINDING_MODE: Text = volumeBindingMode;
    }
}
