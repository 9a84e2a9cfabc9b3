//! A node may ask for a pod that does not exist. That shows it neither a past nor a future pod of that name.

use xebec_json::json;
use xebec_state::{Key, Operation, Transaction};

use super::{RestFixture, TestRequest};
use crate::fake::FakeApiServer;
use crate::rest::router;
use crate::tests::{TestServer, pod};

const POD: &str = "/api/v1/namespaces/default/pods/web";

async fn ask_as_node(rest: &RestFixture, method: &str, path: &str) -> u16 {
    rest.call(TestRequest::new(method, path).by("system:node:n1", "system:nodes")).await.code
}

#[tokio::test]
async fn a_node_has_no_history() {
    let rest = RestFixture::new().await;
    let created = rest.api.create("pods", pod("web")).await;
    rest.call(TestRequest::new("DELETE", POD)).await;
    assert_eq!(ask_as_node(&rest, "GET", POD).await, 404);
    let at = created.resource_version();
    for question in ["changes", "objects", "undo"] {
        for subject in ["pods&name=web", "pods&name=web&earlierNamespaces", "services"] {
            let path =
                format!("/apis/history.xebec.io/v1/namespaces/default/{question}?at={at}&resource={subject}");
            assert_eq!(rest.get(&path).await.code, 200, "{path}");
            assert_eq!(ask_as_node(&rest, "GET", &path).await, 403, "{path}");
        }
    }
}

#[tokio::test]
async fn a_lagging_master_gives_a_node_no_foreign_pod() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    let rest = RestFixture { router: router(server.clone()), api: TestServer(server) };
    for method in ["GET", "DELETE"] {
        assert_eq!(ask_as_node(&rest, method, POD).await, 404);
        let pod = json!({"metadata": {"name": "web", "namespace": "default"}, "spec": {"nodeName": "n2"}});
        let operations = vec![Operation::Put(Key::new("pods", "default", "web"), pod.to_string().into())];
        store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
        assert_eq!(ask_as_node(&rest, method, POD).await, 403, "{method}");
        assert_eq!(rest.send("DELETE", POD, &json!({"gracePeriodSeconds": 0})).await.code, 200);
    }
}
