//! Fields of Ingresses.

fields! {
    Object ["networking.v1.Ingress"] {
        TLS: List = spec.tls;
        LOAD_BALANCER: Struct = status.loadBalancer;
    }

    Value ["networking.v1.IngressTLS"] {
        TLS_SECRET_NAME: Text = secretName;
    }
}
