//! Fields that do not depend on the kind. The schema test checks them on a Pod.

fields! {
    Object ["core.v1.Pod"] {
        API_VERSION: Text = apiVersion;
        KIND: Text = kind;
        NAME: Text = metadata.name;
        GENERATE_NAME: Text = metadata.generateName;
        NAMESPACE: Text = metadata.namespace;
        CREATION_TIMESTAMP: Time = metadata.creationTimestamp;
        DELETION_GRACE_SECONDS: Integer = metadata.deletionGracePeriodSeconds;
        LABELS: TextMap = metadata.labels;
        ANNOTATIONS: TextMap = metadata.annotations;
        FINALIZERS: TextList = metadata.finalizers;
        OWNER_REFERENCES: List = metadata.ownerReferences;
        SPEC: Struct = spec;
        STATUS: Struct = status;
    }
}
