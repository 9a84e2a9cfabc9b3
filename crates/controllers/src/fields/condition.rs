//! Fields of status conditions, which have the same form in all kinds.

fields! {
    Object [
        "core.v1.Namespace",
        "core.v1.Node",
        "core.v1.PersistentVolumeClaim",
        "core.v1.Pod",
        "core.v1.ReplicationController",
        "apps.v1.Deployment",
        "apps.v1.ReplicaSet",
        "batch.v1.Job",
        "policy.v1.PodDisruptionBudget",
    ] {
        LIST: List = status.conditions;
    }

    Value [
        "core.v1.NamespaceCondition",
        "core.v1.NodeCondition",
        "core.v1.PersistentVolumeClaimCondition",
        "core.v1.PodCondition",
        "core.v1.ReplicationControllerCondition",
        "apps.v1.DeploymentCondition",
        "apps.v1.ReplicaSetCondition",
        "batch.v1.JobCondition",
        "meta.v1.Condition",
    ] {
        TYPE: Text = type;
        STATUS: Text = status;
        REASON: Text = reason;
        MESSAGE: Text = message;
        LAST_TRANSITION_TIME: Time = lastTransitionTime;
    }

    Value ["apps.v1.DeploymentCondition"] {
        LAST_UPDATE_TIME: Time = lastUpdateTime;
    }
}
