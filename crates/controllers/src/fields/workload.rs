//! Fields that the kinds with a pod template share.

fields! {
    Object [
        "apps.v1.DaemonSet",
        "apps.v1.Deployment",
        "apps.v1.ReplicaSet",
        "apps.v1.StatefulSet",
        "core.v1.ReplicationController",
    ] {
        TEMPLATE: Struct = spec.template;
        MIN_READY_SECONDS: Integer = spec.minReadySeconds;
        OBSERVED_GENERATION: Integer = status.observedGeneration;
    }

    Object [
        "apps.v1.DaemonSet",
        "apps.v1.Deployment",
        "apps.v1.ReplicaSet",
        "apps.v1.StatefulSet",
        "policy.v1.PodDisruptionBudget",
    ] {
        SELECTOR: Struct = spec.selector;
        MATCH_LABELS: TextMap = spec.selector.matchLabels;
    }

    Object ["apps.v1.DaemonSet", "apps.v1.Deployment", "apps.v1.StatefulSet"] {
        REVISION_HISTORY_LIMIT: Integer = spec.revisionHistoryLimit;
        COLLISION_COUNT: Integer = status.collisionCount;
    }

    Object [
        "apps.v1.Deployment",
        "apps.v1.ReplicaSet",
        "apps.v1.StatefulSet",
        "core.v1.ReplicationController",
    ] {
        SPEC_REPLICAS: Integer = spec.replicas;
        STATUS_REPLICAS: Integer = status.replicas;
        READY_REPLICAS: Integer = status.readyReplicas;
        AVAILABLE_REPLICAS: Integer = status.availableReplicas;
    }

    Object ["apps.v1.ReplicaSet", "core.v1.ReplicationController"] {
        FULLY_LABELED_REPLICAS: Integer = status.fullyLabeledReplicas;
    }
}
