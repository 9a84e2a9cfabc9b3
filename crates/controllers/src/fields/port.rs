//! Fields of the ports of Services, Endpoints and EndpointSlices.

fields! {
    Value ["core.v1.ServicePort", "core.v1.EndpointPort", "discovery.v1.EndpointPort"] {
        NAME: Text = name;
        PROTOCOL: Text = protocol;
        APP_PROTOCOL: Text = appProtocol;
        NUMBER: Integer = port;
    }

    Value ["core.v1.ServicePort"] {
        TARGET_PORT: IntOrText = targetPort;
    }
}
