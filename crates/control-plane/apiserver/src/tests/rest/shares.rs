//! A tenant that takes all it can get, beside one that needs little.

use std::time::Duration;

use futures::{FutureExt as _, stream};
use http::Response;
use prost::Message;
use xebec_json::json;
use xebec_rpc::v1;

use super::*;
use crate::grpc;
use crate::tests::object;
use crate::tests::rbac::{binding, put};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Lets all teams edit the namespace `default`.
pub(super) async fn allow_teams(rest: &RestFixture) {
    let teams = json!({"kind": "Group", "apiGroup": "rbac.authorization.k8s.io", "name": "teams"});
    put(&rest.api, binding("RoleBinding", "teams", ("ClusterRole", "edit"), teams)).await;
}

async fn cluster(settings: ApiServerSettings) -> RestFixture {
    let rest = RestFixture::with_settings(settings).await;
    allow_teams(&rest).await;
    rest
}

/// A request of one of the greedy team's ServiceAccounts.
fn greedy(request: TestRequest, account: usize) -> TestRequest {
    request.by(&format!("system:serviceaccount:greedy:a{account}"), "teams")
}

fn modest(request: TestRequest) -> TestRequest {
    request.by("system:serviceaccount:modest:a", "teams")
}

/// The response, whose body nobody has read.
pub(super) async fn start(router: &Router, request: TestRequest) -> Response<Body> {
    router.clone().oneshot(request.request).await.expect("infallible")
}

#[tokio::test(start_paused = true)]
async fn stalled_requests_of_many_accounts_delay_no_other_namespace() {
    let upload: fn() -> TestRequest = || {
        let body = Body::from_stream(stream::pending::<std::io::Result<Bytes>>());
        TestRequest::new("POST", MAPS).body("application/json", body)
    };
    // It holds its seat while it waits, like a write that waits for a webhook.
    let list_of_the_future = || TestRequest::new("GET", &format!("{MAPS}?resourceVersion=999999"));
    for stalling in [upload, list_of_the_future] {
        let rest = cluster(ApiServerSettings { seats: 20, max_in_flight: 10, ..Default::default() }).await;
        let mut stalled = tokio::task::JoinSet::new();
        for account in 0..20 {
            stalled.spawn(rest.router.clone().oneshot(greedy(stalling(), account).request));
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        let write =
            rest.call(modest(TestRequest::new("POST", MAPS).json(&json!({"metadata": {"name": "a"}}))));
        let created = tokio::time::timeout(Duration::from_secs(1), write).await.expect("it does not wait");
        assert_eq!(created.code, 201, "{}", created.text());
    }
}

/// A cluster with two large ConfigMaps, in which a tenant may leave about four such objects unread.
async fn cluster_with_large_maps() -> RestFixture {
    let rest = cluster(ApiServerSettings { max_unread_bytes: 2_400_000, ..Default::default() }).await;
    for name in ["a", "b"] {
        let map = json!({"metadata": {"name": name}, "data": {"a": "x".repeat(140_000)}});
        rest.api.create("configmaps", object(map)).await;
    }
    rest
}

fn grpc_call(method: &str, message: &impl Message) -> TestRequest {
    let length = u32::try_from(message.encoded_len()).expect("a short message").to_be_bytes();
    let body = [&[0], &length[..], &message.encode_to_vec()].concat();
    TestRequest::new("POST", &format!("/xebec.v1.Resources/{method}")).body("application/grpc", body)
}

async fn next_frame(body: &mut Body) -> Bytes {
    body.frame().await.expect("a frame").expect("no error").into_data().expect("data")
}

/// The first frame, as the HTTP server keeps it for a client that does not read. `None` after a refusal.
async fn leave_unread(router: &Router, request: TestRequest) -> Option<Bytes> {
    let mut response = start(router, request).await;
    if response.status() == 429 || response.headers().get("grpc-status").is_some_and(|code| code == "8") {
        return None;
    }
    Some(next_frame(response.body_mut()).await)
}

#[tokio::test(start_paused = true)]
async fn unread_answers_cost_only_their_tenant() {
    let rest = cluster_with_large_maps().await;
    let grpc = grpc::guard(grpc::routes(&rest.api.0).prepare().into_axum_router(), rest.api.0.clone());
    let maps = v1::Target {
        version: "v1".into(),
        resource: "configmaps".into(),
        namespace: "default".into(),
        ..Default::default()
    };
    let list = v1::ListRequest { target: Some(maps.clone()), ..Default::default() };
    let watch = v1::WatchRequest { target: Some(maps), ..Default::default() };
    let cases: [(&Router, &dyn Fn() -> TestRequest); 5] = [
        (&rest.router, &|| TestRequest::new("GET", &format!("{MAPS}/a"))),
        (&rest.router, &|| TestRequest::new("GET", MAPS)),
        (&rest.router, &|| TestRequest::new("GET", &format!("{MAPS}?watch=1"))),
        (&grpc, &|| grpc_call("List", &list)),
        (&grpc, &|| grpc_call("Watch", &watch)),
    ];
    let mut admitted = Vec::new();
    for (router, request) in cases {
        let mut unread = Vec::new();
        for account in 0..6 {
            unread.extend(leave_unread(router, greedy(request(), account)).await);
        }
        admitted.push(unread.len());
        assert!(leave_unread(router, modest(request())).await.is_some());
        assert_eq!(rest.call(greedy(TestRequest::new("GET", "/api"), 0)).await.code, 200, "a short answer");
    }
    assert_eq!(admitted, [4, 2, 3, 2, 5]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_beyond_the_share_goes_on_if_its_tenant_reads_and_ends_if_not() {
    let rest = cluster_with_large_maps().await;
    let watch = || greedy(TestRequest::new("GET", &format!("{MAPS}?watch=1")), 0);
    let mut resumed = start(&rest.router, watch()).await.into_body();
    let mut ended = start(&rest.router, watch()).await.into_body();
    let mut unread = Vec::new();
    for _ in 0..3 {
        unread.extend(leave_unread(&rest.router, watch()).await);
    }
    assert!(resumed.frame().now_or_never().is_none());
    unread.pop();
    unread.push(next_frame(&mut resumed).await);
    let error = ended.frame().await.expect("an end").expect_err("no room").to_string();
    assert!(error.starts_with(r#""system:serviceaccount:greedy" has used up its share"#), "{error}");

    let patch = TestRequest::new("PATCH", &format!("{MAPS}/a")).body("application/merge-patch+json", "{}");
    let failure = rest.call(greedy(patch, 0)).await.failure();
    assert!(failure.starts_with("504") && failure.contains("the write may have happened"), "{failure}");
}

#[tokio::test(start_paused = true)]
async fn idle_watches_have_a_share() {
    let rest = cluster(ApiServerSettings { max_open_requests: 2, ..Default::default() }).await;
    let watch = || TestRequest::new("GET", &format!("{MAPS}?watch=1"));
    let system = watch().by("system:serviceaccount:kube-system:a", "teams");
    let mut open = Vec::new();
    for request in [greedy(watch(), 0), greedy(watch(), 1), modest(watch()), system, watch()] {
        open.push(start(&rest.router, request).await);
    }
    assert_eq!(Vec::from_iter(open.drain(..).map(|it| it.status().as_u16())), [200, 429, 200, 200, 200]);
    assert_eq!(start(&rest.router, greedy(watch(), 1)).await.status(), 200);
}
