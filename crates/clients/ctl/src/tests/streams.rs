//! Streams to pods address a pod by its uid, because several pods may have had the same name.

use std::time::Duration;

use futures::stream::{self, Empty};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};
use xebec_client::Patch;
use xebec_json::json;
use xebec_rpc::v1::pods_server::Pods;
use xebec_rpc::v1::{self, attach_request, exec_request, port_forward_request};

use super::test_cluster::start_api_server_with;
use super::{CapturedOutput, object, run_xctl, run_xctl_into};
use crate::selection::resource_arg;

/// Reports the requested pod and ends every stream immediately.
#[derive(Clone)]
pub(super) struct FakeAgent(mpsc::UnboundedSender<String>);

type EmptyStream<T> = Empty<Result<T, Status>>;

impl FakeAgent {
    fn record<T>(&self, uid: Option<String>) -> Result<Response<EmptyStream<T>>, Status> {
        let uid = uid.ok_or_else(|| Status::invalid_argument("no start"))?;
        self.0.send(uid).expect("receiver is alive");
        Ok(Response::new(stream::empty()))
    }
}

#[tonic::async_trait]
impl Pods for FakeAgent {
    type LogsStream = EmptyStream<v1::LogsResponse>;
    type ExecStream = EmptyStream<v1::ExecResponse>;
    type AttachStream = EmptyStream<v1::ExecResponse>;
    type PortForwardStream = EmptyStream<v1::PortForwardResponse>;

    async fn logs(&self, request: Request<v1::LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        self.record(Some(request.into_inner().pod_uid))
    }

    async fn exec(
        &self,
        request: Request<Streaming<v1::ExecRequest>>,
    ) -> Result<Response<Self::ExecStream>, Status> {
        let first = request.into_inner().message().await?.and_then(|it| it.message);
        self.record(match first {
            Some(exec_request::Message::Start(start)) => Some(start.pod_uid),
            _ => None,
        })
    }

    async fn attach(
        &self,
        request: Request<Streaming<v1::AttachRequest>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let first = request.into_inner().message().await?.and_then(|it| it.message);
        self.record(match first {
            Some(attach_request::Message::Start(start)) => Some(start.pod_uid),
            _ => None,
        })
    }

    async fn probe(&self, _: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn port_forward(
        &self,
        request: Request<Streaming<v1::PortForwardRequest>>,
    ) -> Result<Response<Self::PortForwardStream>, Status> {
        let first = request.into_inner().message().await?.and_then(|it| it.message);
        self.record(match first {
            Some(port_forward_request::Message::Start(start)) => Some(start.pod_uid),
            _ => None,
        })
    }
}

#[tokio::test]
async fn requests_logs_of_the_selected_pods() {
    let (agent, mut requested_uids) = mpsc::unbounded_channel();
    let client = start_api_server_with(Some(FakeAgent(agent))).await;
    let container = |name: &str| json!({"name": name, "image": "web:1"});
    let spec =
        json!({"containers": [container("a"), container("b")], "initContainers": [container("first")]});
    let labels = json!({"app": "web"});
    let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}});
    client
        .create(resource_arg::resolve_kind("deployments").expect("known kind"), &object(&web))
        .await
        .expect("object is created");
    let mut uids = Vec::new();
    for name in ["web-1", "web-2"] {
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": "default", "labels": labels}, "spec": spec});
        let created = client
            .create(resource_arg::resolve_kind("pods").expect("known kind"), &object(&pod))
            .await
            .expect("object is created");
        uids.push(created.uid().to_owned());
    }
    let mut requested_pods = async |words: &str| {
        let output = run_xctl(client.clone(), words).await;
        let mut pods = Vec::new();
        while let Ok(uid) = requested_uids.try_recv() {
            pods.push(uids.iter().position(|known| *known == uid).map_or(0, |at| at + 1));
        }
        format!("{output}{pods:?}")
    };
    let defaulted = "Defaulted container \"a\" out of: a, b\n";
    assert_eq!(
        requested_pods("logs deploy/web").await,
        format!("Found 2 pods, using pod/web-1\n{defaulted}[1]")
    );
    assert_eq!(requested_pods("logs deploy/web --all-pods -c b").await, "[1, 2]");
    assert_eq!(requested_pods("logs web-2 b").await, "[2]");
    assert_eq!(requested_pods("logs web-2 --all-containers=true").await, "[2, 2, 2]");
    assert_eq!(requested_pods("logs -l app=web --all-containers").await, "[1, 1, 1, 2, 2, 2]");
    let many =
        "error: 6 containers exceed the limit of 5: narrow the selector, or raise --max-log-requests\n";
    assert_eq!(
        requested_pods("logs -l app=web --all-containers --max-log-requests 5").await,
        format!("{many}[failed]\n[]")
    );
}

#[tokio::test]
async fn run_prints_logs_of_a_short_container_before_deletion() {
    let (agent, mut requested_uids) = mpsc::unbounded_channel();
    let client = start_api_server_with(Some(FakeAgent(agent))).await;
    let pods = resource_arg::resolve_kind("pods").expect("known kind");
    let ending = async {
        let pod = loop {
            match client.find(pods, "default", "short").await.expect("server responds") {
                Some(pod) => break pod,
                None => tokio::task::yield_now().await,
            }
        };
        let ended = Patch::Merge(json!({"status": {"phase": "Succeeded"}}));
        client.patch_subresource(pods, "default", "short", "status", &ended).await.expect("patch succeeds");
        pod.uid().to_owned()
    };
    let words = "run short --image web:1 --restart Never --rm --attach -- true";
    let (output, uid) = tokio::join!(run_xctl(client.clone(), words), ending);
    assert_eq!(output, "pod \"short\" deleted from default namespace\n");
    assert_eq!(requested_uids.try_recv().ok(), Some(uid));
}

#[tokio::test]
async fn streams_address_the_pod_by_uid() {
    let (agent, mut requested_uids) = mpsc::unbounded_channel();
    let client = start_api_server_with(Some(FakeAgent(agent))).await;
    let metadata = json!({"name": "web", "namespace": "default"});
    let containers = json!([{"name": "a", "image": "example.com/web:1"}]);
    let pod = object(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers}}),
    );
    let created = client
        .create(resource_arg::resolve_kind("pods").expect("known kind"), &pod)
        .await
        .expect("object is created");
    for words in ["logs web", "logs -f web", "attach web", "exec web -- ls"] {
        run_xctl(client.clone(), words).await;
        assert_eq!(requested_uids.try_recv().ok().as_deref(), Some(created.uid()), "{words}");
    }
    let ended = json!({"exitCode": 2, "reason": "Error"});
    let status = json!([{"name": "a", "image": "example.com/web:1", "imageID": "", "ready": false,
        "restartCount": 0, "state": {"terminated": ended}}]);
    let failed = Patch::Merge(json!({"status": {"phase": "Failed", "containerStatuses": status}}));
    let pods = resource_arg::resolve_kind("pods").expect("known kind");
    client.patch_subresource(pods, "default", "web", "status", &failed).await.expect("patch succeeds");
    let explanation = run_xctl(client.clone(), "why pod/web").await;
    assert!(
        explanation
            .contains("its container a exits with code 2 and prints nothing; run its command manually"),
        "{explanation}"
    );
    assert_eq!(requested_uids.try_recv().ok().as_deref(), Some(created.uid()), "why");
    let sink = CapturedOutput::default();
    let connected = async {
        let port = loop {
            let text = sink.text();
            let address = text.split_whitespace().find_map(|word| word.strip_prefix("127.0.0.1:"));
            if let Some(port) = address.and_then(|port| port.parse::<u16>().ok()) {
                break port;
            }
            tokio::task::yield_now().await;
        };
        let _stream = TcpStream::connect(("127.0.0.1", port)).await.expect("port is open");
        requested_uids.recv().await
    };
    tokio::select! {
        text = run_xctl_into(&sink, client, "port-forward web :80 --address 127.0.0.1") => panic!("it ended: {text}"),
        uid = timeout(Duration::from_secs(10), connected) => {
            assert_eq!(uid.expect("finishes in time").as_deref(), Some(created.uid()));
        }
    }
}
