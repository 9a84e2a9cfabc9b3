//! Finds the pod and container of a stream and authorizes the user.

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::field::{Field, List};
use xebec_model::pod::{self, spec, status};
use xebec_model::{Container, ContainerState, container, container_state, container_status};

use super::agent_client;
use crate::authorizer::namespace_wall;
use crate::{AccessRequest, ApiServer, RequestContext, Target};

/// The verb that exec, attach and port-forward require. A WebSocket starts with a GET request, but the
/// permission to read must not allow running commands.
pub(super) const STREAM_VERB: &str = "create";

/// The pod, if the user may open this stream. Opening a stream includes the permission to read the
/// pod.
pub(super) async fn streaming_pod(
    server: &ApiServer,
    ctx: &RequestContext,
    verb: &str,
    namespace: &str,
    name: &str,
    subresource: &str,
) -> Result<Object, ApiError> {
    let target = Target::new("", "", "pods", namespace, name, subresource)?;
    target.check_scope(true)?;
    target.check_name()?;
    let resource = target.resource();
    let attributes = AccessRequest::new(verb, "", &resource, namespace, name);
    ctx.audit.record_target(&attributes, target.row.version());
    server.access_control().check_access(ctx, &attributes).await?;
    tracing::info!(audit_id = ctx.audit_id, user = ctx.user.name, verb, ?target, "opening a pod stream");
    server.get(&RequestContext::internal("streams"), &target.subresource("")).await
}

/// Asks the namespace's wall, webhooks and policies about a stream, whose options are of the kind `kind`.
pub(super) async fn admit_stream(
    server: &ApiServer,
    ctx: &RequestContext,
    pod: &Object,
    subresource: &str,
    kind: &str,
    options: Value,
) -> Result<(), ApiError> {
    let target = Target::from_object(pod)?.subresource(subresource);
    namespace_wall::check_stream(server, ctx, &target, STREAM_VERB, pod)?;
    server.admission_control().admit_connect(ctx, &target, kind, options).await
}

/// Checks whether a stream could be opened, without opening it.
///
/// # Errors
/// As for the stream itself.
pub(crate) async fn check_stream(
    server: &ApiServer,
    ctx: &RequestContext,
    target: &Target,
    requested: &str,
) -> Result<(), ApiError> {
    let namespace = &target.namespace;
    let name = &target.name;
    let pod = streaming_pod(server, ctx, STREAM_VERB, namespace, name, &target.subresource).await?;
    namespace_wall::check_stream(server, ctx, target, STREAM_VERB, &pod)?;
    let container = container(&pod, requested)?;
    check_not_completed(&pod, &target.subresource)?;
    agent_client(server.outbound(), &pod).await?;
    check_running(&pod, &container)
}

/// The requested container, or the only one.
pub(super) fn container(pod: &Object, requested: &str) -> Result<String, ApiError> {
    let names = |field: Field<Object, List<Container>>| -> Vec<&str> {
        field.get(pod).filter_map(|container| container::NAME.find(container)).collect()
    };
    let own = names(spec::CONTAINERS);
    let init = names(spec::INIT_CONTAINERS);
    match own.as_slice() {
        _ if pod::all_containers(pod).any(|it| container::NAME.find(it) == Some(requested)) => {
            Ok(requested.to_owned())
        }
        [only] if requested.is_empty() => Ok((*only).to_owned()),
        _ if requested.is_empty() => {
            let also = if init.is_empty() {
                String::new()
            } else {
                format!(" or one of the init containers: [{}]", init.join(" "))
            };
            let name = pod.name();
            let own = own.join(" ");
            let detail =
                format!("a container name must be specified for pod {name}, choose one of: [{own}]{also}");
            Err(bad_request(detail))
        }
        _ => Err(bad_request(format!("container {requested} is not valid for pod {}", pod.name()))),
    }
}

/// The pod's uid, which tells the agent which pod of that name is meant. Rejects a pod with another uid
/// than `requested`.
pub(super) fn uid(pod: &Object, requested: &str) -> Result<String, ApiError> {
    if requested.is_empty() || requested == pod.uid() {
        return Ok(pod.uid().to_owned());
    }
    let name = pod.name();
    let found = pod.uid();
    let detail = format!("pod {name:?} with uid {requested} was replaced by a pod with uid {found}");
    Err(ApiError::new(Reason::Conflict, detail))
}

/// Rejects a pod whose containers have all terminated.
pub(super) fn check_not_completed(object: &Object, subresource: &str) -> Result<(), ApiError> {
    if !pod::is_terminal(object) {
        return Ok(());
    }
    let action = if subresource == "attach" { "attach to" } else { "exec into" };
    let phase = pod::phase(object);
    Err(bad_request(format!("cannot {action} a container in a completed pod; current phase is {phase}")))
}

/// Rejects a container that is not running according to the pod's status.
fn check_running(pod: &Object, container: &str) -> Result<(), ApiError> {
    match state(pod, container) {
        Some(state) if !container_state::RUNNING.is_set(state) => {
            let detail = waiting(state)
                .map(|detail| format!(", which is waiting to start: {detail}"))
                .unwrap_or_default();
            Err(bad_request(format!("container not found ({container:?}){detail}")))
        }
        _ => Ok(()),
    }
}

/// Rejects a container that has not started, with the reason.
pub(super) fn check_started(pod: &Object, container: &str) -> Result<(), ApiError> {
    let Some(detail) = state(pod, container).and_then(waiting) else { return Ok(()) };
    let name = pod.name();
    Err(bad_request(format!("container {container:?} in pod {name:?} is waiting to start: {detail}")))
}

/// The state of a container in the pod's status.
fn state<'a>(pod: &'a Object, container: &str) -> Option<&'a ContainerState> {
    let fields =
        [status::CONTAINER_STATUSES, status::INIT_CONTAINER_STATUSES, status::EPHEMERAL_CONTAINER_STATUSES];
    let mut statuses = fields.into_iter().flat_map(|field| field.get(pod));
    container_status::STATE
        .find(statuses.find(|status| container_status::NAME.find(status) == Some(container))?)
}

/// Why a container is waiting, as the kubelet words it.
fn waiting(state: &ContainerState) -> Option<&str> {
    match container_state::waiting::REASON.find(state)? {
        "ErrImagePull" => Some("image can't be pulled"),
        "ImagePullBackOff" => Some("trying and failing to pull image"),
        reason => Some(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::json;

    #[test]
    fn container_defaults_to_the_only_one() {
        let pod = |containers: Value, init: Value| {
            let spec = json!({"containers": containers, "initContainers": init});
            Object::from_json(json!({"metadata": {"name": "web"}, "spec": spec}).to_string().as_bytes())
                .expect("an object")
        };
        let one = pod(json!([{"name": "a"}]), json!([{"name": "i"}]));
        let two = pod(json!([{"name": "a"}, {"name": "b"}]), json!([{"name": "i"}]));
        let words = |pod: &Object, requested: &str| match container(pod, requested) {
            Ok(name) => name,
            Err(error) => error.message,
        };
        assert_eq!(words(&one, ""), "a");
        assert_eq!([words(&two, "b"), words(&two, "i")], ["b", "i"]);
        assert_eq!(
            words(&two, ""),
            "a container name must be specified for pod web, choose one of: [a b] or one of the init containers: [i]"
        );
        assert_eq!(words(&one, "x"), "container x is not valid for pod web");
    }

    #[test]
    fn waiting_reason_of_a_container_is_reported() {
        let pod = |state: Value| {
            let status = json!({"containerStatuses": [{"name": "a", "state": state}]});
            Object::from_json(json!({"metadata": {"name": "web"}, "status": status}).to_string().as_bytes())
                .expect("an object")
        };
        let output = |state: Value| {
            let pod = pod(state);
            [check_started(&pod, "a"), check_running(&pod, "a")].map(|it| it.err().map(|error| error.message))
        };
        let waits = |reason: &str| output(json!({"waiting": {"reason": reason}}));
        let words = |detail: &str| {
            [
                Some(format!("container \"a\" in pod \"web\" is waiting to start: {detail}")),
                Some(format!("container not found (\"a\"), which is waiting to start: {detail}")),
            ]
        };
        assert_eq!(waits("ErrImagePull"), words("image can't be pulled"));
        assert_eq!(waits("ImagePullBackOff"), words("trying and failing to pull image"));
        assert_eq!(waits("ContainerCreating"), words("ContainerCreating"));
        assert_eq!(output(json!({"terminated": {}})), [None, Some("container not found (\"a\")".to_owned())]);
        assert_eq!(output(json!({"running": {}})), [None, None]);
        assert_eq!(check_started(&pod(json!({})), "b"), Ok(()));
    }

    #[test]
    fn pods_with_another_uid_are_rejected() {
        let pod = json!({"metadata": {"name": "web", "uid": "u2"}});
        let pod = Object::from_json(pod.to_string().as_bytes()).expect("an object");
        assert_eq!((uid(&pod, ""), uid(&pod, "u2")), (Ok("u2".into()), Ok("u2".into())));
        let refused = uid(&pod, "u1").expect_err("another");
        let words = "pod \"web\" with uid u1 was replaced by a pod with uid u2";
        assert_eq!((refused.reason, refused.message.as_str()), (Reason::Conflict, words));
    }
}
