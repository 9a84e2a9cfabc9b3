//! Fields of Jobs and of their policies.

fields! {
    Object ["batch.v1.Job"] {
        PARALLELISM: Integer = spec.parallelism;
        COMPLETIONS: Integer = spec.completions;
        COMPLETION_MODE: Text = spec.completionMode;
        SUSPEND: Boolean = spec.suspend;
        ACTIVE_DEADLINE_SECONDS: Integer = spec.activeDeadlineSeconds;
        TTL_SECONDS: Integer = spec.ttlSecondsAfterFinished;
        BACKOFF_LIMIT: Integer = spec.backoffLimit;
        BACKOFF_LIMIT_PER_INDEX: Integer = spec.backoffLimitPerIndex;
        MAX_FAILED_INDEXES: Integer = spec.maxFailedIndexes;
        REPLACEMENT_POLICY: Text = spec.podReplacementPolicy;
        FAILURE_RULES: List = spec.podFailurePolicy.rules;
        SUCCESS_RULES: List = spec.successPolicy.rules;
        RESTART_POLICY: Text = spec.template.spec.restartPolicy;
        START_TIME: Time = status.startTime;
        COMPLETION_TIME: Time = status.completionTime;
        ACTIVE: Integer = status.active;
        READY: Integer = status.ready;
        TERMINATING: Integer = status.terminating;
        SUCCEEDED: Integer = status.succeeded;
        FAILED: Integer = status.failed;
        COMPLETED_INDEXES: Text = status.completedIndexes;
        FAILED_INDEXES: Text = status.failedIndexes;
        UNCOUNTED_SUCCEEDED: TextList = status.uncountedTerminatedPods.succeeded;
        UNCOUNTED_FAILED: TextList = status.uncountedTerminatedPods.failed;
    }

    Value ["batch.v1.PodFailurePolicyRule"] {
        RULE_ACTION: Text = action;
        RULE_CONTAINER: Text = onExitCodes.containerName;
        RULE_OPERATOR: Text = onExitCodes.operator;
        RULE_EXIT_CODES: IntegerList = onExitCodes.values;
        RULE_PATTERNS: List = onPodConditions;
    }

    Value ["batch.v1.PodFailurePolicyOnPodConditionsPattern"] {
        PATTERN_TYPE: Text = type;
        PATTERN_STATUS: Text = status;
    }

    Value ["batch.v1.SuccessPolicyRule"] {
        RULE_INDEXES: Text = succeededIndexes;
        RULE_COUNT: Integer = succeededCount;
    }
}
