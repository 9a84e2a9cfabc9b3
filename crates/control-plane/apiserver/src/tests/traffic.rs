//! Who sees which traffic, and what becomes of nodes that do not answer.

use expect_test::expect;
use xebec_apimachinery::error::Reason;
use xebec_json::json;
use xebec_rpc::v1::TrafficRequest;
use xebec_traffic::{
    Caller, ConnectionKey, ConnectionOutcome, ContainerKey, Protocol, ResourceUsage, TrafficHistory,
    TrafficQuery, TrafficReport, Workload,
};

use super::rbac::{binding, person, put, role};
use super::{TestServer, admin, api, user};
use crate::RequestContext;
use crate::traffic::{NodeTraffic, report};

/// `n1` tells all that it knows, whatever it is asked. `n2` never answers, and `n3` talks nonsense.
struct CarelessAgents;

#[tonic::async_trait]
impl NodeTraffic for CarelessAgents {
    async fn traffic(&self, node: &str, _request: TrafficRequest) -> Result<String, String> {
        match node {
            "n1" => {}
            "n2" => std::future::pending().await,
            _ => return Ok("[".to_owned()),
        }
        let mut history = TrafficHistory::default();
        for (from, to) in
            [("default", "default"), ("default", "data"), ("audit", "default"), ("audit", "data")]
        {
            let workload =
                Workload { namespace: from.to_owned(), kind: "Pod".to_owned(), name: format!("{from}-1") };
            let key = ConnectionKey {
                namespace: to.to_owned(),
                service: "db".to_owned(),
                port: 5432,
                protocol: Protocol::Tcp,
                caller: Caller::Workload(workload),
                outcome: ConnectionOutcome::Connected,
            };
            history.add_connections(key, 100, 1);
        }
        history.add_usage(ContainerKey::from_node(node), 100, ResourceUsage::default());
        let all = history.report(&TrafficQuery { namespace: String::new(), seconds: 60 }, 100);
        Ok(serde_json::to_string(&all).expect("serializable"))
    }
}

async fn cluster() -> TestServer {
    let api = api().await;
    for (name, ready) in [("n1", "True"), ("n2", "True"), ("n3", "True"), ("n4", "False")] {
        let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
        put(&api, json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}))
            .await;
    }
    put(&api, role("Role", "pods", json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}])))
        .await;
    put(&api, binding("RoleBinding", "ann", ("Role", "pods"), person("ann"))).await;
    api
}

async fn ask(
    api: &TestServer,
    ctx: &RequestContext,
    namespace: &str,
    seconds: u32,
) -> Result<String, Reason> {
    let request = TrafficRequest { namespace: namespace.to_owned(), seconds, ..TrafficRequest::default() };
    let answer = report(&api.0, ctx, &CarelessAgents, request).await.map_err(|error| error.reason)?;
    let report: TrafficReport = serde_json::from_str(&answer.json).expect("a report");
    let calls =
        report.connections.iter().map(|it| format!("{} calls {}/db\n", it.key.caller, it.key.namespace));
    let nodes = report.usage.iter().map(|it| format!("usage of {}\n", it.key.workload));
    Ok(calls.chain(nodes).chain([report.gaps.join("; ")]).collect())
}

#[tokio::test(start_paused = true)]
async fn a_tenant_sees_only_what_concerns_its_namespace() {
    let api = cluster().await;
    let ann = user("ann", &[]);
    expect![[r#"
        Pod default-1 calls data/db
        Pod default-1 calls default/db
        a pod of namespace audit calls default/db
        node n2 did not answer in time; node n4 is not ready; the answer of node n3 is unreadable"#]]
    .assert_eq(&ask(&api, &ann, "default", 60).await.expect("allowed"));
    assert_eq!(ask(&api, &ann, "audit", 60).await, Err(Reason::Forbidden));
    assert_eq!(ask(&api, &ann, "", 60).await, Err(Reason::Forbidden));
    expect![[r#"
        Pod audit-1 calls data/db
        Pod default-1 calls data/db
        Pod audit-1 calls default/db
        Pod default-1 calls default/db
        usage of Node n1
        node n2 did not answer in time; node n4 is not ready; the answer of node n3 is unreadable"#]]
    .assert_eq(&ask(&api, &admin(), "", 60).await.expect("allowed"));
}

#[tokio::test]
async fn a_time_beyond_a_day_is_refused() {
    let api = cluster().await;
    for seconds in [0, 86_401] {
        assert_eq!(ask(&api, &admin(), "", seconds).await, Err(Reason::BadRequest));
    }
}
