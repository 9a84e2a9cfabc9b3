//! FlowSchemas and priority levels as clients see them.

use xebec_json::json;
use xebec_state::Transaction;

use super::{RestFixture, TestRequest};
use crate::store::codec;
use crate::tests::{object, target, user};
use crate::{AUTHENTICATED_GROUP, AccessRequest, ApiServerSettings};

const API: &str = "/apis/flowcontrol.apiserver.k8s.io/v1";

#[tokio::test]
async fn headers_name_the_default_schema_and_level() {
    let rest = RestFixture::new().await;
    for (name, group, path, schema, level) in [
        ("admin", "system:masters", "/api", "exempt", "exempt"),
        ("jane", "people", "/readyz/ping", "probes", "exempt"),
        ("jane", "people", "/api/v1/pods", "global-default", "global-default"),
        ("system:node:n1", "system:nodes", "/api/v1/nodes/n1/status", "system-node-high", "node-high"),
        ("system:serviceaccount:kube-system:a", "x", "/api", "kube-system-service-accounts", "workload-high"),
        ("system:serviceaccount:b:a", "system:serviceaccounts", "/api", "service-accounts", "workload-low"),
    ] {
        let response = rest.call(TestRequest::new("GET", path).by(name, group)).await;
        let schema = rest.get(&format!("{API}/flowschemas/{schema}")).await.json();
        let level = rest.get(&format!("{API}/prioritylevelconfigurations/{level}")).await.json();
        assert_eq!(schema["metadata"]["uid"], response.header("x-kubernetes-pf-flowschema-uid"), "{name}");
        assert_eq!(level["metadata"]["uid"], response.header("x-kubernetes-pf-prioritylevel-uid"), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn full_level_leaves_the_others_their_seats() {
    let rest = RestFixture::with_settings(ApiServerSettings { seats: 20, ..Default::default() }).await;
    let busy = user("busy", &[AUTHENTICATED_GROUP]);
    let mut seats = Vec::new();
    while let Ok(Some(seat)) =
        rest.api.0.priority_levels().acquire_seat(&busy, &AccessRequest::for_path("get", "/api")).await
    {
        seats.push(seat);
    }
    assert_eq!(seats.len(), 14, "two of its own, and twelve borrowed");
    let review = |group| {
        let request = TestRequest::new("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews");
        rest.call(request.json(&json!({})).by("other", group))
    };
    let refused = review("people").await;
    assert_eq!((refused.code, refused.header("retry-after")), (429, "1"));
    assert_eq!(review("system:serviceaccounts").await.code, 201);
    let (queued, ()) = tokio::join!(review("people"), async { drop(seats.pop()) });
    assert_eq!(queued.code, 201);
}

#[tokio::test]
async fn invalid_objects_are_refused_or_else_ignored() {
    let rest = RestFixture::new().await;
    let spec =
        json!({"type": "Limited", "limited": {"lendablePercent": 101, "limitResponse": {"type": "Queue"}}});
    let levels = format!("{API}/prioritylevelconfigurations");
    let level = json!({"metadata": {"name": "global-default"}, "spec": spec});
    let refusal = rest.send("PUT", &format!("{levels}/global-default"), &level).await.failure();
    assert!(
        refusal.contains("limited.lendablePercent") && refusal.contains("limitResponse.queuing"),
        "{refusal}"
    );

    let operations =
        vec![codec::put(target("prioritylevelconfigurations", "global-default").key(), &object(level))];
    rest.api.0.store().propose(Transaction { operations, ..Transaction::default() }).await.expect("stored");
    for name in ["global-default", "catch-all", "exempt"] {
        assert_eq!(rest.call(TestRequest::new("GET", "/api").by("jane", "people")).await.code, 200);
        assert_eq!(rest.call(TestRequest::new("DELETE", &format!("{levels}/{name}"))).await.code, 200);
    }
}
