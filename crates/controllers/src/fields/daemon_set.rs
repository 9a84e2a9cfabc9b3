//! Fields that only DaemonSets have. [`super::workload`] has the shared ones.

fields! {
    Object ["apps.v1.DaemonSet"] {
        STRATEGY_TYPE: Text = spec.updateStrategy.type;
        MAX_SURGE: IntOrText = spec.updateStrategy.rollingUpdate.maxSurge;
        MAX_UNAVAILABLE: IntOrText = spec.updateStrategy.rollingUpdate.maxUnavailable;
        CURRENT_NUMBER_SCHEDULED: Integer = status.currentNumberScheduled;
        DESIRED_NUMBER_SCHEDULED: Integer = status.desiredNumberScheduled;
        UPDATED_NUMBER_SCHEDULED: Integer = status.updatedNumberScheduled;
        NUMBER_MISSCHEDULED: Integer = status.numberMisscheduled;
        NUMBER_READY: Integer = status.numberReady;
        NUMBER_AVAILABLE: Integer = status.numberAvailable;
        NUMBER_UNAVAILABLE: Integer = status.numberUnavailable;
    }
}
