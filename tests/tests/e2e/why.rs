//! `xctl why` on a single-node cluster. For each manifest in `examples/broken/`, it must print the
//! explanation in the manifest's header comment.

mod ready_pods;
mod traffic;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_json::json;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

/// The example with a liveness probe needs two restarts, with back-off between them.
const TIMEOUT: Duration = Duration::from_secs(90);

const EXAMPLES_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/broken");

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            missing_image_is_explained,
            missing_key_is_explained,
            excessive_requests_are_explained,
            wrong_selector_is_explained,
            failing_probe_is_explained,
            failing_webhook_is_explained,
            healthy_objects_are_reported_as_healthy,
            misspelled_name_gets_a_suggestion,
            json_output_has_reasons_and_fixes,
            ready_pods::a_killed_worker_is_named,
            ready_pods::a_replaced_pod_does_not_hide_its_eviction,
            ready_pods::errors_between_stack_traces_lead_to_the_binding,
            ready_pods::the_suggested_restart_puts_a_setting_into_effect,
            traffic::a_program_on_loopback_is_found_before_any_request,
            traffic::a_throttled_pod_is_not_healthy,
            traffic::the_suggested_rule_lets_the_ingress_in,
            traffic::the_suggested_rule_lets_a_crashing_pod_reach_dns,
            traffic::a_config_map_is_found_in_another_namespace,
            traffic::windows_line_ends_are_named,
            traffic::a_backend_that_speaks_tls_is_found,
            traffic::requests_that_the_ingress_turns_away_are_explained,
            traffic::loops_of_redirects_are_not_healthy,
            traffic::the_failing_calls_of_ready_pods_are_named,
            traffic::the_printed_policies_allow_only_what_was_seen,
            traffic::a_tenant_sees_only_its_own_traffic,
            traffic::a_node_without_a_proxy_is_named
        ],
    )
}

/// Applies all examples at once, so that their back-off periods overlap.
fn boot() -> Option<Demo> {
    let files = broken_manifests();
    assert_eq!(files.len(), 5, "each example needs a test: {files:?}");
    let demo = Demo::up_single()?;
    for file in &files {
        demo.xctl(&["apply", "-f", &file.display().to_string()]).expect("the manifest is applied");
    }
    traffic::deploy(&demo);
    ready_pods::deploy(&demo);
    Some(demo)
}

fn missing_image_is_explained(demo: &Demo) {
    assert_explained(demo, "1-image.yaml");
}

fn missing_key_is_explained(demo: &Demo) {
    assert_explained(demo, "2-key.yaml");
}

fn excessive_requests_are_explained(demo: &Demo) {
    assert_explained(demo, "3-requests.yaml");
}

fn wrong_selector_is_explained(demo: &Demo) {
    assert_explained(demo, "4-selector.yaml");
}

fn failing_probe_is_explained(demo: &Demo) {
    assert_explained(demo, "5-probe.yaml");
}

fn failing_webhook_is_explained(demo: &Demo) {
    let rule =
        json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]});
    let webhook = json!({"name": "gone.example.com", "rules": [rule], "failurePolicy": "Ignore",
        "clientConfig": {"service": {"namespace": "default", "name": "gone"}},
        "sideEffects": "None", "admissionReviewVersions": ["v1"]});
    demo.apply(
        &json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "gone"}, "webhooks": [webhook]})
        .to_string(),
    );
    demo.xctl(&["create", "secret", "generic", "unchecked"]).expect("the failure is ignored");
    eventually("the failed call", TIMEOUT, || {
        let actual = demo.xctl(&["why", "validatingwebhookconfiguration/gone"])?;
        ensure!(actual.contains("failed calling webhook \"gone.example.com\""), "{actual}");
        Ok(())
    });
}

/// Waits until the command in an example's header prints the explanation that follows it there.
fn assert_explained(demo: &Demo, example: &str) {
    let (command, expected) = documented_explanation(&Path::new(EXAMPLES_DIR).join(example));
    let args: Vec<&str> = command.split_whitespace().skip(1).collect();
    eventually(&format!("{example}: {expected}"), TIMEOUT, || {
        let actual = demo.xctl(&args)?;
        ensure!(actual.lines().count() == 1, "expected one paragraph: {actual}");
        check_matches(&expected, &actual)
    });
}

fn healthy_objects_are_reported_as_healthy(demo: &Demo) {
    for (object, expected) in [
        (
            "deployment/guestbook",
            "Deployment guestbook is healthy: 2 of 2 replicas have been available for <age>",
        ),
        (
            "service/website",
            "Service website is healthy: it routes <address> port 80 and node port 30081 to its ready pods (1 of 1).",
        ),
    ] {
        eventually(object, TIMEOUT, || {
            let answer = demo.xctl_json(&["why", object])?;
            ensure!(answer["healthy"] == true, "{answer}");
            check_matches(expected, answer["reasons"][0].as_str().unwrap_or_default())
        });
    }
}

fn misspelled_name_gets_a_suggestion(demo: &Demo) {
    let unknown = demo.xctl_output(&["why", "service/webste"]).expect("the command succeeds");
    assert!(!unknown.status.success());
    let actual = String::from_utf8_lossy(&unknown.stderr).into_owned();
    assert!(actual.contains("Did you mean website?"), "{actual}");
}

fn json_output_has_reasons_and_fixes(demo: &Demo) {
    assert_explained(demo, "4-selector.yaml");
    let answer = demo.xctl_json(&["why", "service", "catalog"]).expect("the request succeeds");
    assert_eq!((&answer["subject"], &answer["healthy"]), (&"Service/catalog".into(), &false.into()));
    let sentences = |field: &str| answer[field].as_array().expect("the result is a list").len();
    assert_eq!((sentences("reasons"), sentences("fixes")), (1, 1), "{answer}");
}

/// Returns the paths of the examples, sorted.
fn broken_manifests() -> Vec<PathBuf> {
    let entries = fs::read_dir(EXAMPLES_DIR)
        .expect("the directory is readable")
        .map(|entry| entry.expect("the entry is readable").path());
    let mut files: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")).collect();
    files.sort();
    files
}

/// Returns the command in a manifest's header comment and the output documented for it.
fn documented_explanation(file: &Path) -> (String, String) {
    let text = fs::read_to_string(file).expect("the file is readable");
    let header: Vec<&str> = text.lines().map_while(|line| line.strip_prefix('#')).map(str::trim).collect();
    let index = header.iter().position(|line| line.starts_with("$ ")).expect("the header has a command");
    (header[index].trim_start_matches("$ ").to_owned(), header[index + 1..].join(" "))
}

/// Compares word by word. `<anything>` in an expected word matches text that differs between runs.
fn check_matches(expected: &str, actual: &str) -> Result<()> {
    let expected: Vec<&str> = expected.split_whitespace().collect();
    let actual: Vec<&str> = actual.split_whitespace().collect();
    let same = expected.len() == actual.len()
        && expected.iter().zip(&actual).all(|(expected, actual)| {
            match (expected.split_once('<'), expected.split_once('>')) {
                (Some((before, _)), Some((_, after))) => {
                    actual.starts_with(before) && actual.ends_with(after)
                }
                _ => expected == actual,
            }
        });
    ensure!(same, "{}", actual.join(" "));
    Ok(())
}
