//! Sends kube-apiserver and Xebec the same dry runs: each sample with one field changed, as a create and as an update.
//! Both must refuse it, or make the same object of it. `answers/differences.txt` has the exceptions.

mod changes;

use std::collections::BTreeSet;

use http_body_util::BodyExt as _;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, TypeMeta};
use kube::config::Kubeconfig;
use kube::discovery::{Scope, pinned_kind};
use kube::{Client, Resource as _};
use xebec_json::{Value, json};
use xebec_tests::control_plane::{ControlPlane, xebec_programs};

use self::changes::OpenApiSchemas;
use super::samples::{self, text};

const KNOWN_DIFFERENCES: &str = include_str!("answers/differences.txt");
/// Ends of the names of fields whose values each server draws or counts for itself.
const OWN_VALUES: [&str; 8] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "TransitionTime",
    "timeAdded",
    "clusterIP",
    "clusterIPs",
    "odePort",
];

pub(crate) fn changed_objects_get_the_same_answers() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("the runtime starts").block_on(compare_answers());
}

async fn compare_answers() {
    xebec_transport::tls::install_provider();
    let programs = xebec_programs();
    let planes = [
        ControlPlane::start(&super::kubernetes_programs(), "127.0.82.1"),
        ControlPlane::start(programs.path(), "127.0.82.2"),
    ];
    let [kubernetes, xebec] = planes.each_ref().map(|plane| {
        Client::try_from(Kubeconfig::read_from(plane.kubeconfig()).expect("a kubeconfig")).expect("a client")
    });
    let mut document = send(&kubernetes, "GET", "/openapi/v2", &Value::Null).await.expect("the schemas");
    let schemas = OpenApiSchemas(document["definitions"].take());
    let mut comparison = ServerComparison { kubernetes, xebec, requests: 0, differences: Vec::new() };
    for sample in samples::all() {
        comparison.try_changes(&schemas, &sample).await;
    }
    println!(
        "{} differences in the answers to {} requests",
        comparison.differences.len(),
        comparison.requests
    );
    assert_all_are_known(&comparison.differences);
}

struct ServerComparison {
    kubernetes: Client,
    xebec: Client,
    requests: usize,
    differences: Vec<String>,
}

impl ServerComparison {
    async fn try_changes(&mut self, schemas: &OpenApiSchemas, sample: &Value) {
        let collection = collection_path(&self.kubernetes, sample).await;
        let changes = schemas.changes(sample);
        for change in &changes {
            self.compare("POST", &collection, change, [sample, sample]).await;
        }
        let theirs = send(&self.kubernetes, "POST", &collection, sample).await.expect("the sample is valid");
        let ours = send(&self.xebec, "POST", &collection, sample).await.expect("the sample is valid");
        let path = format!("{collection}/{}", text(&sample["metadata"]["name"]));
        let mut stored = [theirs, ours];
        for change in &changes {
            // A server may have written the status meanwhile.
            while self.compare("PUT", &path, change, stored.each_ref()).await.is_none() {
                for (object, server) in stored.iter_mut().zip([&self.kubernetes, &self.xebec]) {
                    *object = send(server, "GET", &path, &Value::Null).await.expect("the sample exists");
                }
            }
        }
    }

    /// Sends a change of each server's own object. Returns `None` if one of those is outdated.
    async fn compare(
        &mut self,
        method: &str,
        path: &str,
        change: &changes::FieldChange,
        objects: [&Value; 2],
    ) -> Option<()> {
        let path = format!("{path}?dryRun=All");
        let [theirs, ours] = objects.map(|object| change.apply(object));
        let answers = tokio::join!(
            send(&self.kubernetes, method, &path, &theirs),
            send(&self.xebec, method, &path, &ours)
        );
        let mut found = Vec::new();
        match answers {
            (Err(status), _) | (_, Err(status)) if status["reason"] == "Conflict" => return None,
            (_, Err(status)) if status["code"] == 500 => found.push(format!("fails: {}", status["message"])),
            (Err(_), Err(_)) => {}
            (Err(status), Ok(_)) => found.push(format!("takes: {}", status["message"])),
            (Ok(_), Err(status)) => found.push(format!("refuses: {}", status["message"])),
            (Ok(theirs), Ok(ours)) => find_differences("", Some(&theirs), Some(&ours), &mut found),
        }
        self.requests += 1;
        let kind = text(&ours["kind"]);
        self.differences
            .extend(found.iter().map(|difference| format!("{method} {kind}{change} {difference}")));
        Some(())
    }
}

async fn collection_path(client: &Client, object: &Value) -> String {
    let names: TypeMeta = xebec_json::from_value(object).expect("an object");
    let kind = GroupVersionKind::try_from(names).expect("a kind");
    let (resource, served): (ApiResource, _) = pinned_kind(client, &kind).await.expect("the kind is served");
    DynamicObject::url_path(&resource, (served.scope == Scope::Namespaced).then_some(samples::NAMESPACE))
}

/// Returns the object, or the `Status` of a failure.
async fn send(client: &Client, method: &str, path: &str, body: &Value) -> Result<Value, Value> {
    let request =
        http::Request::builder().method(method).uri(path).header("content-type", "application/json");
    let request = request.body(body.to_string().into_bytes().into()).expect("a request");
    // kube-apiserver drops the connection after a panic.
    let response =
        client.send(request).await.map_err(|error| json!({"code": 500, "message": error.to_string()}))?;
    let is_success = response.status().is_success();
    let body = response.into_body().collect().await.expect("a body").to_bytes();
    let answer = serde_json::from_slice(&body).unwrap_or_default();
    if is_success { Ok(answer) } else { Err(answer) }
}

fn find_differences(pointer: &str, theirs: Option<&Value>, ours: Option<&Value>, found: &mut Vec<String>) {
    match (theirs, ours) {
        (Some(_), Some(_)) if OWN_VALUES.iter().any(|name| pointer.ends_with(name)) => {}
        _ if pointer == "/metadata/managedFields" => {}
        (None, _) if pointer == "/metadata/generation" => {}
        (Some(Value::Object(theirs)), Some(Value::Object(ours))) => {
            for name in BTreeSet::from_iter(theirs.keys().chain(ours.keys())) {
                find_differences(&format!("{pointer}/{name}"), theirs.get(name), ours.get(name), found);
            }
        }
        (Some(Value::Array(theirs)), Some(Value::Array(ours))) => {
            for index in 0..theirs.len().max(ours.len()) {
                find_differences(&format!("{pointer}/{index}"), theirs.get(index), ours.get(index), found);
            }
        }
        _ if theirs == ours => {}
        _ => {
            let [theirs, ours] =
                [theirs, ours].map(|value| value.map_or_else(|| "nothing".to_owned(), Value::to_string));
            found.push(format!("stores: {pointer} is {ours} instead of {theirs}"));
        }
    }
}

/// A line of the list stands for the differences that contain all its words.
fn assert_all_are_known(differences: &[String]) {
    let known: Vec<_> =
        KNOWN_DIFFERENCES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let explains = |line: &str, difference: &str| line.split(' ').all(|word| difference.contains(word));
    let new = differences
        .iter()
        .map(String::as_str)
        .filter(|found| !known.iter().any(|line| explains(line, found)));
    let new = Vec::from_iter(new).join("\n");
    assert!(new.is_empty(), "new differences:\n{new}");
    let gone: Vec<_> =
        known.iter().filter(|line| !differences.iter().any(|found| explains(line, found))).collect();
    assert!(gone.is_empty(), "remove these from differences.txt: {gone:#?}");
}
