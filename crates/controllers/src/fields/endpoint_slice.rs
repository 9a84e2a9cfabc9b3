//! Fields of EndpointSlices.

fields! {
    Object ["discovery.v1.EndpointSlice"] {
        ADDRESS_TYPE: Text = addressType;
        ENDPOINTS: List = endpoints;
        PORTS: List = ports;
    }
}
