//! Gathers the facts about an object, from which [`xebec_why`] finds its explanation.

mod facts_query;
mod traffic_query;

use anyhow::{Result, bail};
use futures::future::BoxFuture;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Reason};
use xebec_kinds::resource::Resource;
use xebec_rpc::v1::TrafficRequest;
use xebec_why::seen_policies::{self, SeenPolicies};
use xebec_why::{ClusterFacts, Explanation};

pub use self::facts_query::{STORAGE_KINDS, add_changes};
pub use self::traffic_query::recent_traffic;
use crate::Session;

/// The maximum number of logs to read for one object. A second log may be needed if the cause is in
/// another pod.
const MAX_LOGS: usize = 3;

/// Reads an object and those around it, and explains its state.
pub fn explain_object<'a>(
    session: &'a Session,
    resource: &'static Resource,
    name: &'a str,
) -> BoxFuture<'a, Result<Explanation>> {
    Box::pin(async move {
        let namespace = session.namespace_for(resource);
        let object = match session.client.get(resource, namespace, name).await {
            Ok(object) => object,
            Err(error) if error.reason == Reason::NotFound => {
                return explain_missing(session, resource, name, error).await;
            }
            Err(error) => return Err(error.into()),
        };
        let mut facts = new_facts(session);
        facts_query::add_related(session, resource, &object, &mut facts).await?;
        facts_query::add_changes(session, Some(resource), name, &mut facts).await;
        Ok(explain_with_logs(session, facts, &object).await)
    })
}

/// Explains an object from these facts, and from the logs and greetings that the explanation asks for.
pub fn explain_with_logs<'a>(
    session: &'a Session,
    mut facts: ClusterFacts,
    object: &'a Object,
) -> BoxFuture<'a, Explanation> {
    Box::pin(async move {
        let mut explanation = xebec_why::explain(&facts, object);
        if !explanation.is_healthy() && traffic_query::find_tls_ports(session, object, &mut facts).await {
            explanation = xebec_why::explain(&facts, object);
        }
        for _ in 0..MAX_LOGS {
            let Some(log_key) = explanation.missing_log.clone() else { break };
            // If the node cannot be reached, the explanation is complete without the log.
            let Ok(lines) = facts_query::log_tail(session, &log_key).await else { break };
            if lines.is_empty() {
                facts_query::resolve_names(&log_key, &mut facts).await;
            }
            if xebec_why::needs_roles(&lines) {
                // Without them, the explanation only lacks the binding that is nearly right.
                let _ = facts_query::add_roles(session, &log_key.namespace, &mut facts).await;
            }
            facts.add_log(log_key, lines);
            explanation = xebec_why::explain(&facts, object);
        }
        explanation
    })
}

/// Writes NetworkPolicies that allow the calls into the session's namespace in the last `seconds`.
pub fn write_seen_policies(session: &Session, seconds: u32) -> BoxFuture<'_, Result<SeenPolicies>> {
    Box::pin(async move {
        let namespace = &session.namespace;
        let request = TrafficRequest { namespace: namespace.clone(), seconds, ..TrafficRequest::default() };
        let traffic = session.fetch_traffic(request).await?;
        let mut facts = new_facts(session);
        facts_query::add_callers(session, &mut facts).await?;
        if facts.objects("Service").next().is_none() {
            bail!("namespace {namespace:?} has no Service that you may list, so no call into it was seen");
        }
        Ok(seen_policies::write(&facts, &traffic, namespace, seconds))
    })
}

/// Facts without objects: the current time, and the default namespace. With `-n`, the default
/// namespace is unknown.
fn new_facts(session: &Session) -> ClusterFacts {
    let default_namespace = (!session.namespace_is_forced).then(|| session.namespace.clone());
    ClusterFacts::new((session.now)(), default_namespace)
}

async fn explain_missing(
    session: &Session,
    resource: &'static Resource,
    name: &str,
    error: ApiError,
) -> Result<Explanation> {
    let mut facts = new_facts(session);
    let namespace = session.namespace_for(resource);
    facts_query::add_similar(session, resource, namespace, &mut facts).await?;
    facts_query::add_changes(session, Some(resource), name, &mut facts).await;
    let hints = xebec_why::explain_missing(&facts, resource.kind(), namespace, name);
    if hints.is_empty() {
        return Err(error.into());
    }
    bail!("{error}. {}", hints.join(" "))
}
