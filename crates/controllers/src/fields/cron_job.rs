//! Fields of CronJobs.

fields! {
    Object ["batch.v1.CronJob"] {
        SUSPEND: Boolean = spec.suspend;
        CONCURRENCY_POLICY: Text = spec.concurrencyPolicy;
        STARTING_DEADLINE_SECONDS: Integer = spec.startingDeadlineSeconds;
        SUCCESSFUL_HISTORY_LIMIT: Integer = spec.successfulJobsHistoryLimit;
        FAILED_HISTORY_LIMIT: Integer = spec.failedJobsHistoryLimit;
        JOB_LABELS: TextMap = spec.jobTemplate.metadata.labels;
        JOB_ANNOTATIONS: TextMap = spec.jobTemplate.metadata.annotations;
        JOB_SPEC: Struct = spec.jobTemplate.spec;
        ACTIVE: List = status.active;
        LAST_SCHEDULE_TIME: Time = status.lastScheduleTime;
        LAST_SUCCESSFUL_TIME: Time = status.lastSuccessfulTime;
    }

    Value ["core.v1.ObjectReference"] {
        ACTIVE_UID: Text = uid;
    }
}
