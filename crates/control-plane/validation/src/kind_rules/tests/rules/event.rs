//! Events.

use expect_test::expect;
use xebec_json::json;

use super::super::create_errors;
use super::manifest;

#[test]
fn events() {
    let event = manifest(
        "v1",
        "Event",
        json!({"involvedObject": {"kind": "Pod", "namespace": "elsewhere", "name": "a"}}),
    );
    expect![[r#"
        involvedObject.namespace: Invalid value: "elsewhere": does not match event.namespace
    "#]]
    .assert_eq(&create_errors(&event));
    let mut reported = manifest(
        "v1",
        "Event",
        json!({"eventTime": "2026-11-24T10:00:00.000000Z", "reason": "x".repeat(129)}),
    );
    expect![[r#"
        involvedObject.namespace: Invalid value: "": does not match event.namespace
        reportingComponent: Required value
        reportingInstance: Required value
        action: Required value
        reason: Invalid value: "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx": can have at most 128 characters
    "#]]
    .assert_eq(&create_errors(&reported));
    reported["involvedObject"] = json!({"kind": "Pod", "namespace": "elsewhere", "name": "a"});
    reported["reason"] = "Started".into();
    for field in ["reportingComponent", "reportingInstance", "action"] {
        reported[field] = "x".into();
    }
    assert_eq!(create_errors(&reported), "", "an Event with eventTime may be in any namespace");
}
