//! Answers the queries of autoscalers: from an aggregated metrics API, or from the agents' figures while
//! no server is in charge of `metrics.k8s.io`.

use futures::future::BoxFuture;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use xebec_apimachinery::name;
use xebec_json::Value;
use xebec_kinds::metric_query::{MetricAnswer, MetricQuery, MetricSubject};
use xebec_messages::autoscaler::{adapter_name, missing_adapter};

use super::RemoteApi;
use crate::outbound::Outbound;
use crate::resource_usage::usage_lists::pod_metrics_list;
use crate::{ApiServer, RequestContext};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');

/// The current samples of a metric. It takes at most a few seconds.
///
/// # Errors
/// Why the metric's API is missing or did not answer.
pub fn query_metric<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    query: &'a MetricQuery,
) -> BoxFuture<'a, MetricAnswer> {
    Box::pin(async move {
        let (group, versions) = query.api();
        let remotes = versions
            .iter()
            .filter_map(|version| server.aggregator().remote_api(&format!("/apis/{group}/{version}")));
        let list = match (remotes.min_by_key(|remote| remote.outage.is_some()), &query.subject) {
            (Some(remote), _) => Box::pin(ask_remote(server.outbound(), &remote, query)).await?,
            (None, MetricSubject::PodUsage { pods, .. }) => {
                let list = Box::pin(pod_metrics_list(server, ctx, [query.namespace.as_str(), ""], pods));
                list.await.map_err(|error| error.message)?
            }
            (None, _) => return Err(missing_adapter(group)),
        };
        Ok(query.samples(&list))
    })
}

async fn ask_remote(outbound: &Outbound, remote: &RemoteApi, query: &MetricQuery) -> Result<Value, String> {
    let service = adapter_name(&remote.version, &remote.group);
    if let Some(outage) = &remote.outage {
        return Err(format!("{service} is not available: {outage}"));
    }
    let path = format!("/{}/{}", remote.path(), relative_uri(query)?);
    let destination = outbound.resolve(&remote.service);
    let destination = destination.map_err(|error| format!("{service}: {error}"))?;
    let body =
        remote.fetch(outbound, destination, &path).await.map_err(|error| format!("{service}: {error}"))?;
    xebec_json::parse(&body).map_err(|error| format!("{service} sent no JSON: {error}"))
}

/// Users choose the names, and the request has the master's rights. So no name may lead out of the namespace.
fn relative_uri(query: &MetricQuery) -> Result<String, String> {
    let escape = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let mut segments = Vec::new();
    for segment in query.path_segments() {
        name::path_segment(segment).map_err(|rule| format!("the name {segment:?} {rule}"))?;
        segments.push(escape(segment));
    }
    let parameters: Vec<String> =
        query.parameters().map(|(key, value)| format!("{key}={}", escape(value))).collect();
    let separator = if parameters.is_empty() { "" } else { "?" };
    Ok(format!("{}{separator}{}", segments.join("/"), parameters.join("&")))
}
