//! Reads the objects that an explanation may depend on. Kinds that the user may not read stay
//! unknown, which is not an error.

use std::time::Duration;

use anyhow::Result;
use futures::StreamExt as _;
use futures::future::join_all;
use tokio::net::lookup_host;
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, ListParams, Reason};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::pod::node_name;
use xebec_model::{api_service, service};
use xebec_rpc::v1::{HistoryRequest, LogsRequest};
use xebec_why::{ClusterFacts, HOST_OWNERS, LogKey};

use super::traffic_query::{add_traffic, recent_traffic};
use crate::containers::request_logs;
use crate::resource_arg::{first_versions, resolve_kind};
use crate::{Session, with_kind};

/// The limits for a container's log.
const MAX_LOG_LINES: u32 = 20;
const MAX_LOG_BYTES: usize = 8192;
/// How many times as much is read of a running program, so that lines remain without its stack traces.
const STACK_TRACE_FACTOR: u32 = 16;
/// The changes that may explain something.
const MAX_CHANGE_AGE: &str = "24h";
const MAX_CHANGES: u64 = 500;
const MAX_STRAY_QUERIES: usize = 8;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Kinds that affect pods in the same namespace.
const POD_KINDS: &[&str] = &["pods", "configmaps", "secrets", "persistentvolumeclaims"];
const WORKLOAD_KINDS: &[&str] =
    &["deployments.apps", "replicasets.apps", "daemonsets.apps", "statefulsets.apps"];
const CRON_JOB_KINDS: &[&str] = &["jobs.batch"];
/// A pod may depend on a Service, which depends on other pods.
const SERVICE_KINDS: &[&str] = &["services", "endpointslices.discovery.k8s.io"];
/// What decides whether a claim gets a volume, and where its pods can run.
pub const STORAGE_KINDS: &[&str] =
    &["persistentvolumes", "storageclasses", "csinodes", "csidrivers", "csistoragecapacities"];
const ROLE_KINDS: &[&str] = &["roles", "rolebindings", "clusterroles", "clusterrolebindings"];
const INGRESS_KINDS: &[&str] = &["ingressclasses.networking.k8s.io", "ingresses.networking.k8s.io"];
const CONFIG_USER_KINDS: &[&str] =
    &["pods", "deployments.apps", "daemonsets.apps", "statefulsets.apps", "ingresses.networking.k8s.io"];

/// Reads everything that the explanation of an object may need.
pub(super) async fn add_related(
    session: &Session,
    resource: &Resource,
    object: &Object,
    facts: &mut ClusterFacts,
) -> Result<()> {
    let mut namespace = object.namespace();
    let kinds: Vec<&[&str]> = match resource.built_in_kind().unwrap_or_default() {
        "Pod"
        | "Deployment"
        | "ReplicaSet"
        | "DaemonSet"
        | "StatefulSet"
        | "Job"
        | "Service"
        | "PodDisruptionBudget" => vec![POD_KINDS, WORKLOAD_KINDS, SERVICE_KINDS],
        "CronJob" => vec![POD_KINDS, WORKLOAD_KINDS, SERVICE_KINDS, CRON_JOB_KINDS],
        "Ingress" => vec![POD_KINDS, WORKLOAD_KINDS, SERVICE_KINDS, INGRESS_KINDS],
        "HorizontalPodAutoscaler" => vec![WORKLOAD_KINDS],
        "ConfigMap" | "Secret" => vec![CONFIG_USER_KINDS],
        "PersistentVolumeClaim" => vec![POD_KINDS],
        "Node" => return add_node_objects(session, facts).await,
        "Namespace" if object.is_terminating() => {
            return add_namespace_content(session, object.name(), facts).await;
        }
        "CustomResourceDefinition" if object.is_terminating() => {
            return add_custom_kinds(session, "", |row| row.qualified_name() == object.name(), facts).await;
        }
        "APIService" if api_service::spec::SERVICE.is_set(object) => {
            namespace = api_service::spec::service::NAMESPACE.get(object);
            vec![POD_KINDS, WORKLOAD_KINDS, SERVICE_KINDS]
        }
        _ if xebec_why::counts_requests(resource.kind()) => vec![POD_KINDS, WORKLOAD_KINDS, SERVICE_KINDS],
        _ => Vec::new(),
    };
    let has_traffic = kinds.contains(&SERVICE_KINDS);
    for kind in kinds.into_iter().flatten() {
        // Two kinds are read from all namespaces if possible: a missing Service may exist in another one, and
        // an Ingress of any namespace may claim the same host.
        let is_shared = *kind == "services"
            || resource.built_in_kind() == Some("Ingress") && INGRESS_KINDS.contains(kind);
        let is_known = is_shared && add_kind(session, resolve_kind(kind)?, "", facts).await?;
        if !is_known {
            add_kind(session, resolve_kind(kind)?, namespace, facts).await?;
        }
    }
    if has_traffic {
        add_strays(session, namespace, facts).await?;
        add_traffic(session, namespace, facts).await?;
        // They say to which port of a Service the requests go.
        if resource.built_in_kind() != Some("Ingress")
            && facts.traffic.iter().any(|it| !it.requests.is_empty())
        {
            add_kind(session, resolve_kind("ingresses.networking.k8s.io")?, namespace, facts).await?;
        }
    }
    if resource.built_in_kind() == Some("Ingress")
        && let Ok(record) = session.client.get(resolve_kind("configmaps")?, "kube-system", HOST_OWNERS).await
    {
        facts.host_owners = record.into();
    }
    let event_namespace = if namespace.is_empty() { "default" } else { namespace };
    add_kind(session, resolve_kind("events")?, event_namespace, facts).await?;
    if facts.objects("Pod").chain(facts.objects("PersistentVolumeClaim")).next().is_some() {
        add_kind(session, resolve_kind("nodes")?, "", facts).await?;
    }
    if facts.objects("PersistentVolumeClaim").next().is_some() {
        for kind in STORAGE_KINDS {
            add_kind(session, resolve_kind(kind)?, "", facts).await?;
        }
    }
    let is_unscheduled = |pod: &Object| node_name(pod).is_none();
    // The free capacity of a node depends on the pods of all namespaces.
    if facts.objects("Pod").any(is_unscheduled)
        && !add_kind(session, resolve_kind("pods")?, "", facts).await?
    {
        facts.remove_kind("Node");
    }
    Ok(())
}

/// Looks in the other namespaces for what this one lacks: the pods of a Service, a ConfigMap or a Secret.
async fn add_strays(session: &Session, namespace: &str, facts: &mut ClusterFacts) -> Result<()> {
    let mut queries = Vec::new();
    for (kind, name) in xebec_why::missing_objects(facts, namespace)
        .into_iter()
        .filter(|(kind, _)| *kind != "PersistentVolumeClaim")
    {
        queries.push((
            kind,
            ListParams { field_selector: format!("metadata.name={name}"), ..ListParams::default() },
        ));
    }
    for idle in facts
        .objects("Service")
        .filter(|it| it.namespace() == namespace && xebec_why::selects_nothing(facts, it))
    {
        let labels =
            Vec::from_iter(service::spec::SELECTOR.get(idle).map(|(key, value)| format!("{key}={value}")));
        queries.push(("Pod", ListParams { label_selector: labels.join(","), ..ListParams::default() }));
    }
    for (kind, params) in queries.into_iter().take(MAX_STRAY_QUERIES) {
        let resource = resolve_kind(kind)?;
        // Most users may not look there.
        let Ok(found) = session.client.list(resource, "", &params).await else {
            continue;
        };
        let strays = found.items.into_iter().take(1).map(|object| with_kind(resource, object));
        facts.set_objects(kind, facts.objects(kind).cloned().chain(strays).collect());
    }
    Ok(())
}

/// For an object that does not exist: reads objects of the same kind, and objects that may refer to
/// it.
pub(super) async fn add_similar(
    session: &Session,
    resource: &'static Resource,
    namespace: &str,
    facts: &mut ClusterFacts,
) -> Result<()> {
    add_kind(session, resource, namespace, facts).await?;
    if resource.kind() == "Pod" {
        add_kind(session, resolve_kind("events")?, namespace, facts).await?;
    }
    if matches!(resource.kind(), "ConfigMap" | "Secret") {
        for kind in CONFIG_USER_KINDS {
            add_kind(session, resolve_kind(kind)?, namespace, facts).await?;
        }
    }
    Ok(())
}

/// Reads the Services and Ingresses of the session's namespace, and the workloads that may call them.
pub(super) async fn add_callers(session: &Session, facts: &mut ClusterFacts) -> Result<()> {
    for kind in ["services", "ingresses.networking.k8s.io", "nodes"] {
        add_kind(session, resolve_kind(kind)?, &session.namespace, facts).await?;
    }
    for kind in
        ["pods", "deployments.apps", "daemonsets.apps", "statefulsets.apps", "cronjobs.batch", "jobs.batch"]
    {
        if !add_kind(session, resolve_kind(kind)?, "", facts).await? {
            add_kind(session, resolve_kind(kind)?, &session.namespace, facts).await?;
        }
    }
    Ok(())
}

async fn add_node_objects(session: &Session, facts: &mut ClusterFacts) -> Result<()> {
    for (kind, namespace) in [("pods", ""), ("nodes", ""), ("events", "default")] {
        add_kind(session, resolve_kind(kind)?, namespace, facts).await?;
    }
    // Any namespace will do, because each report says which servers run on the nodes.
    facts.traffic = Some(recent_traffic(session, &session.namespace).await.into());
    Ok(())
}

async fn add_namespace_content(session: &Session, namespace: &str, facts: &mut ClusterFacts) -> Result<()> {
    for resource in resource_table::all().iter().filter(|resource| resource.namespaced) {
        add_kind(session, resource, namespace, facts).await?;
    }
    add_kind(session, resolve_kind("apiservices")?, "", facts).await?;
    add_custom_kinds(session, namespace, |row| row.namespaced, facts).await
}

async fn add_custom_kinds(
    session: &Session,
    namespace: &str,
    is_wanted: impl Fn(&Resource) -> bool,
    facts: &mut ClusterFacts,
) -> Result<()> {
    for row in first_versions(session.custom_rows().await?) {
        // A list also fails once the kind's conversion webhook is gone. The kind stays unknown then.
        if is_wanted(row)
            && let Ok(objects) = session.list(row, namespace).await
        {
            facts.set_custom_objects(row.qualified_name(), objects);
        }
    }
    Ok(())
}

/// Reads all objects of a kind. Returns whether the user may read them.
pub(super) async fn add_kind(
    session: &Session,
    resource: &'static Resource,
    namespace: &str,
    facts: &mut ClusterFacts,
) -> Result<bool> {
    let namespace = if resource.namespaced { namespace } else { "" };
    match session.list(resource, namespace).await {
        Ok(objects) => {
            let known = objects.into_iter().map(|object| with_kind(resource, object));
            facts.set_objects(resource.kind(), known.collect());
            Ok(true)
        }
        // The user lacks permission, or the server does not know the kind.
        Err(error) if matches!(error.reason, Reason::Forbidden | Reason::NotFound) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Reads the recent changes of the namespace, or of an object that has none. An explanation can do without them.
pub async fn add_changes(
    session: &Session,
    resource: Option<&Resource>,
    name: &str,
    facts: &mut ClusterFacts,
) {
    let (resource, name) =
        if resource.is_none_or(|it| it.namespaced) { (None, "") } else { (resource, name) };
    if let Ok(request) = session.history_request(resource, name, Some(MAX_CHANGE_AGE))
        && let Ok(list) = session.list_changes(&HistoryRequest { limit: MAX_CHANGES, ..request }).await
    {
        facts.changes = list.items.into();
        facts.time_zone = Some(session.local_time().time_zone().clone());
    }
}

/// Reads the roles and bindings that apply in a namespace.
pub(super) async fn add_roles(session: &Session, namespace: &str, facts: &mut ClusterFacts) -> Result<()> {
    for kind in ROLE_KINDS {
        add_kind(session, resolve_kind(kind)?, namespace, facts).await?;
    }
    Ok(())
}

/// Looks up the outside names that a container is configured with. A resolver that does not answer proves nothing.
pub(super) async fn resolve_names(key: &LogKey, facts: &mut ClusterFacts) {
    let lookups = xebec_why::outside_names(facts, key).into_iter().map(|name| async {
        let error = timeout(LOOKUP_TIMEOUT, lookup_host((name.clone(), 0))).await.ok()?.err()?;
        (!is_temporary(&error)).then_some(name)
    });
    facts.unresolved_names.extend(join_all(lookups).await.into_iter().flatten());
}

/// Whether a lookup failed because no resolver answered. On Unix, the standard library keeps only the text of the error.
fn is_temporary(error: &std::io::Error) -> bool {
    const WSATRY_AGAIN: i32 = 11002;
    if cfg!(windows) {
        error.raw_os_error() == Some(WSATRY_AGAIN)
    } else {
        error.to_string().to_lowercase().contains("temporary failure")
    }
}

/// Reads the last lines of a container's log.
pub(super) async fn log_tail(session: &Session, key: &LogKey) -> Result<Vec<String>, ApiError> {
    // The errors of a time span are counted, so the lines that only continue one are left out.
    let skips_stack_traces = key.since_seconds.is_some();
    let factor = if skips_stack_traces { STACK_TRACE_FACTOR } else { 1 };
    let request = LogsRequest {
        namespace: key.namespace.clone(),
        pod: key.pod.clone(),
        pod_uid: key.uid.clone(),
        container: key.container.clone(),
        previous: key.previous,
        since_seconds: key.since_seconds,
        tail_lines: Some(MAX_LOG_LINES * factor),
        ..LogsRequest::default()
    };
    let mut chunks = request_logs(session, &request).await?;
    let mut text = Vec::new();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|status| xebec_transport::error::from_status(&status))?;
        text.extend_from_slice(&chunk.data);
        // Keep the end.
        text.drain(..text.len().saturating_sub(MAX_LOG_BYTES * factor as usize));
    }
    let text = String::from_utf8_lossy(&text);
    let lines = if skips_stack_traces { without_stack_traces(&text) } else { text.lines().collect() };
    let lines = Vec::from_iter(lines.into_iter().map(str::trim).filter(|line| !line.is_empty()));
    let last_lines = &lines[lines.len().saturating_sub(MAX_LOG_LINES as usize)..];
    Ok(last_lines.iter().copied().map(strip_control_characters).collect())
}

/// Java, .NET and Node.js begin a frame with `at`. Python indents all lines of a trace below its heading.
fn without_stack_traces(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut is_in_traceback = false;
    for line in text.lines() {
        let is_indented = line.starts_with([' ', '\t']);
        // The text may begin within a trace.
        let starts_traceback = line.starts_with("Traceback (") || line.starts_with("  File \"");
        is_in_traceback = starts_traceback || is_in_traceback && is_indented;
        let is_frame = is_indented && line.trim_start().starts_with("at ");
        if !is_in_traceback && !is_frame {
            lines.push(line);
        }
    }
    lines
}

/// Removes control characters, which could change the terminal's state.
fn strip_control_characters(line: &str) -> String {
    line.chars().filter(|c| !c.is_control()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stack_traces_go_and_indented_messages_stay() {
        let python = "Traceback (most recent call last):\n  File \"app.py\", line 3\n    raise error\nKeyError: 'id'\n";
        let dotnet = "fail: Shop[0]\n      An exception has occurred.\n         at Shop.Cart.Add()\n";
        assert_eq!(
            without_stack_traces(&format!("{python}{dotnet}")),
            ["KeyError: 'id'", "fail: Shop[0]", "      An exception has occurred."]
        );
    }
}
