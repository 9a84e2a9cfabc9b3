//! Fields of StorageVersionMigrations.

fields! {
    Object ["storagemigration.v1.StorageVersionMigration"] {
        GROUP: Text = spec.resource.group;
        RESOURCE: Text = spec.resource.resource;
    }
}
