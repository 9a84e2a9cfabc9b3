//! Creates objects with `generateName` during the faults. Each request must create at most one object,
//! the one in its response. The server picks the name, so an internal retry could create a second.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use xebec_json::{Value, json};
use xebec_rpc::v1::Target;
use xebec_tests::masters::Masters;

use super::history_round::join_stopped_client;
use super::master_connection::{MasterConnection, Protocol, RequestError};
use super::object_request::{ObjectRequest, Verb, config_map};

/// A separate namespace, which the watchers do not see.
const NAMESPACE: &str = "kube-public";
/// The label with the number of the request that created an object.
const REQUEST_LABEL: &str = "request";

/// A client that creates one object after the other.
pub(crate) struct GenerateNameClient {
    stop: Arc<AtomicBool>,
    /// The name in each answer, `None` where the outcome is unknown.
    client: JoinHandle<Vec<Option<String>>>,
}

impl GenerateNameClient {
    pub(crate) fn start(runtime: &Runtime, masters: Vec<MasterConnection>) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        Self { client: runtime.spawn(create_until(stop.clone(), masters)), stop }
    }

    /// Stops the client and compares its responses with the stored objects.
    pub(crate) fn check(self, runtime: &Runtime, masters: &Masters) {
        self.stop.store(true, Ordering::Relaxed);
        let answers = join_stopped_client(runtime.handle(), self.client);
        let list = masters
            .xctl()
            .json(&["get", "configmaps", "-n", NAMESPACE, "-l", REQUEST_LABEL])
            .expect("the result is a list");
        let mut created: HashMap<usize, Vec<&str>> = HashMap::new();
        for object in list["items"].as_array().expect("the result is a list") {
            let text = |value: &'_ Value| value.as_str().expect("the label is a string").to_owned();
            let request =
                text(&object["metadata"]["labels"][REQUEST_LABEL]).parse().expect("the label is a number");
            created
                .entry(request)
                .or_default()
                .push(object["metadata"]["name"].as_str().expect("the object has a name"));
        }
        for (request, answer) in answers.iter().enumerate() {
            let created = created.remove(&request).unwrap_or_default();
            let is_consistent = answer.as_ref().map_or(created.len() <= 1, |name| created == [name]);
            assert!(is_consistent, "create {request} returned {answer:?} and created {created:?}");
        }
    }
}

async fn create_until(stop: Arc<AtomicBool>, masters: Vec<MasterConnection>) -> Vec<Option<String>> {
    let mut answers = Vec::new();
    let mut master = 0;
    while !stop.load(Ordering::Relaxed) {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"generateName": "made-", "labels": {REQUEST_LABEL: answers.len().to_string()}},
        });
        let target = Target { namespace: NAMESPACE.to_owned(), ..config_map("") };
        let answer =
            masters[master].send(Protocol::Rest, &ObjectRequest::new(Verb::Create, target, object)).await;
        match answer {
            Ok(object) => answers.push(object["metadata"]["name"].as_str().map(str::to_owned)),
            Err(RequestError::Refused(error)) => panic!("{error:?}"),
            Err(error) => {
                master = (master + 1) % masters.len();
                if matches!(error, RequestError::Unknown(_)) {
                    answers.push(None);
                }
            }
        }
    }
    answers
}
