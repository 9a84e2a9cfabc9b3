//! Fields of one endpoint in an EndpointSlice or in an Endpoints object.

fields! {
    Value ["discovery.v1.Endpoint"] {
        ADDRESSES: TextList = addresses;
        READY: Boolean = conditions.ready;
        TERMINATING: Boolean = conditions.terminating;
    }

    Value ["core.v1.EndpointAddress"] {
        IP: Text = ip;
    }

    Value ["discovery.v1.Endpoint", "core.v1.EndpointAddress"] {
        HOSTNAME: Text = hostname;
        NODE_NAME: Text = nodeName;
        TARGET_REF: Struct = targetRef;
        TARGET_UID: Text = targetRef.uid;
    }
}
