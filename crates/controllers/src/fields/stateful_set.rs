//! Fields that only StatefulSets and their claim templates have. [`super::workload`] has the shared ones.

fields! {
    Object ["apps.v1.StatefulSet"] {
        SERVICE_NAME: Text = spec.serviceName;
        POD_MANAGEMENT_POLICY: Text = spec.podManagementPolicy;
        STRATEGY_TYPE: Text = spec.updateStrategy.type;
        MAX_UNAVAILABLE: IntOrText = spec.updateStrategy.rollingUpdate.maxUnavailable;
        CLAIM_TEMPLATES: List = spec.volumeClaimTemplates;
        CLAIMS_WHEN_DELETED: Text = spec.persistentVolumeClaimRetentionPolicy.whenDeleted;
        CLAIMS_WHEN_SCALED: Text = spec.persistentVolumeClaimRetentionPolicy.whenScaled;
        CURRENT_REPLICAS: Integer = status.currentReplicas;
        UPDATED_REPLICAS: Integer = status.updatedReplicas;
        CURRENT_REVISION: Text = status.currentRevision;
        UPDATE_REVISION: Text = status.updateRevision;
    }

    // The data of a ControllerRevision.
    Value ["apps.v1.StatefulSet"] {
        PATCH_TEMPLATE: Struct = spec.template;
    }

    Value ["core.v1.PersistentVolumeClaim"] {
        CLAIM_NAME: Text = metadata.name;
        CLAIM_LABELS: TextMap = metadata.labels;
        CLAIM_ANNOTATIONS: TextMap = metadata.annotations;
        CLAIM_FINALIZERS: TextList = metadata.finalizers;
        CLAIM_SPEC: Struct = spec;
    }
}
