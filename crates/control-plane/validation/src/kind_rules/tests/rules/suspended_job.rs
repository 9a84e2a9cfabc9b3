//! Updates of the template of a suspended Job.

use xebec_json::{Value, json};

use super::super::update_errors;

fn manifest(api_version: &str, kind: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a", "namespace": "b", "uid": "u"}, "spec": spec})
}

fn template() -> Value {
    json!({"metadata": {"labels": {"app": "x"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "b:1"}]}})
}

#[test]
fn template_of_a_suspended_job_may_change_as_in_kubernetes() {
    let job = |suspend: bool, change: Value| {
        let mut template = template();
        for (path, value) in change.as_object().expect("a map") {
            *template.pointer_mut(path).unwrap_or_else(|| panic!("{path}")) = value.clone();
        }
        manifest("batch/v1", "Job", &json!({"suspend": suspend, "template": template}))
    };
    let container = json!({"name": "a", "image": "b:1", "resources": {"requests": {"cpu": "1"}}});
    let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "zone", "operator": "Exists"}]}]}}});
    let spec = json!({"restartPolicy": "Never", "containers": [container], "nodeSelector": {"zone": "a"},
        "tolerations": [{"operator": "Exists"}], "schedulingGates": [{"name": "x.io/a"}], "affinity": affinity});
    let allowed = json!({"/metadata": {"labels": {"app": "y"}, "annotations": {"a": "b"}}, "/spec": spec});
    let plain = json!({});
    assert_eq!(update_errors(&job(true, allowed.clone()), &job(true, plain.clone())), "");
    assert_eq!(
        update_errors(&job(false, allowed.clone()), &job(true, plain.clone())),
        "",
        "also in the update that resumes the Job"
    );
    let running = update_errors(&job(false, allowed), &job(false, plain.clone()));
    assert!(
        running.starts_with("spec.template: Invalid value: ") && running.ends_with(": field is immutable\n")
    );
    let image = json!({"/spec/containers/0/image": "c:1"});
    let errors = update_errors(&job(true, image), &job(true, plain));
    assert!(errors.ends_with(
        "field is immutable; while a Job is suspended, its template's labels, annotations, nodeSelector, nodeAffinity, \
         tolerations, schedulingGates and containers' resources may change\n"
    ));
}
