//! Fields of Pods.

fields! {
    Object ["core.v1.Pod"] {
        NODE_NAME: Text = spec.nodeName;
        HOSTNAME: Text = spec.hostname;
        SUBDOMAIN: Text = spec.subdomain;
        VOLUMES: List = spec.volumes;
        CONTAINERS: List = spec.containers;
        INIT_CONTAINERS: List = spec.initContainers;
        TOLERATIONS: List = spec.tolerations;
        REQUIRED_NODE_AFFINITY: Struct =
            spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution;
        PHASE: Text = status.phase;
        CONTAINER_STATUSES: List = status.containerStatuses;
        INIT_CONTAINER_STATUSES: List = status.initContainerStatuses;
        PRIMARY_IP: Text = status.podIP;
        IPS: List = status.podIPs;
    }

    Value ["core.v1.Volume"] {
        VOLUME_NAME: Text = name;
    }

    Value ["core.v1.PodIP"] {
        IP: Text = ip;
    }
}
