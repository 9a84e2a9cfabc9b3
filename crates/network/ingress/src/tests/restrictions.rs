//! An Ingress that asks for a restriction which is not enforced.

use xebec_json::json;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, annotated_table, table};

#[tokio::test]
async fn a_new_restriction_also_closes_the_door_to_open_connections() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let endpoints = [endpoint.address];
    let hosts = [("a.com", &endpoints[..])];
    let mut ingress = TestIngress::start(table(&hosts));
    let mut client = ingress.connect().await;
    assert_eq!(client.get("a.com", "/").await.status, 200);
    let annotations = json!({"nginx.ingress.kubernetes.io/configuration-snippet": "deny all;"});
    ingress.server.set_table(annotated_table(&hosts, &annotations), |_| None);
    let response = client.get("a.com", "/").await;
    assert_eq!(response.status, 403);
    assert_eq!(
        response.body,
        "403 Forbidden: the Ingress asks for an access restriction that is not enforced\n"
    );
}
