//! Fields of CSINodes.

fields! {
    Object ["storage.v1.CSINode"] {
        DRIVERS: List = spec.drivers;
    }

    Value ["storage.v1.CSINodeDriver"] {
        DRIVER_NAME: Text = name;
        NODE_ID: Text = nodeID;
        TOPOLOGY_KEYS: TextList = topologyKeys;
    }
}
