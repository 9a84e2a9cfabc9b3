//! Reads what the nodes have counted, and the policies that may explain it.

use std::sync::Arc;

use anyhow::Result;
use futures::future::join_all;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::ResourceName;
use xebec_rpc::v1::pods_client::PodsClient;
use xebec_rpc::v1::{ProbeRequest, TrafficRequest};
use xebec_traffic::TrafficReport;
use xebec_why::net_path::CLUSTER_POLICIES;
use xebec_why::{ClusterFacts, PodPort, TRAFFIC_SECONDS};

use super::facts_query::add_kind;
use crate::Session;
use crate::error_hints::format_error;
use crate::resource_arg::resolve_kind;

/// The traffic that an explanation looks at. An explanation can do without it, so an error becomes a gap in the report.
pub async fn recent_traffic(session: &Session, namespace: &str) -> TrafficReport {
    let request = TrafficRequest {
        namespace: namespace.to_owned(),
        seconds: TRAFFIC_SECONDS,
        sockets: true,
        node: String::new(),
    };
    let fetched = session.fetch_traffic(request).await;
    fetched.unwrap_or_else(|error| TrafficReport {
        gaps: vec![format_error(&error)],
        ..TrafficReport::default()
    })
}

/// Adds the traffic of a namespace, the policies, and the pods at the far end of its failing calls.
pub(super) async fn add_traffic(session: &Session, namespace: &str, facts: &mut ClusterFacts) -> Result<()> {
    let traffic = recent_traffic(session, namespace).await;
    let mut failed =
        traffic.connections.iter().map(|series| &series.key).filter(|key| key.outcome.is_failure());
    if failed.any(|key| key.caller.namespace().is_some_and(|caller| caller != key.namespace)) {
        add_kind(session, resolve_kind("pods")?, "", facts).await?;
    }
    facts.traffic = Some(Arc::new(traffic));

    let policies = resolve_kind("networkpolicies")?;
    if !add_kind(session, policies, "", facts).await? {
        add_kind(session, policies, namespace, facts).await?;
        return Ok(());
    }
    let has_cluster_policies = match session.list(ResourceName::from(CLUSTER_POLICIES), "").await {
        Ok(objects) => {
            facts.set_objects("ClusterNetworkPolicy", objects);
            true
        }
        Err(error) => error.reason == Reason::NotFound,
    };
    let has_policies =
        facts.objects("NetworkPolicy").chain(facts.objects("ClusterNetworkPolicy")).next().is_some();
    let has_namespaces = !has_policies || add_kind(session, resolve_kind("namespaces")?, "", facts).await?;
    facts.has_all_policies = has_cluster_policies && has_namespaces;
    Ok(())
}

/// Greets in TLS the ports whose answers the ingress did not understand. Returns whether one speaks it.
pub(super) async fn find_tls_ports(session: &Session, object: &Object, facts: &mut ClusterFacts) -> bool {
    let greetings = xebec_why::ports_to_greet(facts, object)
        .into_iter()
        .map(|port| async { speaks_tls(session, &port).await.then_some(port) });
    facts.tls_ports.extend(join_all(greetings).await.into_iter().flatten());
    !facts.tls_ports.is_empty()
}

/// It needs the right to `exec`. Without that, or without an answer, nothing is known.
async fn speaks_tls(session: &Session, port: &PodPort) -> bool {
    let request = &ProbeRequest {
        namespace: port.namespace.clone(),
        pod: port.pod.clone(),
        host: port.address.ip().to_string(),
        port: port.address.port().into(),
        tls: true,
        ..ProbeRequest::default()
    };
    let probe = |channel| async move { PodsClient::new(channel).probe(request.clone()).await };
    session.client.call_service(true, probe).await.is_ok_and(|answer| answer.get_ref().speaks_tls)
}
