//! Pod streams whose user loses the permission for them. Time is paused and advances when all tasks
//! wait.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tokio::time::{Instant, timeout};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_rpc::v1::{self, attach_request, exec_request};

use super::rbac::{binding, person, put, role};
use super::streams::cluster;
use super::{TestServer, admin, object, target, user};
use crate::{DeleteOptions, RequestContext, Target, pod_streams};

/// The same limit as for watches.
const BOUND: Duration = Duration::from_secs(10);
const PERMISSIONS: [(&str, &str); 4] =
    [("create", "exec"), ("create", "attach"), ("create", "portforward"), ("get", "log")];

/// Allows `subject` to open one kind of stream.
async fn allow(api: &TestServer, name: &str, verb: &str, subresource: &str, subject: xebec_json::Value) {
    let rules = json!([{"apiGroups": [""], "resources": [format!("pods/{subresource}")], "verbs": [verb]}]);
    put(api, role("Role", name, rules)).await;
    put(api, binding("RoleBinding", name, ("Role", name), subject)).await;
}

async fn delete(api: &TestServer, plural: &str, name: &str) {
    let row = resource_table::resolve(plural).expect("a kind");
    let target = Target::object(row, "default", name);
    api.0.delete(&admin(), &target, &DeleteOptions::default()).await.expect("deleted");
}

/// Opens a stream without further output, and skips the output so far.
async fn open(
    api: &TestServer,
    who: &RequestContext,
    subresource: &str,
) -> BoxStream<'static, Result<(), ApiError>> {
    let namespace = "default".to_owned();
    let pod = "web".to_owned();
    let container = "a".to_owned();
    match subresource {
        "exec" => {
            let command = vec!["ls".to_owned()];
            let start = exec_request::Start { namespace, pod, container, command, ..Default::default() };
            let outputs =
                pod_streams::exec(&api.0, who, start, stream::pending().boxed()).await.expect("opened");
            outputs.map(|output| output.map(drop)).boxed()
        }
        "attach" => {
            let start = attach_request::Start { namespace, pod, container, ..Default::default() };
            let outputs =
                pod_streams::attach(&api.0, who, start, stream::pending().boxed()).await.expect("opened");
            outputs.map(|output| output.map(drop)).boxed()
        }
        "portforward" => {
            let ports =
                pod_streams::forward_ports(&api.0, who, "default", "web", "").await.expect("a running pod");
            let responses = ports.connect(82, stream::pending().boxed()).await.expect("connected");
            responses.skip(1).map(|response| response.map(drop)).boxed()
        }
        _ => {
            let request = v1::LogsRequest { namespace, pod, container, follow: true, ..Default::default() };
            let logs = pod_streams::logs(&api.0, who, request).await.expect("opened");
            logs.skip(1).map(|piece| piece.map(drop)).boxed()
        }
    }
}

/// The last message of a long-running stream after `lose` has removed the permission.
async fn end_after(
    mut responses: BoxStream<'static, Result<(), ApiError>>,
    lose: impl Future<Output = ()>,
) -> ApiError {
    timeout(10 * BOUND, responses.next()).await.expect_err("the stream stays open while it is permitted");
    lose.await;
    let lost = Instant::now();
    let refusal = responses.next().await.expect("a final message").expect_err("a refusal");
    assert!(lost.elapsed() <= BOUND, "{:?}", lost.elapsed());
    assert!(responses.next().await.is_none(), "nothing follows");
    refusal
}

#[tokio::test(start_paused = true)]
async fn streams_end_with_a_refusal_when_the_permission_is_lost() {
    let (api, _) = cluster().await;
    let jane = user("jane", &[]);
    for (verb, subresource) in PERMISSIONS {
        allow(&api, subresource, verb, subresource, person("jane")).await;
        let responses = open(&api, &jane, subresource).await;
        let refusal = end_after(responses, delete(&api, "rolebindings", subresource)).await;
        let expected_message = format!(
            "pods/{subresource} \"web\" is forbidden: User \"jane\" cannot {verb} resource \"pods/{subresource}\" in API \
             group \"\" in the namespace \"default\""
        );
        assert_eq!((refusal.reason, refusal.message), (Reason::Forbidden, expected_message));
    }
}

#[tokio::test(start_paused = true)]
async fn streams_end_when_the_service_account_is_deleted() {
    let (api, _) = cluster().await;
    let account = object(json!({"metadata": {"name": "robot"}}));
    let uid = api.create("serviceaccounts", account).await.uid().to_owned();
    let subject = json!({"kind": "ServiceAccount", "namespace": "default", "name": "robot"});
    allow(&api, "robot", "create", "exec", subject).await;
    let mut robot = user("system:serviceaccount:default:robot", &[]);
    robot.user.uid = uid;
    let responses = open(&api, &robot, "exec").await;
    let refusal = end_after(responses, delete(&api, "serviceaccounts", "robot")).await;
    assert_eq!(refusal.reason, Reason::Unauthorized);
    assert!(refusal.message.contains("ServiceAccount"), "{}", refusal.message);
}

/// One result of `pod_ports` serves many connections.
#[tokio::test(start_paused = true)]
async fn ports_refuse_new_connections_after_the_permission_is_lost() {
    let (api, _) = cluster().await;
    allow(&api, "ports", "create", "portforward", person("jane")).await;
    let ports = pod_streams::forward_ports(&api.0, &user("jane", &[]), "default", "web", "")
        .await
        .expect("a running pod");
    assert!(ports.connect(82, stream::pending().boxed()).await.is_ok());
    delete(&api, "rolebindings", "ports").await;
    tokio::time::advance(BOUND).await;
    let refused = ports.connect(82, stream::pending().boxed()).await.err().expect("refused");
    assert_eq!(refused.reason, Reason::Forbidden, "{}", refused.message);
    let uid = api.0.get(&admin(), &target("pods", "web")).await.expect("a pod").uid().to_owned();
    assert_eq!(ports.pod(), format!("pod web, uid {uid}"));
}
