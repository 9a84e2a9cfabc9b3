//! Fields that only ReplicationControllers have. [`super::workload`] has the shared ones.

fields! {
    Object ["core.v1.ReplicationController"] {
        SELECTOR: TextMap = spec.selector;
    }
}
