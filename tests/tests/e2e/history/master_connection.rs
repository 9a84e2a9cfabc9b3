//! A connection to one master that sends each request exactly once, over REST or gRPC. The client library
//! retries, which would hide how often a write was sent.

use std::error::Error;
use std::time::Duration;

use http::{Method, Request, header};
use http_body_util::{BodyExt as _, Full};
use tokio::time::timeout;
use tonic::{ConnectError, Status, body::Body};
use tower::ServiceExt as _;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::{Channel, Client, ClientSettings, Kubeconfig};
use xebec_json::Value;
use xebec_rpc::v1::resources_client::ResourcesClient;
use xebec_rpc::v1::{self, Encoding};
use xebec_tests::masters::Masters;
use xebec_transport::error::{STATUS_TRAILER, from_status};

use super::object_request::{FIELD_MANAGER, ObjectRequest, Verb};

/// After this time, the outcome of a request counts as unknown. It leaves room for an election.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Keeps refused clients from taking the cores of a master that is starting.
const BACK_OFF: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Rest,
    Grpc,
}

/// Why a request returned no object.
#[derive(Debug)]
#[expect(dead_code, reason = "the messages appear only in the Debug output of a failure")]
pub(crate) enum RequestError {
    /// The master rejected the request.
    Refused(ApiError),
    /// The request changed nothing, and will not.
    NotExecuted(String),
    /// The request may have changed something, or may do so later.
    Unknown(String),
}

/// A connection that reconnects automatically.
#[derive(Clone)]
pub(crate) struct MasterConnection(Channel);

impl MasterConnection {
    pub(crate) async fn open(masters: &Masters, name: &str) -> Self {
        Self(client(masters, name).channel().await.expect("the master is reachable"))
    }

    /// A connection that outlasts a stall of its master.
    pub(crate) async fn open_patient(masters: &Masters, name: &str) -> Self {
        Self(client(masters, name).patient(None).channel().await.expect("the master is reachable"))
    }

    pub(crate) async fn send(
        &self,
        protocol: Protocol,
        request: &ObjectRequest,
    ) -> Result<Value, RequestError> {
        let answer = async {
            match protocol {
                Protocol::Rest => self.send_by_rest(request).await,
                Protocol::Grpc => self.send_by_grpc(request).await,
            }
        };
        let answer = timeout(TIMEOUT, answer).await;
        if matches!(answer, Ok(Err(RequestError::NotExecuted(_)))) {
            tokio::time::sleep(BACK_OFF).await;
        }
        answer.unwrap_or_else(|_| Err(RequestError::Unknown("no answer in time".into())))
    }

    /// Both protocols go over one HTTP/2 connection; the master tells them apart by the content type.
    async fn send_by_rest(&self, request: &ObjectRequest) -> Result<Value, RequestError> {
        let response = self
            .0
            .clone()
            .oneshot(rest_request(request))
            .await
            .map_err(|error| classify_transport_error(&*error))?;
        let succeeded = response.status().is_success();
        let body = response
            .into_body()
            .collect()
            .await
            .map_err(|error| classify_transport_error(&error))?
            .to_bytes();
        if succeeded {
            return Ok(serde_json::from_slice(&body).expect("the response is an object"));
        }
        let error = ApiError::from_status_json(&body);
        Err(classify_api_error(
            error.unwrap_or_else(|| panic!("no Status: {}", String::from_utf8_lossy(&body))),
        ))
    }

    async fn send_by_grpc(&self, request: &ObjectRequest) -> Result<Value, RequestError> {
        let answer = call(ResourcesClient::new(self.0.clone()), request).await.map_err(|status| {
            match (status.metadata().get_bin(STATUS_TRAILER), status.source()) {
                (None, Some(source)) => classify_transport_error(source),
                (None, None) => RequestError::Unknown(status.to_string()),
                (Some(_), _) => classify_api_error(from_status(&status)),
            }
        })?;
        Ok(xebec_rpc::object::decode_value(answer.object).expect("the response is an object"))
    }
}

/// Returns a `xebec_client` client for only this master.
pub(crate) fn client(masters: &Masters, name: &str) -> Client {
    let credentials = Kubeconfig::read(&masters.kubeconfig()).expect("the file is readable").credentials;
    let server = masters.client_address(name).parse().expect("the address is valid");
    let settings = ClientSettings {
        // Short, so that the caller soon moves on to another master.
        deadline: Duration::from_secs(2),
        field_manager: FIELD_MANAGER.to_owned(),
        ..ClientSettings::default()
    };
    Client::new(vec![server], &credentials).expect("the credentials are valid").with_settings(settings)
}

fn classify_api_error(error: ApiError) -> RequestError {
    match error.reason {
        Reason::Timeout => RequestError::Unknown(error.message),
        Reason::ServiceUnavailable | Reason::TooManyRequests | Reason::InsufficientStorage => {
            RequestError::NotExecuted(error.message)
        }
        _ => RequestError::Refused(error),
    }
}

/// A request was not executed if connecting failed. After any other transport error, its outcome is
/// unknown.
fn classify_transport_error(error: &(dyn Error + 'static)) -> RequestError {
    let mut causes = std::iter::successors(Some(error), |&error| error.source());
    if causes.any(|error| error.is::<ConnectError>()) {
        return RequestError::NotExecuted(error.to_string());
    }
    RequestError::Unknown(format!("{error:?}"))
}

fn rest_request(request: &ObjectRequest) -> Request<Body> {
    let (method, content_type) = match request.verb {
        Verb::Get => (Method::GET, "application/json"),
        Verb::Create => (Method::POST, "application/json"),
        Verb::Put => (Method::PUT, "application/json"),
        Verb::Patch => (Method::PATCH, "application/merge-patch+json"),
        Verb::Delete => (Method::DELETE, "application/json"),
    };
    let body = if request.body.is_null() { String::new() } else { request.body.to_string() };
    let built =
        Request::builder().method(method).uri(path(request)).header(header::CONTENT_TYPE, content_type);
    built.body(Body::new(Full::from(body))).expect("the request is valid")
}

fn path(request: &ObjectRequest) -> String {
    let v1::Target { group, version, resource, namespace, name, subresource } = &request.target;
    let group = if group.is_empty() { "/api".to_owned() } else { format!("/apis/{group}") };
    let mut path = format!("{group}/{version}/namespaces/{namespace}/{resource}");
    // A create names its object in the body.
    for part in
        [name, subresource].into_iter().filter(|part| !part.is_empty() && request.verb != Verb::Create)
    {
        path.push_str(&format!("/{part}"));
    }
    let query = match (request.verb, request.dry_run) {
        (Verb::Get | Verb::Delete, false) => String::new(),
        (Verb::Get | Verb::Delete, true) => "?dryRun=All".to_owned(),
        (_, false) => format!("?fieldManager={FIELD_MANAGER}"),
        (_, true) => format!("?fieldManager={FIELD_MANAGER}&dryRun=All"),
    };
    path + &query
}

async fn call(
    mut client: ResourcesClient<Channel>,
    request: &ObjectRequest,
) -> Result<v1::ObjectResponse, Status> {
    let target = Some(request.target.clone());
    let encoding = Encoding::Json.into();
    let body = Some(v1::Object { body: Some(v1::object::Body::Json(request.body.to_string().into())) });
    let field_manager = FIELD_MANAGER.to_owned();
    let dry_run = request.dry_run;
    let answer = match request.verb {
        Verb::Get => client.get(v1::GetRequest { target, encoding }).await,
        Verb::Create => {
            let target = Some(v1::Target { name: String::new(), ..request.target.clone() });
            client.create(v1::CreateRequest { target, encoding, object: body, field_manager, dry_run }).await
        }
        Verb::Put => {
            client.update(v1::UpdateRequest { target, encoding, object: body, field_manager, dry_run }).await
        }
        Verb::Patch => {
            let r#type = v1::patch_request::Type::Merge.into();
            let patch = v1::PatchRequest { target, encoding, r#type, patch: body, field_manager, dry_run };
            client.patch(patch).await
        }
        Verb::Delete => {
            client.delete(v1::DeleteRequest { target, encoding, dry_run, ..Default::default() }).await
        }
    };
    answer.map(tonic::Response::into_inner)
}
