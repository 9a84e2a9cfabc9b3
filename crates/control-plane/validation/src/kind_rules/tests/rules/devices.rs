//! ResourceClaims.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;
use super::manifest;

#[test]
fn resource_claims() {
    let expressions = [
        "device.capacity['a.io'].memory.isGreaterThan(quantity('1Gi')) && device.attributes['a.io'].fast",
        "cel.bind(own, device.attributes['a.io'], own.model == 'x')",
        "device.driver",
    ];
    let selectors = expressions.map(|expression| json!({"cel": {"expression": expression}}));
    let devices = json!({
        "requests": [{"name": "a", "exactly": {"deviceClassName": "gpu", "adminAccess": true, "selectors": selectors}},
            {"name": "a"}],
        "constraints": [{"matchAttribute": "numa", "requests": ["b"]}]});
    let claim = manifest("resource.k8s.io/v1", "ResourceClaim", json!({"spec": {"devices": devices}}));
    expect![[r#"
        spec.devices.requests[0].exactly.selectors[2].cel.expression: Invalid value: "device.driver": must evaluate to bool
        spec.devices.requests[1].name: Duplicate value: "a"
        spec.devices.requests[1]: Required value: exactly one of `exactly` or `firstAvailable` is required
        spec.devices.constraints[0].matchAttribute: Invalid value: "numa": must include a domain, such as example.com/numa
        spec.devices.constraints[0].requests[0]: Invalid value: "b": must be the name of a request in the claim, or REQUEST/SUBREQUEST
    "#]].assert_eq(&create_errors(&claim));
}
