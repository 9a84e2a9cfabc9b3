//! The server on an in-memory store, with a fixed clock and sequential ids.

mod account_secrets;
mod admission;
mod allocation;
mod call_gate;
mod cluster_policy;
mod default_access;
mod deletion;
mod device_access;
mod empty_values;
mod grpc;
mod lists;
mod matrix;
mod named_certificates;
mod namespace_wall;
mod node_restriction;
mod outbound;
mod outcomes;
mod pod_certificates;
mod pod_security;
mod quotas;
mod rbac;
mod rbac_limits;
mod rest;
mod revocation;
mod runtime_class;
mod samples;
mod scheduling_gates;
mod signing_requests;
mod stored_mistakes;
mod stream_permissions;
mod streams;
pub(crate) mod tls_server;
mod token_audiences;
mod tokens;
mod traffic;
mod verbs;
mod versions;
mod volume_claims;
mod warnings;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};

use crate::fake::FakeApiServer;
use crate::grpc::PeerCertificates;
use crate::{ApiServer, Patch, RequestContext, Target, User, WatchKind, WatchOptions};

/// The server. The fixture's other parts are rarely needed.
struct TestServer(Arc<ApiServer>);

async fn api() -> TestServer {
    let fixture = FakeApiServer::new().await;
    TestServer(fixture.server)
}

fn admin() -> RequestContext {
    user("admin", &["system:masters"])
}

fn user(name: &str, groups: &[&str]) -> RequestContext {
    let groups = groups.iter().map(|&group| group.to_owned()).collect();
    RequestContext::new(User { name: name.into(), groups, ..User::default() }, "test".into())
}

/// The client certificate of a user.
fn certificate(name: &str, group: &str) -> PeerCertificates {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.distinguished_name.push(DnType::OrganizationName, group);
    let key = KeyPair::generate().expect("a key");
    Arc::new(vec![params.self_signed(&key).expect("a certificate").der().clone()])
}

fn object(value: Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn target(plural: &str, name: &str) -> Target {
    let row = resource_table::resolve(plural).expect("a kind");
    Target::object(row, "default", name)
}

fn config_map(name: &str, value: &str) -> Object {
    object(json!({"metadata": {"name": name, "labels": {"app": value}}, "data": {"key": value}}))
}

fn pod(name: &str) -> Object {
    object(json!({"metadata": {"name": name}, "spec": {"containers": [{"name": "a", "image": "b"}]}}))
}

impl TestServer {
    async fn create(&self, plural: &str, object: Object) -> Object {
        self.0.create(&admin(), &target(plural, ""), object).await.expect("created")
    }

    async fn patch(&self, target: &Target, patch: Value) -> Object {
        self.0.patch(&admin(), target, &Patch::Merge(patch)).await.expect("patched")
    }
}

/// The events that a watch returns from a revision until it is idle.
async fn events(api: &TestServer, target: &Target, labels: &str, after: u64) -> Vec<(WatchKind, String)> {
    let options = WatchOptions {
        label_selector: labels.into(),
        resource_version: after.to_string(),
        timeout: Some(Duration::from_secs(1)),
        ..WatchOptions::default()
    };
    let stream = api.0.watch(&admin(), target, &options).await.expect("a watch");
    stream
        .map(|event| {
            let event = event.expect("no error");
            (event.kind, event.object.name().to_owned())
        })
        .collect()
        .await
}
