//! Allocations from slices of GPUs.

use expect_test::expect;
use xebec_json::Value;
use xebec_model::device_request_allocation_result::{DEVICE, REQUEST};

use super::*;
use crate::tests::with;

const DRIVER: &str = "gpu.example.com";

fn apply(inventory: &mut DeviceInventory, plural: &str, name: &str, spec: Value) {
    let object =
        Object::from_typed(&json!({"metadata": {"namespace": "default", "name": name}, "spec": spec}));
    inventory.apply(&format!("resource.k8s.io/{plural}"), &object, false);
}

fn gpu(name: &str, memory: &str, bus: i64) -> Value {
    json!({"name": name, "capacity": {"memory": {"value": memory}},
        "attributes": {"pci.io/bus": {"int": bus}, "firmware": {"version": format!("1.{bus}.0")}}})
}

fn slice(generation: i64, slices: i64, devices: Value) -> Value {
    let pool = json!({"name": "n1", "generation": generation, "resourceSliceCount": slices});
    json!({"driver": DRIVER, "pool": pool, "nodeName": "n1", "devices": devices})
}

fn selectors(expression: &str) -> Value {
    json!([{"cel": {"expression": expression}}])
}

/// Node `n1` has the GPUs `a` (16Gi, bus 0), `b` (80Gi, bus 1) and `c` (16Gi, bus 1).
fn inventory() -> DeviceInventory {
    let mut inventory = DeviceInventory::default();
    let config = json!([{"opaque": {"driver": DRIVER, "parameters": {"mode": "fast"}}}]);
    let class = json!({"selectors": selectors("device.driver == 'gpu.example.com'"), "config": config});
    apply(&mut inventory, "deviceclasses", "gpu", class);
    let devices = json!([gpu("a", "16Gi", 0), gpu("b", "80Gi", 1), gpu("c", "16Gi", 1)]);
    apply(&mut inventory, "resourceslices", "n1", slice(1, 1, devices));
    inventory
}

fn pod(name: &str, claim: &str) -> PodDeviceClaims {
    PodDeviceClaims::from_pod(&Object::from_typed(
        &json!({"metadata": {"namespace": "default", "name": name, "uid": name},
        "spec": {"resourceClaims": [{"name": "gpu", "resourceClaimName": claim}]}}),
    ))
}

fn request(name: &str, mut exactly: Value) -> Value {
    exactly["deviceClassName"] = "gpu".into();
    json!({"name": name, "exactly": exactly})
}

/// Allocates a new claim on `n1`. Returns `REQUEST=DEVICE` for each device, or the reason.
fn allocate(inventory: &mut DeviceInventory, name: &str, devices: Value) -> String {
    apply(inventory, "resourceclaims", name, json!({"devices": devices}));
    let claim = match inventory.allocate(&pod(name, name), "n1", &BTreeMap::new()) {
        Ok(mut claims) => claims.remove(0),
        Err(reason) => return reason.to_string(),
    };
    inventory.apply("resource.k8s.io/resourceclaims", &claim, false);
    let results = allocation::devices::RESULTS.get(&claim);
    results.map(|it| format!("{}={}", REQUEST.get(it), DEVICE.get(it))).collect::<Vec<_>>().join(" ")
}

fn one_request(exactly: Value) -> Value {
    json!({"requests": [request("r", exactly)]})
}

#[test]
fn a_device_has_one_claim_and_a_claim_may_have_several_pods() {
    let mut inventory = inventory();
    let labels = BTreeMap::new();
    assert_eq!(allocate(&mut inventory, "first", one_request(json!({"count": 2}))), "r=a r=b");
    assert_eq!(
        allocate(&mut inventory, "second", one_request(json!({"count": 2}))),
        "cannot allocate all claims"
    );
    assert_eq!(inventory.allocate(&pod("first", "first"), "n1", &labels), Ok(Vec::new()));
    let elsewhere = inventory.allocate(&pod("guest", "first"), "n2", &labels);
    assert_eq!(elsewhere, Err(FilterFailure::Devices("resourceclaim not available on the node".into())));
    let shared =
        inventory.allocate(&pod("guest", "first"), "n1", &labels).expect("the claim is on n1").remove(0);
    expect![[r#"{"allocation":{"devices":{"config":[{"opaque":{"driver":"gpu.example.com","parameters":{"mode":"fast"}},"requests":["r"],"source":"FromClass"}],"results":[{"device":"a","driver":"gpu.example.com","pool":"n1","request":"r"},{"device":"b","driver":"gpu.example.com","pool":"n1","request":"r"}]},"nodeSelector":{"nodeSelectorTerms":[{"matchFields":[{"key":"metadata.name","operator":"In","values":["n1"]}]}]}},"reservedFor":[{"name":"first","resource":"pods","uid":"first"},{"name":"guest","resource":"pods","uid":"guest"}]}"#]].assert_eq(&shared.get(&["status"]).expect("a status").to_string());
    inventory.apply("resource.k8s.io/resourceclaims", &shared, true);
    assert_eq!(
        allocate(&mut inventory, "second", one_request(json!({"allocationMode": "All"}))),
        "r=a r=b r=c"
    );
}

#[test]
fn selectors_see_quantities_versions_and_domains() {
    for (expression, expected) in [
        ("device.capacity['gpu.example.com'].memory.compareTo(quantity('40Gi')) > 0", "r=b"),
        ("device.attributes['gpu.example.com'].firmware.isGreaterThan(semver('1.0.0'))", "r=b r=c"),
        ("cel.bind(pci, device.attributes['pci.io'], pci.bus == 0)", "r=a"),
        (
            "has(device.attributes['other.io'].bus) || 'other.io' in device.attributes",
            "cannot allocate all claims",
        ),
        ("device.attributes['pci.io'].slot == 1", "request r: CEL runtime error: no such key: slot"),
    ] {
        let devices = one_request(json!({"allocationMode": "All", "selectors": selectors(expression)}));
        assert_eq!(allocate(&mut inventory(), "claim", devices), expected);
    }
}

#[test]
fn the_search_backtracks_over_constraints_and_alternatives() {
    let pair = |constraint: &str| json!({"requests": [request("x", json!({})), request("y", json!({}))], "constraints": [{constraint: "pci.io/bus"}]});
    assert_eq!(allocate(&mut inventory(), "claim", pair("matchAttribute")), "x=b y=c");
    assert_eq!(allocate(&mut inventory(), "claim", pair("distinctAttribute")), "x=a y=b");
    let option = |name: &str, count: i64| json!({"name": name, "deviceClassName": "gpu", "count": count});
    let ranked =
        json!({"name": "x", "firstAvailable": [option("three", 3), option("two", 2), option("one", 1)]});
    let devices = json!({"requests": [ranked, request("y", json!({}))]});
    assert_eq!(allocate(&mut inventory(), "claim", devices), "x/two=a x/two=b y=c");
}

#[test]
fn tainted_devices_need_a_toleration() {
    let mut inventory = inventory();
    let rule = json!({"deviceSelector": {"pool": "n1"}, "taint": {"key": "hot", "effect": "NoSchedule"}});
    apply(&mut inventory, "devicetaintrules", "hot", rule);
    let refusal = "cannot allocate all claims: a device has the untolerated taint hot";
    assert_eq!(allocate(&mut inventory, "claim", one_request(json!({}))), refusal);
    let tolerant = one_request(json!({"tolerations": [{"key": "hot", "operator": "Exists"}]}));
    assert_eq!(allocate(&mut inventory, "claim", tolerant), "r=a");
}

#[test]
fn only_the_whole_newest_generation_of_a_pool_counts() {
    let mut inventory = inventory();
    apply(&mut inventory, "resourceslices", "new-1", slice(2, 2, json!([gpu("d", "1Gi", 0)])));
    assert!(allocate(&mut inventory, "claim", one_request(json!({}))).ends_with("all slices of a pool"));
    apply(&mut inventory, "resourceslices", "new-2", slice(2, 2, json!([gpu("e", "1Gi", 0)])));
    assert_eq!(allocate(&mut inventory, "claim", one_request(json!({"allocationMode": "All"}))), "r=d r=e");
}

/// An inventory whose only slice leaves the choice of nodes to each device.
fn inventory_with_per_device_nodes(devices: Value) -> DeviceInventory {
    let mut inventory = inventory();
    let spec = with(with(slice(1, 1, devices), "nodeName", Value::Null), "perDeviceNodeSelection", true);
    apply(&mut inventory, "resourceslices", "n1", spec);
    inventory
}

#[test]
fn each_device_of_a_slice_may_select_its_own_nodes() {
    let zone = json!({"matchExpressions": [{"key": "zone", "operator": "In", "values": ["b"]}]});
    let mut inventory = inventory_with_per_device_nodes(json!([
        {"name": "far", "nodeName": "n2"},
        {"name": "near", "nodeName": "n1"},
        {"name": "shared", "allNodes": true},
        {"name": "zonal", "nodeSelector": {"nodeSelectorTerms": [zone]}},
    ]));
    let all = one_request(json!({"allocationMode": "All"}));
    assert_eq!(allocate(&mut inventory, "claim", all), "r=near r=shared");
}

#[test]
fn a_device_that_binds_to_its_node_keeps_the_claim_there() {
    let share_on = |node: &str, binds: bool| {
        let device = json!({"name": "a", "allNodes": true, "bindsToNode": binds});
        let mut inventory = inventory_with_per_device_nodes(json!([device]));
        assert_eq!(allocate(&mut inventory, "claim", one_request(json!({}))), "r=a");
        inventory.allocate(&pod("guest", "claim"), node, &BTreeMap::new()).map(drop)
    };
    assert_eq!(share_on("n2", false), Ok(()));
    assert_eq!(share_on("n1", true), Ok(()));
    assert_eq!(
        share_on("n2", true),
        Err(FilterFailure::Devices("resourceclaim not available on the node".into()))
    );
}

#[test]
fn a_hopeless_search_ends() {
    let mut inventory = inventory();
    let devices: Value = (0..31).map(|index| gpu(&index.to_string(), "1Gi", 0)).collect();
    apply(&mut inventory, "resourceslices", "n1", slice(1, 1, devices));
    let halves =
        json!({"requests": [request("x", json!({"count": 16})), request("y", json!({"count": 16}))]});
    assert!(allocate(&mut inventory, "claim", halves).ends_with("too many combinations to try"));
}

#[test]
fn what_fits_nowhere_is_named() {
    let mut inventory = inventory();
    let mut check = |devices: Option<Value>| {
        devices
            .into_iter()
            .for_each(|it| apply(&mut inventory, "resourceclaims", "claim", json!({"devices": it})));
        inventory.check(&pod("web", "claim")).expect_err("the pod fits nowhere")
    };
    assert_eq!(check(None), "could not find ResourceClaim \"default/claim\"");
    assert_eq!(
        check(Some(one_request(json!({"capacity": {"requests": {"memory": "1Gi"}}})))),
        "claim claim, request r: capacity is not supported"
    );
    let unknown = json!({"requests": [{"name": "r", "exactly": {"deviceClassName": "tpu"}}]});
    assert_eq!(check(Some(unknown)), "claim claim, request r: device class tpu does not exist");
}

#[test]
fn admin_access_shares_devices_and_holds_none() {
    let inventory = &mut inventory();
    let all = || one_request(json!({"adminAccess": true, "allocationMode": "All"}));
    assert_eq!(allocate(inventory, "before", all()), "r=a r=b r=c");
    assert_eq!(allocate(inventory, "work", one_request(json!({}))), "r=a");
    assert_eq!(allocate(inventory, "after", all()), "r=a r=b r=c");
}
