//! Watches over REST: their lines, their forms, and how they end.

use xebec_json::{Value, json};

use super::{RestFixture, TABLE, TestRequest};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

async fn make(rest: &RestFixture, name: &str) -> Value {
    rest.send("POST", MAPS, &json!({"metadata": {"name": name}, "data": {"a": "b"}})).await.json()
}

#[tokio::test(start_paused = true)]
async fn events_are_lines_until_the_timeout() {
    let rest = RestFixture::new().await;
    let first = make(&rest, "a").await;
    let before = first["metadata"]["resourceVersion"].as_str().expect("a version");
    let second = make(&rest, "b").await;
    rest.call(TestRequest::new("DELETE", &format!("{MAPS}/a"))).await;
    let path = format!("{MAPS}?watch=true&resourceVersion={before}&timeoutSeconds=1");
    let seen = rest.lines(TestRequest::new("GET", &path), 9).await;
    assert_eq!(seen.len(), 2);
    assert_eq!(seen[0], json!({"type": "ADDED", "object": second}));
    assert_eq!((&seen[1]["type"], &seen[1]["object"]["metadata"]["name"]), (&json!("DELETED"), &json!("a")));

    let table = rest.lines(TestRequest::new("GET", &path).header("accept", TABLE), 9).await;
    let columns = |line: &Value| line["object"]["columnDefinitions"].as_array().map(Vec::len);
    assert_eq!((columns(&table[0]), columns(&table[1])), (Some(3), None), "the columns once");
    assert_eq!(table[1]["object"]["rows"][0]["cells"], json!(["a", 1, "0s"]));

    let old = rest
        .lines(TestRequest::new("GET", "/api/v1/watch/namespaces/default/configmaps?timeoutSeconds=1"), 9);
    let old = old.await;
    assert_eq!((old.len(), &old[0]["object"]["metadata"]["name"]), (1, &json!("b")));
}

#[tokio::test(start_paused = true)]
async fn long_timeouts_are_accepted() {
    let rest = RestFixture::new().await;
    make(&rest, "a").await;
    let path = format!("{MAPS}?watch=true&timeoutSeconds={}", u64::MAX);
    assert_eq!(rest.lines(TestRequest::new("GET", &path), 9).await.len(), 1, "it ends after an hour");
}

#[tokio::test(start_paused = true)]
async fn watches_can_skip_initial_events() {
    let rest = RestFixture::new().await;
    make(&rest, "a").await;
    let from_now = format!(
        "{MAPS}?watch=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan&timeoutSeconds=1"
    );
    assert_eq!(rest.lines(TestRequest::new("GET", &from_now), 9).await, Vec::<Value>::new());
    for invalid in ["sendInitialEvents=true", "resourceVersionMatch=NotOlderThan", "timeoutSeconds=x"] {
        let response = rest.get(&format!("{MAPS}?watch=true&{invalid}")).await;
        assert_eq!(response.code, 422, "{invalid}: {}", response.text());
    }
}

#[tokio::test(start_paused = true)]
async fn expired_revisions_are_reported_in_the_stream() {
    let rest = RestFixture::new().await;
    // More events than the ring holds.
    let large = "x".repeat(900_000);
    for number in 0..8 {
        rest.send("POST", MAPS, &json!({"metadata": {"name": format!("n{number}")}, "data": {"a": large}}))
            .await;
    }
    tokio::time::sleep(std::time::Duration::from_secs(331)).await;
    let seen = rest.lines(TestRequest::new("GET", &format!("{MAPS}?watch=true&resourceVersion=1")), 9).await;
    assert_eq!(seen.len(), 1);
    let status = &seen[0]["object"];
    assert_eq!(
        (&seen[0]["type"], &status["kind"], &status["code"]),
        (&json!("ERROR"), &json!("Status"), &json!(410))
    );
    assert_eq!(status["reason"], "Expired");
    let future = rest.get(&format!("{MAPS}?watch=true&resourceVersion=99999999")).await;
    assert_eq!(future.code, 504, "{}", future.text());
    assert_eq!(rest.get(&format!("{MAPS}?watch=true&resourceVersion=x")).await.code, 400);
}

#[tokio::test(start_paused = true)]
async fn tables_of_every_kind_mark_the_end_of_the_initial_events() {
    let rest = RestFixture::new().await;
    for row in xebec_kinds::resource_table::all() {
        let root = if row.group().is_empty() { "api" } else { "apis" };
        let query = "watch=1&allowWatchBookmarks=true&labelSelector=none";
        let path = format!("/{root}/{}/{}?{query}", row.api_version(), row.plural());
        let seen = rest.lines(TestRequest::new("GET", &path).header("accept", TABLE), 1).await;
        let annotations = &seen[0]["object"]["rows"][0]["object"]["metadata"]["annotations"];
        assert_eq!(annotations, &json!({"k8s.io/initial-events-end": "true"}), "{path}");
    }
}
