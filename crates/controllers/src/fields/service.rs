//! Fields of Services.

fields! {
    Object ["core.v1.Service"] {
        TYPE: Text = spec.type;
        CLUSTER_IP: Text = spec.clusterIP;
        EXTERNAL_IPS: TextList = spec.externalIPs;
        EXTERNAL_TRAFFIC_POLICY: Text = spec.externalTrafficPolicy;
        IP_FAMILIES: TextList = spec.ipFamilies;
        PORTS: List = spec.ports;
        PUBLISH_NOT_READY_ADDRESSES: Boolean = spec.publishNotReadyAddresses;
        SELECTOR: TextMap = spec.selector;
        LOAD_BALANCER_INGRESS: List = status.loadBalancer.ingress;
    }
}
