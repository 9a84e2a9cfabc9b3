//! Fields of ResourceClaims and their templates, and of the pods that use them.

fields! {
    Object ["resource.v1.ResourceClaim"] {
        REQUESTS: List = spec.devices.requests;
        ALLOCATION: Struct = status.allocation;
        ALLOCATED_DEVICES: List = status.allocation.devices.results;
        RESERVED_FOR: List = status.reservedFor;
        DEVICE_STATUSES: List = status.devices;
    }

    Value ["resource.v1.ResourceClaimConsumerReference"] {
        CONSUMER_GROUP: Text = apiGroup;
        CONSUMER_RESOURCE: Text = resource;
        CONSUMER_NAME: Text = name;
        CONSUMER_UID: Text = uid;
    }

    Object ["resource.v1.ResourceClaimTemplate"] {
        TEMPLATE_LABELS: TextMap = spec.metadata.labels;
        TEMPLATE_ANNOTATIONS: TextMap = spec.metadata.annotations;
        TEMPLATE_SPEC: Struct = spec.spec;
    }

    Object ["core.v1.Pod"] {
        POD_CLAIM_STATUSES: List = status.resourceClaimStatuses;
        POD_EXTENDED_CLAIM: Struct = status.extendedResourceClaimStatus;
    }
}
