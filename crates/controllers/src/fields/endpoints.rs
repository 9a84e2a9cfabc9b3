//! Fields of Endpoints objects and their subsets.

fields! {
    Object ["core.v1.Endpoints"] {
        SUBSETS: List = subsets;
    }

    Value ["core.v1.EndpointSubset"] {
        SUBSET_ADDRESSES: List = addresses;
        SUBSET_NOT_READY_ADDRESSES: List = notReadyAddresses;
        SUBSET_PORTS: List = ports;
    }
}
