//! A device that a pod requests as an extended resource, and loses to a taint.

use anyhow::ensure;
use xebec_json::json;
use xebec_model::{pod, resource_claim};
use xebec_tests::demo::Demo;
use xebec_tests::objects::items;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, wait_for_event, wait_for_object};

pub(crate) fn pod_gets_a_device_as_an_extended_resource_until_it_is_tainted(demo: &Demo) {
    let apply = |kind: &str, spec| {
        let version = if kind == "Pod" { "v1" } else { "resource.k8s.io/v1" };
        demo.apply(
            &json!({"apiVersion": version, "kind": kind, "metadata": {"name": "gpu"}, "spec": spec})
                .to_string(),
        );
    };
    let container = json!({"name": "main", "image": "xebec.local/busybox:1", "resources": {"limits": {"example.com/gpu": "1"}}});
    apply("Pod", json!({"containers": [container]}));
    let pool = json!({"name": "all", "generation": 1, "resourceSliceCount": 1});
    apply(
        "ResourceSlice",
        json!({"driver": "gpu.example.com", "pool": pool, "allNodes": true, "devices": [{"name": "a"}]}),
    );
    apply("DeviceClass", json!({"extendedResourceName": "example.com/gpu"}));
    // The node has read the allocated claim when it asks for the driver.
    wait_for_object(demo, pod::KIND, "gpu", |pod| {
        pod["status"]["containerStatuses"]
            .to_string()
            .contains("DRA driver gpu.example.com is not registered")
    });

    apply(
        "DeviceTaintRule",
        json!({"deviceSelector": {"device": "a"}, "taint": {"key": "hot", "effect": "NoExecute"}}),
    );
    wait_for_event(demo, "gpu", "DeviceTaintManagerEviction Marking for deletion");
    eventually("the claim is gone with its pod", TIMEOUT, || {
        let claims = demo.api().list(resource_claim::KIND, "default")?;
        ensure!(items(&claims).next().is_none(), "{claims:#}");
        Ok(())
    });
}
