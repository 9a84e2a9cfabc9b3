//! Jobs and CronJobs.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{admitted, create_errors, format_errors, object, row, update_errors};
use super::manifest;
use crate::validation_of;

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
    let old = admitted(old);
    let mut new = object(&job(true, json!({}), fields));
    let row = row(&new);
    row.strategy.default_fields(&mut new);
    format_errors(&validation_of(row).validate_update(&new, &old))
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

fn job_with(fields: Value) -> Value {
    let mut job = job(false, json!({}), json!({}));
    job["metadata"]["uid"] = "u".into();
    job["spec"].as_object_mut().expect("a map").extend(fields.as_object().expect("a map").clone());
    job
}

#[test]
fn invalid_specs() {
    let specs = [
        json!({"backoffLimitPerIndex": 1, "managedBy": "me", "manualSelector": true}),
        json!({"selector": {"matchLabels": {"a": "b"}}}),
        json!({"completionMode": "Indexed", "completions": 200_000, "parallelism": 20_000, "backoffLimitPerIndex": 1}),
        json!({"completionMode": "Indexed", "completions": 3, "maxFailedIndexes": 4, "successPolicy": {"rules": [
            {}, {"succeededIndexes": "1-3"}, {"succeededIndexes": "0", "succeededCount": 2}, {"succeededCount": 3}]}}),
        json!({"podReplacementPolicy": "TerminatingOrFailed", "podFailurePolicy": {"rules": [{"action": "FailIndex"},
            {"action": "Count", "onExitCodes": {"containerName": "x", "operator": "In", "values": [1, 1, 0]}},
            {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}}),
    ];
    expect![[r#"
        spec.managedBy: Invalid value: "me": must be a domain-prefixed path (such as "acme.io/foo")
        spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode
        spec.selector: Required value: when manualSelector is true

        spec.template.metadata.labels: Invalid value: {"batch.kubernetes.io/controller-uid":"u","batch.kubernetes.io/job-name":"a","controller-uid":"u","job-name":"a"}: `selector` does not match template `labels`
        spec.selector: Invalid value: {"matchLabels":{"a":"b","batch.kubernetes.io/controller-uid":"u"}}: `selector` not auto-generated; remove it, or set manualSelector

        spec.maxFailedIndexes: Required value: must be specified when completions is above 100000
        spec.parallelism: Invalid value: 20000: must be less than or equal to 10000 when completions are above 100000 and used with backoff limit per index

        spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified
        spec.maxFailedIndexes: Invalid value: 4: must be less than or equal to completions
        spec.successPolicy.rules[0]: Required value: at least one of succeededCount or succeededIndexes must be specified
        spec.successPolicy.rules[1].succeededIndexes: Invalid value: "1-3": error parsing succeededIndexes: too large index: "3"
        spec.successPolicy.rules[2].succeededCount: Invalid value: 2: must be less than or equal to 1 (the number of indexes in the specified succeededIndexes field)

        spec.podFailurePolicy.rules[0].action: Invalid value: "FailIndex": requires the backoffLimitPerIndex to be set
        spec.podFailurePolicy.rules[0]: Invalid value: {"action":"FailIndex"}: specifying one of OnExitCodes and OnPodConditions is required
        spec.podFailurePolicy.rules[1].onExitCodes.containerName: Invalid value: "x": must be one of the container or initContainer names in the pod template
        spec.podFailurePolicy.rules[1].onExitCodes.values[1]: Duplicate value: 1
        spec.podFailurePolicy.rules[1].onExitCodes.values[2]: Invalid value: 0: must not be 0 for the In operator
        spec.podFailurePolicy.rules[1].onExitCodes.values: Invalid value: [1,1,0]: must be ordered
        spec.podReplacementPolicy: Unsupported value: "TerminatingOrFailed": supported values: "Failed"
    "#]].assert_eq(&specs.map(|spec| create_errors(&job_with(spec))).join("\n"));
}

#[test]
fn completions_change_only_with_parallelism() {
    let sized = |completions: i64, parallelism: i64| {
        job_with(json!({"completionMode": "Indexed", "completions": completions, "parallelism": parallelism}))
    };
    assert_eq!(update_errors(&sized(3, 3), &sized(2, 2)) + &update_errors(&sized(2, 1), &sized(2, 2)), "");
    expect![[r#"
        spec.completions: Invalid value: 3: can only be modified in tandem with spec.parallelism
    "#]]
    .assert_eq(&update_errors(&sized(3, 2), &sized(2, 2)));
}

#[test]
fn status_cannot_go_back() {
    let old = json!({"failed": 2, "conditions": [{"type": "Failed", "status": "True"}]});
    let new = json!({"failed": 1, "active": 1, "conditions": [{"type": "Complete", "status": "True"}]});
    let [old, new] = [old, new].map(|status| object(&job(false, status, json!({}))));
    let validation = validation_of(row(&old));
    assert_eq!(validation.validate_status(&old, &old), []);
    expect![[r#"
        status.conditions: Invalid value: cannot set Complete=True condition without the SuccessCriteriaMet=true condition
        status.completionTime: Invalid value: "": must be set exactly when Complete=True
        status.active: Invalid value: 1: active>0 is invalid for finished job
        status.conditions: Invalid value: cannot disable the terminal Failed=True condition
        status.failed: Invalid value: 1: cannot decrease the failed counter
    "#]].assert_eq(&format_errors(&validation.validate_status(&new, &old)));
}

#[test]
fn only_an_indexed_job_has_indexes() {
    let old = object(&job(false, json!({}), json!({})));
    let mut new = old.clone();
    new.set(&["spec", "completions"], 2);
    new.set(&["status"], json!({"completedIndexes": "0", "failedIndexes": "1"}));
    expect![[r#"
        status.completedIndexes: Invalid value: "0": needs the completionMode Indexed
        status.failedIndexes: Invalid value: "1": needs a backoffLimitPerIndex
    "#]]
    .assert_eq(&format_errors(&validation_of(row(&old)).validate_status(&new, &old)));
}

#[test]
fn invalid_cron_job() {
    let job = job_with(json!({"manualSelector": true, "selector": {}, "parallelism": -1}));
    let spec = json!({"schedule": "60 * * * *", "timeZone": "Local", "jobTemplate": {"spec": job["spec"]}});
    let cron_job =
        manifest("batch/v1", "CronJob", json!({"metadata": {"name": "a".repeat(53)}, "spec": spec}));
    expect![[r#"
        spec.schedule: Invalid value: "60 * * * *": end of range (60) above maximum (59): 60
        spec.timeZone: Invalid value: "Local": unknown time zone Local: use an IANA name such as Europe/Berlin
        spec.jobTemplate.spec.parallelism: Invalid value: -1: must be greater than or equal to 0
        spec.jobTemplate.spec.selector: Invalid value: {}: `selector` will be auto-generated; remove this field
        spec.jobTemplate.spec.manualSelector: Invalid value: true: `selector` will be auto-generated; remove this field
        metadata.name: Invalid value: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa": must be no more than 52 characters
    "#]].assert_eq(&create_errors(&cron_job));
}

#[test]
fn only_creation_gives_a_cron_job_its_status() {
    let cron_job = manifest("batch/v1", "CronJob", json!({}));
    for (mut object, has_status) in [(admitted(&cron_job), true), (object(&cron_job), false)] {
        let row = row(&object);
        row.normalize(&mut object);
        row.strategy.default_fields(&mut object);
        assert_eq!(object.get(&["status"]).is_some(), has_status);
    }
}
