//! Fields of Nodes, their addresses and their taints.

fields! {
    Object ["core.v1.Node"] {
        POD_CIDR: Text = spec.podCIDR;
        POD_CIDRS: TextList = spec.podCIDRs;
        TAINTS: List = spec.taints;
        UNSCHEDULABLE: Boolean = spec.unschedulable;
        ADDRESSES: List = status.addresses;
    }

    Value ["core.v1.NodeAddress"] {
        ADDRESS: Text = address;
        ADDRESS_TYPE: Text = type;
    }

    Value ["core.v1.Taint"] {
        TAINT_KEY: Text = key;
        TAINT_EFFECT: Text = effect;
        TAINT_TIME_ADDED: Time = timeAdded;
    }
}
