//! Fields of HorizontalPodAutoscalers, and of the Scale of their targets.

fields! {
    Object ["autoscaling.v2.HorizontalPodAutoscaler"] {
        TARGET: Struct = spec.scaleTargetRef;
        MIN_REPLICAS: Integer = spec.minReplicas;
        MAX_REPLICAS: Integer = spec.maxReplicas;
        METRICS: List = spec.metrics;
        SCALE_UP: Struct = spec.behavior.scaleUp;
        SCALE_DOWN: Struct = spec.behavior.scaleDown;
        OBSERVED_GENERATION: Integer = status.observedGeneration;
        CURRENT_REPLICAS: Integer = status.currentReplicas;
        DESIRED_REPLICAS: Integer = status.desiredReplicas;
        CURRENT_METRICS: List = status.currentMetrics;
        LAST_SCALE_TIME: Time = status.lastScaleTime;
    }

    Value ["autoscaling.v2.CrossVersionObjectReference"] {
        REFERENCE_API_VERSION: Text = apiVersion;
        REFERENCE_KIND: Text = kind;
        REFERENCE_NAME: Text = name;
    }

    Value ["autoscaling.v2.MetricSpec", "autoscaling.v2.MetricStatus"] {
        METRIC_TYPE: Text = type;
        RESOURCE: Struct = resource;
        CONTAINER_RESOURCE: Struct = containerResource;
        PODS: Struct = pods;
        OBJECT: Struct = object;
        EXTERNAL: Struct = external;
    }

    Value ["autoscaling.v2.ContainerResourceMetricSource"] {
        RESOURCE_NAME: Text = name;
        CONTAINER: Text = container;
    }

    Value ["autoscaling.v2.ObjectMetricSource"] {
        DESCRIBED_OBJECT: Struct = describedObject;
        METRIC_NAME: Text = metric.name;
        METRIC_SELECTOR: Struct = metric.selector;
        METRIC_TARGET: Struct = target;
        TARGET_TYPE: Text = target.type;
        TARGET_VALUE: QuantityValue = target.value;
        TARGET_AVERAGE: QuantityValue = target.averageValue;
        TARGET_UTILIZATION: Integer = target.averageUtilization;
    }

    Value ["autoscaling.v2.ObjectMetricStatus"] {
        CURRENT_VALUE: QuantityValue = current.value;
        CURRENT_AVERAGE: QuantityValue = current.averageValue;
        CURRENT_UTILIZATION: Integer = current.averageUtilization;
    }

    Value ["autoscaling.v2.HPAScalingRules"] {
        WINDOW_SECONDS: Integer = stabilizationWindowSeconds;
        SELECT_POLICY: Text = selectPolicy;
        POLICIES: List = policies;
        TOLERANCE: QuantityValue = tolerance;
    }

    Value ["autoscaling.v2.HPAScalingPolicy"] {
        POLICY_TYPE: Text = type;
        POLICY_VALUE: Integer = value;
        POLICY_PERIOD_SECONDS: Integer = periodSeconds;
    }

    Object ["autoscaling.v1.Scale"] {
        SCALE_SPEC_REPLICAS: Integer = spec.replicas;
        SCALE_STATUS_REPLICAS: Integer = status.replicas;
        SCALE_SELECTOR: Text = status.selector;
    }

    Object ["core.v1.Pod"] {
        POD_START_TIME: Time = status.startTime;
        POD_REQUESTS: QuantityMap = spec.resources.requests;
    }

    Value ["core.v1.Container"] {
        CONTAINER_NAME: Text = name;
        CONTAINER_REQUESTS: QuantityMap = resources.requests;
    }
}
