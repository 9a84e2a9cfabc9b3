//! Fields of devices, their classes, their taints and their allocation.

fields! {
    Object ["resource.v1.DeviceClass"] {
        EXTENDED_RESOURCE_NAME: Text = spec.extendedResourceName;
    }

    Object ["resource.v1.ResourceSlice"] {
        SLICE_DRIVER: Text = spec.driver;
        SLICE_POOL: Text = spec.pool.name;
        SLICE_GENERATION: Integer = spec.pool.generation;
        SLICE_DEVICES: List = spec.devices;
    }

    Value ["resource.v1.Device"] {
        NAME: Text = name;
        TAINTS: List = taints;
    }

    Object ["resource.v1.DeviceTaintRule"] {
        RULE_SELECTOR: Struct = spec.deviceSelector;
        RULE_TAINT: Struct = spec.taint;
    }

    Value ["resource.v1.DeviceTaintSelector", "resource.v1.DeviceRequestAllocationResult"] {
        DRIVER: Text = driver;
        POOL: Text = pool;
        DEVICE: Text = device;
    }

    Value ["resource.v1.DeviceRequestAllocationResult"] {
        TOLERATIONS: List = tolerations;
    }

    Value ["resource.v1.DeviceTaint", "resource.v1.DeviceToleration"] {
        KEY: Text = key;
        VALUE: Text = value;
        EFFECT: Text = effect;
    }

    Value ["resource.v1.DeviceTaint"] {
        TIME_ADDED: Time = timeAdded;
    }

    Value ["resource.v1.DeviceToleration"] {
        OPERATOR: Text = operator;
        TOLERATION_SECONDS: Integer = tolerationSeconds;
    }
}
