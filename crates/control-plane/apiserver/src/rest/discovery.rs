//! Discovery: the groups, versions and resources of the API, read from the kind registry.
//!
//! `aggregated.rs` has the aggregated form, which newer clients request.

#![allow(clippy::disallowed_methods, reason = "the schema table lacks APIResource")]

mod aggregated;
mod catalog;
mod verbs;

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use axum::routing::get;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::StatusCode;
use ring::digest::{SHA256, digest};
use xebec_json::{Value, json};
use xebec_kinds::category::categories;
use xebec_kinds::custom::CustomKind;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::api_group;

use self::catalog::{Catalog, CatalogGroup};
use super::{Reply, RestApi, aggregated_api, negotiate, no_such_resource};
use crate::{ApiServer, RequestContext};

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new()
        .route("/api", get(core))
        .route("/api/", get(core))
        .route("/apis", get(groups))
        .route("/apis/", get(groups))
        .route("/apis/{group}", get(group))
        .route("/apis/{group}/", get(group))
        .route("/api/{version}", get(core_resources))
        .route("/api/{version}/", get(core_resources))
        .route("/apis/{group}/{version}", get(resources))
        .route("/apis/{group}/{version}/", get(resources))
}

async fn core(request: Request) -> Response {
    // The client has reached this master there, whatever lies between them.
    let host = || request.headers().get(http::header::HOST)?.to_str().ok();
    let address =
        request.uri().authority().map(|authority| authority.as_str()).or_else(host).unwrap_or_default();
    let plain = || {
        json!({"kind": "APIVersions", "versions": ["v1"],
            "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": address}]})
    };
    let catalog = Catalog::new(&KindRegistry::default(), Vec::new(), false);
    negotiate_form(&request, catalog.group("").map(|group| ("", group)).as_slice(), plain)
}

async fn groups(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    let external = api.server.aggregator().external_versions().await;
    let catalog =
        Catalog::new(&api.server.kinds(&api.server.state()), external, api.server.settings().serves_metrics);
    let groups = catalog.named_groups();
    let plain = || {
        let groups: Vec<Value> = groups.iter().map(|(name, group)| describe(name, group)).collect();
        json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
    };
    negotiate_form(&request, &groups, plain)
}

async fn group(State(api): State<Arc<RestApi>>, Path(name): Path<String>, request: Request) -> Response {
    let external = api.server.aggregator().external_versions().await;
    serve_found(&api.server, Reply::for_request(&request), &|kinds| {
        if name.is_empty() {
            return None;
        }
        let mut group = describe(
            &name,
            Catalog::new(kinds, external.clone(), api.server.settings().serves_metrics).group(&name)?,
        );
        api_group::KIND.in_json().set(&mut group, "APIGroup");
        api_group::API_VERSION.in_json().set(&mut group, "v1");
        Some(group)
    })
    .await
}

async fn core_resources(
    state: State<Arc<RestApi>>,
    Path(version): Path<String>,
    request: Request,
) -> Response {
    resources(state, Path((String::new(), version)), request).await
}

async fn resources(
    State(api): State<Arc<RestApi>>,
    Path((group, version)): Path<(String, String)>,
    request: Request,
) -> Response {
    let reply = Reply::for_request(&request);
    if let Some(remote) = api.server.aggregator().remote_api(request.uri().path())
        && let Some(ctx) = request.extensions().get::<RequestContext>().cloned()
    {
        let answer = aggregated_api::serve(&api.server, &ctx, &remote, request).await;
        return answer.unwrap_or_else(|error| reply.fail(&error));
    }
    serve_found(&api.server, reply, &|kinds| resource_list(&api.server, kinds, &group, &version)).await
}

/// Answers with a document that exists only if the cluster has its group.
async fn serve_found(
    server: &ApiServer,
    reply: Reply,
    document: &(dyn Fn(&KindRegistry) -> Option<Value> + Sync),
) -> Response {
    match server.served_kinds().find_in_kinds(|kinds| document(kinds).ok_or_else(no_such_resource)).await {
        Ok(document) => reply.send(StatusCode::OK, &document),
        Err(error) => reply.fail(&error),
    }
}

/// Returns the aggregated form if the client requests it, otherwise the plain one.
fn negotiate_form(
    request: &Request,
    groups: &[(&str, &CatalogGroup)],
    plain: impl Fn() -> Value,
) -> Response {
    let reply = Reply::for_request(request);
    for range in negotiate::ranges(request.headers()) {
        match (range.kind.as_str(), aggregated::content_type(&range)) {
            ("", _) => return reply.with_media_type(range.media).send(StatusCode::OK, &plain()),
            ("APIGroupDiscoveryList", Some((content_type, api_version))) => {
                return reply.send_as(content_type, &aggregated::document(api_version, groups));
            }
            _ => {}
        }
    }
    reply.fail(&negotiate::not_acceptable())
}

fn describe(name: &str, group: &CatalogGroup) -> Value {
    let entry = |version: &str| json!({"groupVersion": format!("{name}/{version}"), "version": version});
    let versions: Vec<Value> = group.versions().into_iter().map(|(version, _)| entry(version)).collect();
    json!({"name": name, "versions": versions, "preferredVersion": versions.first()})
}

fn resource_list(server: &ApiServer, kinds: &KindRegistry, group: &str, version: &str) -> Option<Value> {
    let mut rows: Vec<&Arc<Resource>> =
        resource_table::served().filter(|row| row.group() == group).collect::<Vec<_>>();
    rows.extend(kinds.custom_group(group).flat_map(CustomKind::served));
    rows.retain(|row| {
        row.version() == version && (server.settings().serves_metrics || !resource_table::is_metrics(row))
    });
    let group_version = rows.first()?.api_version();
    let resources: Vec<Value> = rows.iter().flat_map(|row| api_resources(row, version)).collect();
    Some(
        json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version, "resources": resources}),
    )
}

/// The `APIResource` entries of a resource and its subresources.
fn api_resources(row: &Resource, version: &str) -> Vec<Value> {
    let mut whole = json!({"name": row.plural(), "singularName": row.singular(), "namespaced": row.namespaced,
        "kind": row.kind(), "verbs": verbs::for_resource(row)});
    add_aliases(&mut whole, row);
    if !resource_table::is_review(row) && !resource_table::is_metrics(row) {
        whole["storageVersionHash"] = storage_version_hash(row).into();
    }
    let subresources = verbs::subresources(row).map(|subresource| {
        let mut value = json!({"name": format!("{}/{}", row.plural(), subresource.name), "singularName": "",
            "namespaced": row.namespaced, "kind": subresource.kind, "verbs": subresource.verbs});
        if (subresource.group, subresource.version) != (row.group(), version) {
            value["group"] = subresource.group.into();
            value["version"] = subresource.version.into();
        }
        value
    });
    std::iter::once(whole).chain(subresources).collect()
}

/// Changes with the stored version, which tells a migrator to write the objects again.
fn storage_version_hash(row: &Resource) -> String {
    let stored = resource_table::stored_as(row).map_or(row, Arc::as_ref);
    let version = row.custom.as_ref().map_or(stored.version(), |custom| &custom.definition.storage_version);
    let hash = digest(&SHA256, format!("{}/{version}/{}", stored.group(), stored.kind()).as_bytes());
    BASE64_STANDARD.encode(&hash.as_ref()[..8])
}

/// Adds the short names and the categories of a resource to its entry, in either form of discovery.
fn add_aliases(entry: &mut Value, row: &Resource) {
    if !row.short_names().is_empty() {
        entry["shortNames"] = json!(row.short_names());
    }
    let categories = categories(row);
    if !categories.is_empty() {
        entry["categories"] = json!(categories);
    }
}
