//! A data folder whose key is wrapped by a gRPC plugin on a Unix socket.

use std::convert::Infallible;
use std::future::ready;
use std::sync::{Arc, Mutex};

use expect_test::expect;
use tokio::net::UnixListener;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http;
use tower::service_fn;

use super::*;
use crate::RecordCipher;
use crate::encryption::tests::{MARKER, TestFolder, aesgcm};

const ANNOTATION: &str = "context.kms.example.com";

#[derive(Clone, Copy)]
struct TestPlugin {
    version: &'static str,
    healthz: &'static str,
    key_id: &'static str,
    revoked: &'static str,
}

const HEALTHY: TestPlugin = TestPlugin { version: "v2", healthz: "ok", key_id: "1", revoked: "" };

impl TestPlugin {
    fn status(self, (): ()) -> Result<StatusResponse, Status> {
        Ok(StatusResponse {
            version: self.version.into(),
            healthz: self.healthz.into(),
            key_id: self.key_id.into(),
        })
    }

    fn encrypt(self, request: EncryptRequest) -> Result<KeyEnvelope, Status> {
        let context = request.uid.into_bytes();
        let ciphertext =
            RecordCipher::new(self.key_id.as_bytes()).encrypt(&context, &request.plaintext).into();
        Ok(KeyEnvelope {
            ciphertext,
            key_id: self.key_id.into(),
            annotations: [(ANNOTATION.into(), context)].into(),
        })
    }

    fn decrypt(self, request: DecryptRequest) -> Result<DecryptResponse, Status> {
        if request.key_id == self.revoked {
            return Err(Status::permission_denied("revoked"));
        }
        let cipher = RecordCipher::new(request.key_id.as_bytes());
        let plaintext = cipher.decrypt(&request.annotations[ANNOTATION], &request.ciphertext);
        Ok(DecryptResponse { plaintext: plaintext.expect("decrypts").into() })
    }

    async fn route(self, request: http::Request<Body>) -> Result<http::Response<Body>, Infallible> {
        Ok(match request.uri().path() {
            "/v2.KeyManagementService/Status" => self.answer(request, Self::status).await,
            "/v2.KeyManagementService/Encrypt" => self.answer(request, Self::encrypt).await,
            "/v2.KeyManagementService/Decrypt" => self.answer(request, Self::decrypt).await,
            other => Status::unimplemented(other).into_http(),
        })
    }

    async fn answer<Q: Message + Default + 'static, A: Message + 'static>(
        self,
        request: http::Request<Body>,
        method: fn(Self, Q) -> Result<A, Status>,
    ) -> http::Response<Body> {
        let service = service_fn(move |request: Request<Q>| {
            ready(method(self, request.into_inner()).map(Response::new))
        });
        tonic::server::Grpc::new(ProstCodec::<A, Q>::default()).unary(service, request).await
    }
}

/// Serves until the test ends. Returns a function that changes the plugin.
fn serve(listener: UnixListener) -> impl Fn(TestPlugin) {
    let plugin = Arc::new(Mutex::new(HEALTHY));
    let shared = plugin.clone();
    let service = service_fn(move |request| shared.lock().expect("not poisoned").route(request));
    let incoming = tokio_stream::wrappers::UnixListenerStream::new(listener);
    tokio::spawn(tonic::transport::Server::builder().serve_with_incoming(service, incoming));
    move |changed| *plugin.lock().expect("not poisoned") = changed
}

fn provider(socket: &str, timeout: &str) -> String {
    format!("kms: {{apiVersion: v2, name: vault, endpoint: 'unix://{socket}', timeout: {timeout}}}")
}

#[tokio::test]
async fn folder_follows_the_key_of_a_plugin_on_an_abstract_socket() {
    let mut folder = TestFolder::new();
    let socket = request_uid();
    let local = aesgcm("one", 1);
    let change_plugin = serve(UnixListener::bind(format!("\0{socket}")).expect("bound"));
    let kms = provider(&format!("/@{socket}"), "1m30s");
    folder.run(&[&local]).await;
    let first = folder.run(&[&kms, &local]).await;
    change_plugin(TestPlugin { key_id: "2", ..HEALTHY });
    let second = folder.run(&[&kms]).await;
    assert_ne!(second, first);
    change_plugin(TestPlugin { key_id: "2", revoked: "1", ..HEALTHY });
    assert_eq!(folder.run(&[&kms]).await, second);
    assert!(!folder.contains(MARKER));
}

#[tokio::test]
async fn failing_plugin_is_named_and_changes_nothing() {
    let mut folder = TestFolder::new();
    let socket = format!("{}/kms.sock", folder.root.path().display());
    let kms = provider(&socket, "20s");
    let mut errors = vec![folder.refusal(&[&kms]).await];
    let listener = UnixListener::bind(&socket).expect("bound");
    errors.push(folder.refusal(&[&provider(&socket, "10ms")]).await);
    let change_plugin = serve(listener);
    folder.run(&[&kms]).await;
    for plugin in [
        TestPlugin { version: "v1beta1", ..HEALTHY },
        TestPlugin { healthz: "sealed", ..HEALTHY },
        TestPlugin { key_id: "", ..HEALTHY },
        TestPlugin { key_id: "2", revoked: "1", ..HEALTHY },
        TestPlugin { key_id: "2", revoked: "2", ..HEALTHY },
    ] {
        change_plugin(plugin);
        errors.push(folder.refusal(&[&kms]).await);
    }
    expect![[r#"
        KMS plugin "vault" at unix:///DIR/kms.sock: Status: transport error: No such file or directory (os error 2): check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Status: no answer within 10ms: check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Status: version is "v1beta1", expected "v2": check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Status: healthz is "sealed": check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Encrypt: ciphertext or key_id is empty: check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Decrypt with key "1": PermissionDenied: revoked: check the plugin and restart
        KMS plugin "vault" at unix:///DIR/kms.sock: Decrypt with key "2": PermissionDenied: revoked: check the plugin and restart"#]].assert_eq(&errors.join("\n"));
}
