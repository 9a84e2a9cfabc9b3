//! The events that requests leave in the audit log.

use std::sync::Arc;

use expect_test::expect;
use prost::Message as _;
use tonic::service::Routes;
use xebec_json::{Value, json};
use xebec_rpc::v1;

use super::{RestFixture, TestRequest};
use crate::ApiServerSettings;
use crate::audit::{AuditConfig, AuditLog};
use crate::grpc::{ResourcesService, guard};

const POLICY: &str = "
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- {level: None, nonResourceURLs: [/version]}
- {level: Metadata, resources: [{resources: [secrets]}]}
- level: RequestResponse
";
const FIELDS: &str = "/stage /user/username /impersonatedUser/username /verb /objectRef/resource /objectRef/name \
    /responseStatus/code /annotations/authorization.k8s.io~1decision /requestObject/data /responseObject/kind \
    /responseObject/metadata/managedFields";

fn grpc_get(name: &str) -> TestRequest {
    let target = v1::Target {
        resource: "configmaps".into(),
        namespace: "default".into(),
        name: name.into(),
        ..Default::default()
    };
    let message = v1::GetRequest { target: Some(target), ..Default::default() };
    let frame = [vec![0; 4], message.encode_length_delimited_to_vec()].concat();
    TestRequest::new("POST", "/xebec.v1.Resources/Get").body("application/grpc", frame)
}

fn summary(line: &str) -> String {
    let event: Value = serde_json::from_str(line).expect("a line is JSON");
    let values: Vec<_> =
        FIELDS.split(' ').filter_map(|field| event.pointer(field)).map(Value::to_string).collect();
    values.join(" ").replace('"', "") + "\n"
}

#[tokio::test]
async fn both_apis_log_by_the_policy() {
    let dir = tempfile::tempdir().expect("a folder");
    let [policy_file, log_file] = ["policy", "log"].map(|name| dir.path().join(name));
    std::fs::write(&policy_file, POLICY).expect("written");
    let config = AuditConfig { policy_file, log_file, max_size_mib: None, max_backups: None };
    let audit_log = Some(Arc::new(AuditLog::open(&config).expect("opens")));
    let mut rest = RestFixture::with_settings(ApiServerSettings { audit_log, ..Default::default() }).await;
    for plural in ["configmaps", "secrets"] {
        let object = json!({"metadata": {"name": "a"}, "data": {"k": "dg=="}});
        rest.send("POST", &format!("/api/v1/namespaces/default/{plural}"), &object).await;
    }
    rest.get("/version").await;
    rest.call(TestRequest::new("GET", "/api/v1/pods").anonymous()).await;
    rest.call(TestRequest::new("GET", "/api/v1/pods").header("impersonate-user", "jane")).await;
    rest.lines(TestRequest::new("GET", "/api/v1/configmaps?watch=1"), 1).await;
    let service = v1::resources_server::ResourcesServer::new(ResourcesService::new(rest.api.0.clone()));
    rest.router = guard(Routes::new(service).into_axum_router(), rest.api.0.clone());
    for request in [grpc_get("a"), grpc_get("b"), grpc_get("a").anonymous()] {
        rest.call(request).await;
    }
    drop(rest);
    let log = std::fs::read_to_string(config.log_file).expect("the log exists");
    expect![[r#"
        ResponseComplete admin create configmaps a 201 allow {k:dg==} ConfigMap
        ResponseComplete admin create secrets a 201 allow
        ResponseComplete list pods 401
        ResponseComplete admin jane list pods 403 forbid
        ResponseStarted admin watch configmaps 200 allow
        ResponseComplete admin watch configmaps 200 allow
        ResponseComplete admin get configmaps a 200 allow ConfigMap
        ResponseComplete admin get configmaps b 404 allow
        ResponseComplete post 401
    "#]]
    .assert_eq(&log.lines().map(summary).collect::<String>());
}
