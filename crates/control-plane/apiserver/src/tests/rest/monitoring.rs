//! What Prometheus gets from `/metrics`.

use xebec_json::json;

use super::{RestFixture, TestRequest};
use crate::WatchOptions;
use crate::tests::{admin, target};

#[tokio::test]
async fn metrics_count_requests_objects_and_watches() {
    let rest = RestFixture::new().await;
    for _ in 0..3 {
        rest.send("POST", "/api/v1/namespaces/default/secrets", &json!({"metadata": {"name": "a"}})).await;
    }
    let _watch = rest.api.0.watch(&admin(), &target("secrets", ""), &WatchOptions::default()).await;
    let text = rest.get("/metrics").await.text();
    let secrets = r#"group="",version="v1",resource="secrets",subresource="""#;
    for expected in [
        &format!(r#"apiserver_request_total{{verb="POST",{secrets},scope="resource",code="201"}} 1"#),
        &format!(r#"apiserver_request_total{{verb="POST",{secrets},scope="resource",code="409"}} 2"#),
        &format!(r#"apiserver_request_duration_seconds_count{{verb="POST",{secrets},scope="resource"}} 3"#),
        &format!(r#"apiserver_longrunning_requests{{verb="WATCH",{secrets},scope="namespace"}} 1"#),
        r#"apiserver_current_inflight_requests{request_kind="mutating"} 0"#,
        r#"apiserver_storage_objects{resource="secrets"} 1"#,
        "# TYPE process_cpu_seconds counter",
        "# TYPE process_max_fds gauge",
        "# EOF",
    ] {
        assert_eq!(text.lines().filter(|line| *line == expected).count(), 1, "{expected}\n{text}");
    }
}

#[tokio::test]
async fn metrics_need_a_permission() {
    let rest = RestFixture::new().await;
    let scrape = || TestRequest::new("GET", "/metrics");
    assert_eq!(rest.call(scrape().anonymous()).await.code, 401);
    assert_eq!(rest.call(scrape().by("eve", "people")).await.code, 403);
}
