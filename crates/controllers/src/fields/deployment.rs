//! Fields that only Deployments have. [`super::workload`] has the shared ones.

fields! {
    Object ["apps.v1.Deployment"] {
        PAUSED: Boolean = spec.paused;
        PROGRESS_DEADLINE_SECONDS: Integer = spec.progressDeadlineSeconds;
        STRATEGY_TYPE: Text = spec.strategy.type;
        MAX_SURGE: IntOrText = spec.strategy.rollingUpdate.maxSurge;
        MAX_UNAVAILABLE: IntOrText = spec.strategy.rollingUpdate.maxUnavailable;
        UPDATED_REPLICAS: Integer = status.updatedReplicas;
        UNAVAILABLE_REPLICAS: Integer = status.unavailableReplicas;
    }
}
