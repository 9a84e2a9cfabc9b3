//! Fields of PersistentVolumes.

fields! {
    Object ["core.v1.PersistentVolume"] {
        CLAIM_NAMESPACE: Text = spec.claimRef.namespace;
        CLAIM_NAME: Text = spec.claimRef.name;
        ATTRIBUTES_CLASS: Text = spec.volumeAttributesClassName;
    }
}
