//! Webhooks and policies. The webhooks are HTTPS servers on loopback.

mod pod_subresources;
mod policies;
mod webhook_failures;
mod webhook_requests;

use std::sync::{Arc, Mutex};

use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::tls_server::TlsServer;
use super::{TestServer, admin, object, target};

const MUTATING: &str = "mutatingwebhookconfigurations";
const VALIDATING: &str = "validatingwebhookconfigurations";

/// A webhook that keeps the requests that it gets.
struct TestWebhook {
    server: TlsServer,
    requests: Arc<Mutex<Vec<Value>>>,
}

impl TestWebhook {
    async fn start(respond: impl Fn(&Value) -> Value + Send + Sync + 'static) -> Self {
        Self::serve(Arc::new(respond)).await
    }

    async fn serve(respond: Arc<dyn Fn(&Value) -> Value + Send + Sync>) -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let seen = requests.clone();
        let handler = move |Json(mut review): Json<Value>| async move {
            let request = review["request"].take();
            review["response"] = respond(&request);
            review["response"]["uid"] = request["uid"].clone();
            seen.lock().expect("not poisoned").push(request);
            Json(review)
        };
        Self { server: TlsServer::start(Router::new().fallback(handler)).await, requests }
    }

    /// Its entry in a configuration.
    fn entry(&self, name: &str, resource: &str) -> Value {
        webhook_entry(name, resource, &self.server.client_config("/"))
    }

    fn take_requests(&self) -> Vec<Value> {
        std::mem::take(&mut *self.requests.lock().expect("not poisoned"))
    }
}

fn webhook_entry(name: &str, resource: &str, client: &Value) -> Value {
    json!({"name": format!("{name}.example.com"), "clientConfig": client, "rules": rules(resource),
        "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30})
}

fn rules(resource: &str) -> Value {
    json!([{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resource]}])
}

fn allow(_request: &Value) -> Value {
    json!({"allowed": true})
}

fn deny(_request: &Value) -> Value {
    json!({"allowed": false, "status": {"code": 403, "message": "no"}})
}

/// A response that sets fields.
fn patch(fields: &[(&str, Value)]) -> Value {
    let patch: Value =
        fields.iter().map(|(path, value)| json!({"op": "add", "path": path, "value": value})).collect();
    json!({"allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch.to_string())})
}

async fn configure(api: &TestServer, plural: &str, webhooks: &[Value]) {
    api.create(plural, object(json!({"metadata": {"name": "hooks"}, "webhooks": webhooks}))).await;
}

async fn refusal(api: &TestServer, plural: &str, object: Object) -> ApiError {
    api.0.create(&admin(), &target(plural, ""), object).await.expect_err("refused")
}
