//! Pod streams: authorization, the selected node, and the responses. The test process serves the
//! node.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tokio::io::AsyncWriteExt;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::json;
use xebec_node_rpc::v1::node_server::{Node, NodeServer};
use xebec_rpc::v1::{self, attach_request, exec_request, exec_response};
use xebec_rpc::v1::{port_forward_request, port_forward_response};
use xebec_transport::error::to_status;

use super::{TestServer, admin, api, object, target, user};
use crate::{NodeDialer, RequestContext, pod_streams};

type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

/// An agent that records its requests and echoes the input.
#[derive(Clone, Default)]
pub(super) struct FakeAgent {
    requests: Arc<Mutex<Vec<String>>>,
    uids: Arc<Mutex<Vec<String>>>,
    /// What all commands have read.
    pub(super) stdin_bytes: Arc<AtomicUsize>,
    /// If set, requests for logs fail with this reason.
    logs_failure: Arc<Mutex<Option<Reason>>>,
}

impl FakeAgent {
    fn note(&self, what: String) {
        self.requests.lock().expect("lock is not poisoned").push(what);
    }

    pub(super) fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.requests.lock().expect("lock is not poisoned"))
    }

    /// Records the uid of the requested pod.
    fn record_uid(&self, uid: String) {
        self.uids.lock().expect("lock is not poisoned").push(uid);
    }

    fn take_uids(&self) -> Vec<String> {
        std::mem::take(&mut *self.uids.lock().expect("lock is not poisoned"))
    }
}

fn echo(
    requests: impl futures::Stream<Item = bytes::Bytes> + Send + 'static,
) -> ResponseStream<v1::ExecResponse> {
    let response = |message| Ok(v1::ExecResponse { message: Some(message) });
    let output = requests.map(move |bytes| response(exec_response::Message::Stdout(bytes)));
    output.chain(stream::iter([response(exec_response::Message::ExitCode(3))])).boxed()
}

#[tonic::async_trait]
impl Node for FakeAgent {
    type LogsStream = ResponseStream<v1::LogsResponse>;
    type ExecStream = ResponseStream<v1::ExecResponse>;
    type AttachStream = ResponseStream<v1::ExecResponse>;
    type PortForwardStream = ResponseStream<v1::PortForwardResponse>;

    async fn logs(&self, request: Request<v1::LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let request = request.into_inner();
        self.note(format!("logs of {}/{} {}", request.namespace, request.pod, request.container));
        self.record_uid(request.pod_uid);
        if let Some(reason) = *self.logs_failure.lock().expect("lock is not poisoned") {
            return Err(to_status(&ApiError::new(reason, "no log")));
        }
        let line = Ok(v1::LogsResponse { data: "a line\n".into() });
        if request.follow {
            return Ok(Response::new(stream::iter([line]).chain(stream::pending()).boxed()));
        }
        let broken = Err(to_status(&ApiError::new(Reason::InternalError, "the disk is gone")));
        Ok(Response::new(stream::iter([line, broken]).boxed()))
    }

    async fn exec(
        &self,
        request: Request<Streaming<v1::ExecRequest>>,
    ) -> Result<Response<Self::ExecStream>, Status> {
        let mut requests = request.into_inner();
        if let Some(exec_request::Message::Start(start)) = requests.message().await?.and_then(|it| it.message)
        {
            self.note(format!(
                "{:?} in {}/{} {}",
                start.command, start.namespace, start.pod, start.container
            ));
            self.record_uid(start.pod_uid);
        }
        let stdin_bytes = self.stdin_bytes.clone();
        let bytes = requests.scan((), move |(), request| {
            let bytes = match request.ok().and_then(|request| request.message) {
                Some(exec_request::Message::Stdin(bytes)) => Some(bytes),
                _ => None,
            };
            stdin_bytes.fetch_add(bytes.as_ref().map_or(0, bytes::Bytes::len), Ordering::SeqCst);
            std::future::ready(bytes)
        });
        Ok(Response::new(echo(bytes)))
    }

    async fn attach(
        &self,
        request: Request<Streaming<v1::AttachRequest>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let mut requests = request.into_inner();
        if let Some(attach_request::Message::Start(start)) =
            requests.message().await?.and_then(|it| it.message)
        {
            self.note(format!("attach to {}/{} {}", start.namespace, start.pod, start.container));
            self.record_uid(start.pod_uid);
        }
        let bytes = requests.filter_map(async |request| match request.ok()?.message? {
            attach_request::Message::Stdin(bytes) => Some(bytes),
            _ => None,
        });
        Ok(Response::new(echo(bytes)))
    }

    async fn probe(&self, _: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeResponse>, Status> {
        Err(Status::unimplemented("no test probes a pod"))
    }

    async fn port_forward(
        &self,
        request: Request<Streaming<v1::PortForwardRequest>>,
    ) -> Result<Response<Self::PortForwardStream>, Status> {
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|it| it.message);
        let Some(port_forward_request::Message::Start(start)) = first else {
            return Err(Status::invalid_argument("no start"));
        };
        self.record_uid(start.pod_uid.clone());
        if start.port == 81 {
            return Err(to_status(&ApiError::new(Reason::InternalError, "connection refused")));
        }
        let connected = port_forward_response::Message::Connected(true);
        let response = stream::iter([Ok(v1::PortForwardResponse { message: Some(connected) })]);
        if start.port >= FIRST_RELAYED_PORT {
            self.note(format!("connect to {:?} at {}", start.pod, start.ip));
            return Ok(Response::new(response.chain(relay(start.port, requests).await?).boxed()));
        }
        if start.port == 82 {
            return Ok(Response::new(response.chain(stream::pending()).boxed()));
        }
        Ok(Response::new(response.boxed()))
    }
}

/// From this port on, the agent connects to a server of the test on loopback.
const FIRST_RELAYED_PORT: u32 = 1024;

async fn relay(
    port: u32,
    mut requests: Streaming<v1::PortForwardRequest>,
) -> Result<ResponseStream<v1::PortForwardResponse>, Status> {
    let (reader, mut writer) =
        tokio::net::TcpStream::connect(format!("127.0.0.1:{port}")).await?.into_split();
    tokio::spawn(async move {
        while let Ok(Some(request)) = requests.message().await
            && let Some(port_forward_request::Message::Data(data)) = request.message
            && writer.write_all(&data).await.is_ok()
        {}
    });
    let responses = tokio_util::io::ReaderStream::new(reader).map(|data| {
        Ok(v1::PortForwardResponse { message: Some(port_forward_response::Message::Data(data?)) })
    });
    Ok(responses.boxed())
}

struct OneNode(Channel);

#[tonic::async_trait]
impl NodeDialer for OneNode {
    async fn dial(&self, node: &str) -> Result<Channel, String> {
        if node == "n1" { Ok(self.0.clone()) } else { Err(format!("node {node} has no session")) }
    }
}

/// A server with the node `n1` and three pods: `web` on that node, `lost` on an unknown one, and `new`
/// without a node.
pub(super) async fn cluster() -> (TestServer, FakeAgent) {
    let api = api().await;
    let agent = FakeAgent::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    let server = Server::builder().add_service(NodeServer::new(agent.clone()));
    tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true))));
    let channel = Endpoint::from_shared(address).expect("an address").connect_lazy();
    api.0.outbound().set_dialer(Arc::new(OneNode(channel)));
    for (name, node) in [("web", "n1"), ("lost", "n2"), ("new", "")] {
        let mut pod = object(json!({"metadata": {"name": name}, "spec": {"containers": [
            {"name": "a", "image": "b"}, {"name": "c", "image": "d"}]}}));
        if !node.is_empty() {
            pod.set(&["spec", "nodeName"], node);
        }
        api.create("pods", pod).await;
    }
    api.patch(&target("pods", "web").subresource("status"), json!({"status": {"phase": "Running"}})).await;
    (api, agent)
}

fn exec(pod: &str, container: &str) -> exec_request::Start {
    let namespace = "default".into();
    let container = container.into();
    exec_request::Start {
        namespace,
        pod: pod.into(),
        container,
        command: vec!["ls".into()],
        ..Default::default()
    }
}

async fn refused(api: &TestServer, ctx: &RequestContext, start: exec_request::Start) -> String {
    let refused = pod_streams::exec(&api.0, ctx, start, stream::empty().boxed()).await;
    refused.err().expect("refused").message
}

#[tokio::test]
async fn streams_reach_the_node_and_return_output() {
    let (api, agent) = cluster().await;
    let input = stream::iter([exec_request::Message::Stdin("text".into())]).boxed();
    let outputs = pod_streams::exec(&api.0, &admin(), exec("web", "a"), input).await.expect("opened");
    let outputs: Vec<_> = outputs.map(|output| output.expect("no error")).collect().await;
    let text = exec_response::Message::Stdout("text".into());
    let code = exec_response::Message::ExitCode(3);
    assert_eq!(outputs, [text.clone(), code.clone()]);

    let namespace = "default".into();
    let pod = "web".into();
    let container = "c".into();
    let start = attach_request::Start { namespace, pod, container, stdin: true, ..Default::default() };
    let input = stream::iter([attach_request::Message::Stdin("text".into())]).boxed();
    let outputs = pod_streams::attach(&api.0, &admin(), start, input).await.expect("opened");
    assert_eq!(outputs.map(|output| output.expect("no error")).collect::<Vec<_>>().await, [text, code]);

    let namespace = "default".into();
    let pod = "web".into();
    let container = "a".into();
    let request = v1::LogsRequest { namespace, pod, container, ..v1::LogsRequest::default() };
    let pieces: Vec<_> = pod_streams::logs(&api.0, &admin(), request).await.expect("opened").collect().await;
    assert_eq!(pieces[0].as_deref(), Ok(&b"a line\n"[..]));
    assert_eq!(pieces[1].as_ref().expect_err("it broke").message, "the disk is gone");
    let requested = ["[\"ls\"] in default/web a", "attach to default/web c", "logs of default/web a"];
    assert_eq!(*agent.requests.lock().expect("lock is not poisoned"), requested);
    let uid = api.0.get(&admin(), &target("pods", "web")).await.expect("a pod").uid().to_owned();
    assert_eq!(agent.take_uids(), [uid.clone(), uid.clone(), uid], "the agent receives the pod's uid");
}

#[tokio::test]
async fn ports_are_connected_to_one_at_a_time() {
    let (api, agent) = cluster().await;
    let pod_ports = async |name: &str, uid: &str| {
        let ctx = admin();
        pod_streams::forward_ports(&api.0, &ctx, "default", name, uid).await
    };
    let ports = pod_ports("web", "").await.expect("a running pod");
    let connect = async |port| match ports.connect(port, stream::empty().boxed()).await {
        Ok(mut responses) => format!("{:?}", responses.next().await),
        Err(error) => error.message,
    };
    assert_eq!(connect(80).await, "Some(Ok(Connected(true)))");
    let uid = api.0.get(&admin(), &target("pods", "web")).await.expect("a pod").uid().to_owned();
    assert_eq!(agent.take_uids(), std::slice::from_ref(&uid));
    assert!(pod_ports("web", &uid).await.is_ok());
    let another = pod_ports("web", "another").await.err().expect("refused");
    assert_eq!(another.reason, Reason::Conflict, "{}", another.message);
    assert_eq!(connect(81).await, "connection refused");
    assert_eq!(connect(65536).await, "port: 65536 must be 1 to 65535");
    let not_running = pod_ports("new", "").await.err().expect("refused");
    let detail = "unable to forward port because pod is not running. Current status=Pending";
    assert_eq!(not_running.message, detail);
}

#[tokio::test]
async fn refused_streams_have_a_reason() {
    let (api, agent) = cluster().await;
    let admin = admin();
    let nobody = user("eve", &[]);
    let forbidden = refused(&api, &nobody, exec("web", "a")).await;
    let expected_message = "pods/exec \"web\" is forbidden: User \"eve\" cannot create resource \"pods/exec\" in API group \"\" in the \
                 namespace \"default\"";
    assert_eq!(forbidden, expected_message);
    assert_eq!(refused(&api, &admin, exec("none", "")).await, "pods \"none\" not found");
    let choose = "a container name must be specified for pod web, choose one of: [a c]";
    assert_eq!(refused(&api, &admin, exec("web", "")).await, choose);
    assert_eq!(refused(&api, &admin, exec("web", "x")).await, "container x is not valid for pod web");
    assert_eq!(refused(&api, &admin, exec("lost", "a")).await, "node n2 has no session");
    let lost = pod_streams::exec(&api.0, &admin, exec("lost", "a"), stream::empty().boxed())
        .await
        .err()
        .expect("refused");
    assert_eq!((&lost.details["kind"], &lost.details["name"]), (&json!("nodes"), &json!("n2")));
    let new = refused(&api, &admin, exec("new", "a")).await;
    assert_eq!(new, "pod \"new\" has no node yet: see `xctl describe pod new` for why");
    let start = exec_request::Start { command: Vec::new(), ..exec("web", "a") };
    let empty = refused(&api, &admin, start).await;
    assert_eq!(empty, "you must specify at least one command for the container");
    api.patch(&target("pods", "web").subresource("status"), json!({"status": {"phase": "Succeeded"}})).await;
    let over = refused(&api, &admin, exec("web", "a")).await;
    assert_eq!(over, "cannot exec into a container in a completed pod; current phase is Succeeded");
    let another = exec_request::Start { pod_uid: "another".into(), ..exec("lost", "a") };
    assert!(refused(&api, &admin, another).await.contains("was replaced by a pod with uid "));
    assert!(agent.requests.lock().expect("lock is not poisoned").is_empty(), "no node was asked");
}

#[tokio::test]
async fn streams_fail_without_a_node_dialer() {
    let api = api().await;
    let mut pod = super::pod("web");
    pod.set(&["spec", "nodeName"], "n1");
    api.create("pods", pod).await;
    let detail = refused(&api, &admin(), exec("web", "")).await;
    assert_eq!(detail, "this server has no connection to the nodes");
}

#[tokio::test]
async fn missing_logs_are_explained_by_the_waiting_reason() {
    let (api, agent) = cluster().await;
    let waiting = json!({"name": "a", "image": "b", "imageID": "", "ready": false, "restartCount": 0,
        "state": {"waiting": {"reason": "ContainerCreating"}}});
    let status = json!({"status": {"containerStatuses": [waiting]}});
    api.patch(&target("pods", "web").subresource("status"), status).await;
    let logs_error = async |reason: Reason, since_time: &str, previous: bool| {
        *agent.logs_failure.lock().expect("lock is not poisoned") = Some(reason);
        let namespace = "default".into();
        let pod = "web".into();
        let container = "a".into();
        let since_time = since_time.to_owned();
        let request =
            v1::LogsRequest { namespace, pod, container, previous, since_time, ..v1::LogsRequest::default() };
        let refused = pod_streams::logs(&api.0, &admin(), request).await.err().expect("refused");
        (refused.reason, refused.message)
    };
    let waits = "container \"a\" in pod \"web\" is waiting to start: ContainerCreating".to_owned();
    assert_eq!(logs_error(Reason::BadRequest, "", false).await, (Reason::BadRequest, waits.clone()));
    assert_eq!(
        logs_error(Reason::BadRequest, "2026-11-24T10:00:00Z", false).await,
        (Reason::BadRequest, waits)
    );
    for (reason, previous) in
        [(Reason::BadRequest, true), (Reason::Timeout, false), (Reason::ServiceUnavailable, false)]
    {
        assert_eq!(logs_error(reason, "", previous).await, (reason, "no log".to_owned()));
    }
    let no_time = "sinceTime: \"yesterday\" is not an RFC 3339 timestamp".to_owned();
    assert_eq!(logs_error(Reason::BadRequest, "yesterday", false).await, (Reason::BadRequest, no_time));
}
