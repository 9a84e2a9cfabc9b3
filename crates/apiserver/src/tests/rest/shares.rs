//! A tenant that takes all it can get, beside one that needs little.

use std::time::Duration;

use futures::{FutureExt as _, stream};
use http::Response;
use serde_json::json;

use super::*;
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
