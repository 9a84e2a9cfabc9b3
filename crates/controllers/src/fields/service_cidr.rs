//! Fields of ServiceCIDRs and IPAddresses.

fields! {
    Object ["networking.v1.ServiceCIDR"] {
        CIDRS: TextList = spec.cidrs;
    }

    Object ["networking.v1.IPAddress"] {
        PARENT_NAMESPACE: Text = spec.parentRef.namespace;
        PARENT_NAME: Text = spec.parentRef.name;
    }
}
