//! Updates of Jobs.

use serde_json::{Value, json};

use super::super::{admitted, format_errors, object, row};
use super::manifest;

fn job(suspend: bool, status: Value, fields: Value) -> Value {
    let mut spec = json!({"restartPolicy": "Never", "containers": [{"name": "a", "image": "b:1"}]});
    spec.as_object_mut().expect("a map").extend(fields.as_object().expect("a map").clone());
    manifest(
        "batch/v1",
        "Job",
        json!({"spec": {"suspend": suspend, "template": {"spec": spec}}, "status": status}),
    )
}

/// The violations of an update of a Job's template.
fn changed(old: &Value, fields: Value) -> String {
    let (old, mut new) = (admitted(old), object(&job(true, json!({}), fields)));
    let strategy = &row(&new).strategy;
    strategy.default_fields(&mut new);
    format_errors(&strategy.validate_update(&new, &old))
}

#[test]
fn equivalent_template_notation_is_not_a_change() {
    let empty = json!({"nodeSelector": {}, "tolerations": [], "hostNetwork": false, "hostname": "", "affinity": {}, "volumes": []});
    for suspend in [true, false] {
        assert_eq!(changed(&job(suspend, json!({}), json!({})), empty.clone()), "");
        assert_eq!(changed(&job(suspend, json!({}), empty.clone()), json!({})), "");
    }
}

#[test]
fn scheduling_of_a_job_may_change_only_while_it_has_no_pods() {
    let elsewhere = json!({"nodeSelector": {"zone": "b"}});
    let suspended = json!([{"type": "Suspended", "status": "True"}]);
    let started = "2026-11-24T10:00:00Z";
    for (status, is_allowed) in [
        (json!({}), true),
        (json!({"startTime": started, "active": 1}), false),
        (json!({"startTime": started, "active": 1, "conditions": suspended}), false),
        (json!({"startTime": started, "conditions": suspended}), true),
    ] {
        let errors = changed(&job(true, status.clone(), json!({})), elsewhere.clone());
        assert_eq!(errors.is_empty(), is_allowed, "{status}: {errors}");
    }
    assert!(changed(&job(false, json!({}), json!({})), elsewhere).ends_with(": field is immutable\n"));
}
