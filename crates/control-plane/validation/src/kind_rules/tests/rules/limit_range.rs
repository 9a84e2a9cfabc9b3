//! LimitRanges.

use expect_test::expect;
use xebec_json::json;

use super::super::{admitted, create_errors};
use super::manifest;

#[test]
fn limit_ranges() {
    let range = |limits| manifest("v1", "LimitRange", json!({"spec": {"limits": limits}}));
    let invalid = json!([
        {"type": "Container", "min": {"cpu": "2"}, "max": {"cpu": "1"}, "default": {"cpu": "3"}},
        {"type": "Pod", "default": {"cpu": "1"}}, {"type": "Pod"}]);
    expect![[r#"
        spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1
        spec.limits[0].defaultRequest[cpu]: Invalid value: "3": default request value 3 is greater than max value 1
        spec.limits[0].default[cpu]: Invalid value: "3": default value 3 is greater than max value 1
        spec.limits[1].default: Forbidden: may not be specified when `type` is 'Pod'
        spec.limits[2].type: Duplicate value: "Pod"
    "#]]
    .assert_eq(&create_errors(&range(invalid)));
    let created =
        admitted(&range(json!([{"type": "Container", "max": {"cpu": "2"}, "min": {"memory": "1Mi"}}])));
    let expected = json!([{"type": "Container", "max": {"cpu": "2"}, "min": {"memory": "1Mi"},
        "default": {"cpu": "2"}, "defaultRequest": {"cpu": "2", "memory": "1Mi"}}]);
    assert_eq!(created.get(&["spec", "limits"]), Some(&expected));
}
