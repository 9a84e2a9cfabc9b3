//! The messages are those that release 0.3.0 writes.

use super::autoscaler::MetricProblem;
use super::eviction::EvictionCause;
use super::image_pull::{ImageProblem, PullErrorKind};
use super::pod_rejection::PodRejection;
use super::port_conflict::PortConflict;
use super::probe::{ProbeKind, ProbeResult};
use super::request_refusal::RefusalCause;
use super::*;

#[test]
fn a_webhook_that_names_a_user_has_still_failed() {
    let message = request_refusal::failed_webhook("a.example.com", &r#"User "b" is unknown"#);
    assert_eq!(message, r#"failed calling webhook "a.example.com": User "b" is unknown"#);
    assert_eq!(RefusalCause::parse(&message), Some(RefusalCause::FailedWebhook));
}

#[test]
fn a_port_conflict_keeps_its_cause_and_its_alternative() {
    let message = "port 80/TCP belongs to the ingress: choose another port in spec.ports, or expose the Service with an Ingress";
    let conflict = PortConflict { cause: "port 80/TCP belongs to the ingress", is_with_ingress: true };
    assert_eq!(conflict.to_string(), message);
    assert_eq!(PortConflict::parse(message), conflict);
    assert_eq!(PortConflict::parse("no ports"), PortConflict { cause: "no ports", is_with_ingress: false });
}

#[test]
fn rejections_are_read_as_they_are_written() {
    for (written, message, expected) in [
        (
            pod_rejection::name_taken("db-0"),
            "pod db-0 already exists and does not belong to this StatefulSet",
            PodRejection::NameTaken("db-0"),
        ),
        (
            pod_rejection::old_claim("db-0", "data"),
            "pod db-0 waits for the deletion of its old claim data",
            PodRejection::OldClaim("data"),
        ),
        (
            pod_rejection::missing_account("a", "b"),
            r#"error looking up service account a/b: serviceaccount "b" not found"#,
            PodRejection::MissingAccount(Some("b")),
        ),
        (
            pod_rejection::missing_priority_class("high"),
            "no PriorityClass with name high was found",
            PodRejection::MissingPriorityClass,
        ),
    ] {
        assert_eq!(written, message);
        assert_eq!(PodRejection::parse(message), expected);
    }
    for (message, expected) in [
        ("exceeded quota: small, requested: pods=1", PodRejection::QuotaExceeded("small")),
        (
            "failed quota: small: must specify cpu for: web; memory for: a,b",
            PodRejection::MissingResources(vec!["cpu", "memory"]),
        ),
        ("maximum cpu usage per Pod is 2, but limit is 3", PodRejection::LimitRange),
    ] {
        assert_eq!(PodRejection::parse(message), expected);
    }
}

#[test]
fn back_offs_keep_their_pause_and_their_cause() {
    let crash = container_start::crash_loop(80, "web", "a");
    assert_eq!(crash, "back-off 1m20s restarting failed container=web pod=a");
    assert_eq!(container_start::crash_loop_pause(&crash).map(|pause| pause.as_secs()), Some(80));
    let pull = image_pull::back_off("web", "access denied: 401");
    assert_eq!(pull, r#"Back-off pulling image "web": ErrImagePull: access denied: 401"#);
    assert_eq!(
        ImageProblem::parse(image_pull::cause(&pull)),
        ImageProblem::PullFailed(PullErrorKind::Credentials)
    );
}

#[test]
fn a_failed_probe_has_a_kind_and_a_result() {
    let message = "Liveness probe failed: HTTP probe failed with statuscode: 503";
    assert_eq!(ProbeKind::of_failure(message), Some(ProbeKind::Liveness));
    assert_eq!(probe::output(message), probe::bad_status(503));
    assert_eq!(ProbeResult::parse(probe::bad_status(503)), ProbeResult::Status(503));
}

#[test]
fn a_metric_names_the_api_that_is_switched_off() {
    let message =
        "the metrics API is switched off: install metrics-server, or remove it from cluster.disable";
    assert_eq!(MetricProblem::parse(message), Some(MetricProblem::SwitchedOff));
}

#[test]
fn a_name_does_not_change_the_cause_of_an_eviction() {
    let low_on_disk =
        eviction::low_on_resource("inodes", &"16k", &12) + "Container memory-cache was using 1Mi";
    for (message, expected) in [
        (eviction::low_on_resource("memory", &"100Mi", &"1Mi"), EvictionCause::Memory),
        (eviction::low_on_resource("pids", &1638, &7), EvictionCause::Other),
        (low_on_disk, EvictionCause::Disk),
        (eviction::node_had_conditions(&["MemoryPressure", "DiskPressure"]), EvictionCause::Memory),
        (eviction::node_had_conditions(&["DiskPressure"]), EvictionCause::Disk),
        (eviction::pod_over_limit(&"1Gi"), EvictionCause::Disk),
        (eviction::container_over_limit("memory", &"1Gi"), EvictionCause::Disk),
        (eviction::empty_dir_over_limit("in-memory", "1Gi"), EvictionCause::EmptyDir),
    ] {
        assert_eq!(EvictionCause::parse(&message), expected, "{message}");
    }
}

#[test]
fn a_webhook_that_mentions_an_account_or_a_class_misses_neither() {
    for message in ["denied: the default service account is not allowed", "denied: set priorityClassName"] {
        assert_eq!(PodRejection::parse(message), PodRejection::Other);
    }
}
