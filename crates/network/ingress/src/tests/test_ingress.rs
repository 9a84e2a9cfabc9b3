//! A server with rules for its endpoints, and a client that sees raw bytes.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};

use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::{IngressSources, IngressTable, build_ingress_table};
use xebec_json::{Value, json};
use xebec_service_routes::ServiceCatalog;

use crate::server::{IngressServer, ServerSettings};

/// A running server.
pub(super) struct TestIngress {
    pub(super) server: IngressServer,
    pub(super) http: SocketAddr,
    pub(super) https: SocketAddr,
    pub(super) log: CapturedLog,
}

/// The content of the access log.
#[derive(Clone, Default)]
pub(super) struct CapturedLog(Arc<Mutex<Vec<u8>>>);

impl CapturedLog {
    pub(super) fn text(&self) -> String {
        String::from_utf8(self.0.lock().expect("lock is not poisoned").clone()).expect("text")
    }
}

impl AsyncWrite for CapturedLog {
    fn poll_write(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
        bytes: &[u8],
    ) -> std::task::Poll<std::io::Result<usize>> {
        self.0.lock().expect("lock is not poisoned").extend_from_slice(bytes);
        std::task::Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::task::Poll::Ready(Ok(()))
    }

    fn poll_shutdown(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::task::Poll::Ready(Ok(()))
    }
}

pub(super) fn object(value: &Value) -> Arc<Object> {
    Arc::new(Object::from_json(value.to_string().as_bytes()).expect("a map"))
}

/// A table with endpoints by host. Silent endpoints time out after a second.
pub(super) fn table(hosts: &[(&str, &[SocketAddr])]) -> IngressTable {
    annotated_table(hosts, &json!({"ingress.xebec.io/read-timeout-seconds": "1"}))
}

/// A table with endpoints by host, from an Ingress with these annotations.
pub(super) fn annotated_table(hosts: &[(&str, &[SocketAddr])], annotations: &Value) -> IngressTable {
    let [services, slices] = service_objects(hosts.iter().map(|(_, endpoints)| *endpoints), "TCP");
    let rules = Vec::from_iter(hosts.iter().zip(&services).map(|((host, _), service)| {
        let backend = json!({"service": {"name": service.name(), "port": {"number": 80}}});
        json!({"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}})
    }));
    let ingress =
        object(&json!({"metadata": {"namespace": "default", "name": "i", "annotations": annotations},
        "spec": {"ingressClassName": "xebec", "rules": rules}}));
    build_ingress_table(&IngressSources {
        ingresses: &[ingress],
        classes: &[],
        services: &catalog(services, slices),
        secrets: &[],
        owners: &Default::default(),
    })
}

pub(super) fn catalog(services: Vec<Arc<Object>>, slices: Vec<Arc<Object>>) -> ServiceCatalog {
    let mut catalog = ServiceCatalog::default();
    catalog.update(services, slices);
    catalog
}

/// The Services `s0`, `s1` and so on with the port 80, and their slices.
pub(super) fn service_objects<'a>(
    all: impl Iterator<Item = &'a [SocketAddr]>,
    protocol: &str,
) -> [Vec<Arc<Object>>; 2] {
    let mut services = Vec::new();
    let mut slices = Vec::new();
    for (index, endpoints) in all.enumerate() {
        let name = format!("s{index}");
        let metadata =
            json!({"namespace": "default", "name": name, "labels": {"kubernetes.io/service-name": name}});
        services.push(object(
            &json!({"metadata": metadata, "spec": {"ports": [{"port": 80, "protocol": protocol}]}}),
        ));
        for endpoint in endpoints {
            let ports = json!([{"port": endpoint.port(), "protocol": protocol}]);
            slices.push(object(&json!({"metadata": metadata, "addressType": "IPv4", "ports": ports,
                "endpoints": [{"addresses": [endpoint.ip()]}]})));
        }
    }
    [services, slices]
}

pub(super) fn nginx_annotations(text: &str) -> Value {
    let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (format!("nginx.ingress.kubernetes.io/{name}"), value)).collect()
}

fn settings_at(address: [u8; 4]) -> ServerSettings {
    let any_port = SocketAddr::from((address, 0));
    ServerSettings {
        http: any_port,
        https: any_port,
        max_connections: 100,
        max_endpoint_connections: 100,
        max_unanswered_requests: 100,
    }
}

impl TestIngress {
    pub(super) fn start(table: IngressTable) -> Self {
        Self::start_with(table, 100)
    }

    /// Serves `a.com`. `annotations` are such as `a=1 b=2`, without the prefix.
    pub(super) fn with_nginx_annotations(endpoints: &[SocketAddr], annotations: &str) -> Self {
        Self::start(annotated_table(&[("a.com", endpoints)], &nginx_annotations(annotations)))
    }

    /// Starts a server with a limit on connections to endpoints.
    pub(super) fn start_with(table: IngressTable, max_endpoint_connections: usize) -> Self {
        Self::with_settings(
            table,
            &ServerSettings { max_endpoint_connections, ..settings_at([127, 0, 0, 1]) },
        )
    }

    /// Starts a server with the same limit on the connections of both sides, as a pod has.
    pub(super) fn with_limits(
        table: IngressTable,
        max_connections: usize,
        max_unanswered_requests: usize,
    ) -> Self {
        let settings = ServerSettings {
            max_connections,
            max_endpoint_connections: max_connections,
            max_unanswered_requests,
            ..settings_at([127, 0, 0, 1])
        };
        Self::with_settings(table, &settings)
    }

    /// For Gateways, whose ports the table prescribes.
    pub(super) fn start_at_own_address() -> Self {
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let [.., high, low] = std::process::id().to_be_bytes();
        let address = [127, NEXT.fetch_add(1, Ordering::Relaxed), high, low];
        Self::with_settings(IngressTable::default(), &settings_at(address))
    }

    fn with_settings(table: IngressTable, settings: &ServerSettings) -> Self {
        let log = CapturedLog::default();
        let mut server = IngressServer::new(log.clone(), settings).expect("the server starts");
        server.set_table(table, |_| None);
        let [http, https] = server.listen(settings).expect("free ports");
        Self { server, http, https, log }
    }

    pub(super) async fn connect(&self) -> RawClient<TcpStream> {
        RawClient(TcpStream::connect(self.http).await.expect("the server is listening"))
    }

    /// Sends a GET on a new connection.
    pub(super) async fn get(&self, host: &str, path: &str) -> RawResponse {
        self.connect().await.get(host, path).await
    }

    /// Sends raw bytes, and returns everything until the server closes the connection.
    pub(super) async fn raw(&self, bytes: &str) -> String {
        let mut client = self.connect().await;
        client.send(bytes).await;
        client.rest().await
    }
}

/// A client that sends raw bytes.
pub(super) struct RawClient<S>(pub(super) S);

/// One response.
#[derive(Debug)]
pub(super) struct RawResponse {
    pub(super) status: u16,
    pub(super) head: String,
    pub(super) body: String,
}

impl RawResponse {
    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> RawClient<S> {
    pub(super) async fn send(&mut self, bytes: &str) {
        self.0.write_all(bytes.as_bytes()).await.expect("the bytes are sent");
    }

    pub(super) async fn get(&mut self, host: &str, path: &str) -> RawResponse {
        self.send(&format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n")).await;
        self.response().await
    }

    /// Reads one response with a Content-Length.
    pub(super) async fn response(&mut self) -> RawResponse {
        let mut bytes = Vec::new();
        while !bytes.ends_with(b"\r\n\r\n") {
            let byte = self.0.read_u8().await;
            bytes.push(
                byte.unwrap_or_else(|error| panic!("{error} after {:?}", String::from_utf8_lossy(&bytes))),
            );
        }
        let head = String::from_utf8(bytes).expect("text").to_lowercase();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().expect("a number"))];
        self.0.read_exact(&mut body).await.expect("the whole body");
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        RawResponse { status, head, body: String::from_utf8(body).expect("text") }
    }

    /// Reads until the server closes the connection.
    pub(super) async fn rest(&mut self) -> String {
        let mut bytes = Vec::new();
        // A reset after the response is an end too.
        let _ = self.0.read_to_end(&mut bytes).await;
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// A certificate and its key in PEM, and the certificate in the form that a client trusts.
pub(super) fn certificate(host: &str) -> (String, String, CertificateDer<'static>) {
    let generated =
        rcgen::generate_simple_self_signed(vec![host.to_owned()]).expect("a certificate is generated");
    (generated.cert.pem(), generated.signing_key.serialize_pem(), generated.cert.der().clone())
}
