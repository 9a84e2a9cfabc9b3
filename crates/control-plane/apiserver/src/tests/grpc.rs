//! The gRPC API, called as tonic calls it.

use std::assert_matches;
use std::sync::atomic::Ordering;

use futures::StreamExt;
use tokio::time::Instant;
use tonic::{Code, Request};
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_network_policy::PodIdentity;
use xebec_rpc::object::{decode, encode};
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;
use xebec_transport::error::from_status;

use super::{api, certificate, config_map, object};
use crate::grpc::ResourcesService;

/// A request of the administrator.
pub(super) fn admin_request<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.extensions_mut().insert(certificate("admin", "system:masters"));
    request
}

fn target(resource: &str, name: &str) -> Option<v1::Target> {
    let namespace = "default".into();
    let version = "v1".into();
    Some(v1::Target {
        resource: resource.into(),
        name: name.into(),
        namespace,
        version,
        ..v1::Target::default()
    })
}

#[tokio::test]
async fn responses_have_the_requested_encoding() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let body = encode(&config_map("a", "1"), v1::Encoding::Struct);
    let create = v1::CreateRequest {
        target: target("configmaps", ""),
        object: Some(body),
        field_manager: "grpcurl".into(),
        ..v1::CreateRequest::default()
    };
    let created = service.create(admin_request(create)).await.expect("created").into_inner();
    let created = decode(created.object).expect("an object");
    assert_eq!(
        created.get(&["metadata", "managedFields"]).map(|fields| &fields[0]["manager"]),
        Some(&json!("grpcurl"))
    );

    let get = v1::GetRequest { target: target("configmaps", "a"), encoding: v1::Encoding::Json.into() };
    let got = service.get(admin_request(get)).await.expect("exists").into_inner().object.expect("an object");
    assert_matches!(got.body, Some(v1::object::Body::Json(_)));
    assert_eq!(decode(Some(got)).expect("an object"), created);

    let patch = v1::PatchRequest {
        target: target("configmaps", "a"),
        r#type: v1::patch_request::Type::Json.into(),
        patch: Some(v1::Object {
            body: Some(v1::object::Body::Json(r#"[{"op": "add", "path": "/data/b", "value": "2"}]"#.into())),
        }),
        ..v1::PatchRequest::default()
    };
    service.patch(admin_request(patch)).await.expect("patched");
    let list = v1::ListRequest { target: target("configmaps", ""), ..v1::ListRequest::default() };
    let list = service.list(admin_request(list)).await.expect("a list").into_inner();
    assert_eq!((list.items.len(), list.kind.as_str(), list.api_version.as_str()), (1, "ConfigMap", "v1"));
    assert_eq!(list.resource_version, api.0.state().revision().to_string());

    let watch = v1::WatchRequest {
        target: target("configmaps", ""),
        resource_version: created.resource_version().into(),
        ..v1::WatchRequest::default()
    };
    let mut events = service.watch(admin_request(watch)).await.expect("a watch").into_inner();
    let delete = v1::DeleteRequest { target: target("configmaps", "a"), ..v1::DeleteRequest::default() };
    service.delete(admin_request(delete)).await.expect("deleted");
    let mut seen = Vec::new();
    for _ in 0..2 {
        seen.push(events.next().await.expect("an event").expect("no error").r#type());
    }
    assert_eq!(seen, [v1::watch_event::Type::Modified, v1::watch_event::Type::Deleted]);
}

#[tokio::test]
async fn responses_carry_warnings() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let pod = json!({"metadata": {"name": "a"}, "spec": {"securityContext": {"windowsOptions": {"hostProcess": true}},
        "containers": [{"name": "c", "image": "i"}]}});
    let create = v1::CreateRequest {
        target: target("pods", ""),
        object: Some(encode(&object(pod), v1::Encoding::Struct)),
        ..v1::CreateRequest::default()
    };
    let created = service.create(admin_request(create)).await.expect("created").into_inner();
    assert_eq!(
        created.warnings,
        [
            "spec.securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged"
        ]
    );
    let get = v1::GetRequest { target: target("pods", "a"), ..v1::GetRequest::default() };
    assert_eq!(service.get(admin_request(get)).await.expect("exists").into_inner().warnings, [""; 0]);
}

#[tokio::test]
async fn errors_carry_their_status() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let get = || v1::GetRequest { target: target("configmaps", "a"), ..v1::GetRequest::default() };
    let status = service.get(admin_request(get())).await.expect_err("not there");
    let error = from_status(&status);
    assert_eq!((status.code(), error.reason), (Code::NotFound, Reason::NotFound));
    assert_eq!(json!(error.details), json!({"kind": "configmaps", "name": "a"}));

    let nobody = service.get(Request::new(get())).await.expect_err("the identity is unknown");
    assert_eq!(
        (nobody.code(), nobody.message()),
        (
            Code::Unauthenticated,
            "Unauthorized: no credentials: present a client certificate of this cluster's CA, or a bearer token"
        )
    );
    let mut jane = Request::new(get());
    jane.extensions_mut().insert(certificate("jane", "people"));
    assert_eq!(service.get(jane).await.expect_err("no permission").code(), Code::PermissionDenied);
    let discover = service.discover(Request::new(v1::DiscoverRequest::default())).await;
    assert_eq!(discover.expect_err("the identity is unknown").code(), Code::Unauthenticated);

    let invalid =
        object(json!({"metadata": {"name": "a"}, "spec": {"containers": [{"name": "c", "imag": "i"}]}}));
    let create = v1::CreateRequest {
        target: target("pods", ""),
        object: Some(encode(&invalid, v1::Encoding::Struct)),
        ..v1::CreateRequest::default()
    };
    let status = service.create(admin_request(create)).await.expect_err("a typing mistake");
    assert_eq!(status.code(), Code::InvalidArgument);
    assert_eq!(
        status.message(),
        "Pod \"a\" is invalid: spec.containers[0].imag: unknown field (did you mean \"image\"?)"
    );
    for (resource, version) in [("nonsense", "v1"), ("pods", "v9")] {
        let target =
            v1::Target { resource: resource.into(), version: version.into(), ..v1::Target::default() };
        let list = v1::ListRequest { target: Some(target), ..v1::ListRequest::default() };
        assert_eq!(service.list(admin_request(list)).await.expect_err("not served").code(), Code::NotFound);
    }
    let empty = service.create(admin_request(v1::CreateRequest::default())).await.expect_err("nothing");
    assert_eq!(empty.code(), Code::NotFound);
}

#[tokio::test]
async fn everything_served_can_be_discovered() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let found = service
        .discover(admin_request(v1::DiscoverRequest::default()))
        .await
        .expect("discovered")
        .into_inner();
    assert_eq!(found.resources.len(), xebec_kinds::resource_table::all().len());
    let pods = found.resources.iter().find(|row| row.resource == "pods").expect("pods");
    assert_eq!((pods.kind.as_str(), pods.short_names.as_slice()), ("Pod", &["po".to_owned()][..]));
}

#[tokio::test(start_paused = true)]
async fn watches_without_a_timeout_end_within_an_hour() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let watch = v1::WatchRequest { target: target("configmaps", ""), ..v1::WatchRequest::default() };
    let started_at = Instant::now();
    let events = service.watch(admin_request(watch)).await.expect("a watch").into_inner();
    assert_eq!(events.count().await, 0);
    let minutes = started_at.elapsed().as_secs() / 60;
    assert!((30..=60).contains(&minutes), "{minutes}");
}

#[tokio::test(start_paused = true)]
async fn each_bookmark_names_the_current_interval_of_pings() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let watch = v1::WatchRequest {
        target: target("configmaps", ""),
        allow_bookmarks: true,
        ..v1::WatchRequest::default()
    };
    let mut events = service.watch(admin_request(watch)).await.expect("a watch").into_inner();
    for seconds in [10, 1] {
        api.0.settings().ping_seconds.store(seconds, Ordering::Relaxed);
        let event = events.next().await.expect("an event").expect("no error");
        assert_eq!((event.r#type(), event.ping_seconds), (v1::watch_event::Type::Bookmark, seconds));
    }
}

#[tokio::test]
async fn fields_limit_the_objects_and_their_changes() {
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let all = target("configmaps", "");
    let fields = vec!["data.wanted".to_owned()];
    let watch =
        v1::WatchRequest { target: all.clone(), fields: fields.clone(), ..v1::WatchRequest::default() };
    // While it is open, lists share what they have cut down.
    let _other = service.watch(admin_request(watch.clone())).await.expect("a watch");
    let list = v1::ListRequest { target: all, fields, ..v1::ListRequest::default() };
    let events = service.watch(admin_request(watch)).await.expect("a watch").into_inner();
    for (wanted, other) in [("1", "1"), ("1", "2"), ("2", "2")] {
        let body = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"},
            "data": {"wanted": wanted, "other": other}});
        let apply = v1::ApplyRequest {
            target: target("configmaps", "a"),
            object: Some(encode(&Object::from_typed(&body), v1::Encoding::Json)),
            field_manager: "test".into(),
            ..v1::ApplyRequest::default()
        };
        service.apply(admin_request(apply)).await.expect("applied");
        service.list(admin_request(list.clone())).await.expect("a list");
    }
    let events = events.take(2).map(|event| decode(event.expect("an event").object).expect("an object"));
    let events: Vec<Object> = events.collect().await;
    let data: Vec<_> = events.iter().map(|event| event.get(&["data"]).cloned()).collect();
    assert_eq!(data, ["1", "2"].map(|wanted| Some(json!({"wanted": wanted}))));

    let mut items = service.list(admin_request(list)).await.expect("a list").into_inner().items;
    assert_eq!(decode(items.pop()).expect("an object"), events[1]);
    let metadata = events[1].get(&["metadata"]).and_then(|it| it.as_object()).expect("metadata");
    assert!(metadata.keys().eq(["name", "namespace", "resourceVersion", "uid"]));
}

#[tokio::test(start_paused = true)]
async fn a_node_reads_of_other_pods_only_what_policies_need() {
    fn node_request<T>(message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.extensions_mut().insert(certificate("system:node:n1", "system:nodes"));
        request
    }
    let api = api().await;
    let service = ResourcesService::new(api.0.clone());
    let target = target("pods", "");
    let fields = PodIdentity::fields();
    let watch = v1::WatchRequest { target: target.clone(), fields: fields.clone(), ..Default::default() };
    let mut events = service.watch(node_request(watch)).await.expect("allowed").into_inner();
    let early = tokio::time::timeout(std::time::Duration::from_secs(60), events.next()).await;
    early.expect_err("the permission lasts");
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": [
        {"name": "a", "image": "a", "env": [{"name": "KEY", "value": "secret"}], "ports": [{"containerPort": 80}]}]}});
    let object = Some(encode(&Object::from_typed(&pod), v1::Encoding::Json));
    service
        .create(admin_request(v1::CreateRequest { target: target.clone(), object, ..Default::default() }))
        .await
        .expect("created");
    let seen = decode(events.next().await.expect("open").expect("an event").object).expect("a pod");
    assert_eq!(
        seen.into_value()["spec"],
        json!({"containers": [{"ports": [{"containerPort": 80, "protocol": "TCP"}]}]})
    );

    let list = v1::ListRequest { target, fields: fields.clone(), ..Default::default() };
    service.list(node_request(list.clone())).await.expect("allowed");
    for more in [
        v1::ListRequest { fields: Vec::new(), ..list.clone() },
        v1::ListRequest { fields: [fields, vec!["spec.containers".into()]].concat(), ..list.clone() },
        v1::ListRequest { field_selector: "spec.serviceAccountName=default".into(), ..list },
    ] {
        assert_eq!(
            service.list(node_request(more)).await.expect_err("refused").code(),
            Code::PermissionDenied
        );
    }
}

#[tokio::test]
async fn unknown_enum_values_are_not_read_as_the_default() {
    let api = api().await;
    api.create("configmaps", config_map("a", "1")).await;
    let service = ResourcesService::new(api.0.clone());
    let delete =
        v1::DeleteRequest { target: target("configmaps", "a"), propagation: 9, ..Default::default() };
    let refused = service.delete(admin_request(delete)).await.expect_err("unknown");
    assert!(refused.message().contains("propagation: Unsupported value: 9"), "{refused}");
    let patch = Some(encode(&config_map("a", "2"), v1::Encoding::Json));
    let patch =
        v1::PatchRequest { target: target("configmaps", "a"), r#type: 9, patch, ..Default::default() };
    let refused = service.patch(admin_request(patch)).await.expect_err("unknown");
    assert!(refused.message().contains("type: Unsupported value: 9"), "{refused}");
}
