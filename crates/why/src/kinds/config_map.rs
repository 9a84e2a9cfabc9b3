//! Explains a ConfigMap or Secret: which objects use it, and whether it has the keys that they
//! need. Output contains keys, but never values.

use serde_json::Value;
use xebec_api::object::Object;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::{self, ObjectReference};
use crate::explanation::Explanation;
use crate::wording::{list, named, verb};

/// The kinds whose pod templates are searched, in addition to pods.
const MAKERS: [&str; 4] = ["Deployment", "DaemonSet", "StatefulSet", "ReplicaSet"];

/// Explains the state of a ConfigMap or Secret.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let keys = |field: &str| object.get(&[field]).and_then(Value::as_object).map_or(0, serde_json::Map::len);
    let has = match keys("data") + keys("binaryData") {
        0 => "has no keys".to_owned(),
        1 => "has 1 key".to_owned(),
        many => format!("has {many} keys"),
    };
    let users = users(facts, object);
    if users.is_empty() {
        let summary =
            format!("{} {has}, and nothing in namespace {} uses it.", named(object), object.namespace());
        return Explanation::healthy(object, summary);
    }
    let names: Vec<String> = users.iter().map(|user| user.name.clone()).collect();
    let lacking = users.iter().find_map(|user| Some((&user.name, user.lacks.as_ref()?)));
    if let Some((name, key)) = lacking {
        let summary = format!("{} {has}, but not {key}, which {name} requires.", named(object));
        let fix = format!("Add the key {key}, or correct the reference in {name}.");
        return Explanation::unhealthy(object, summary).reason(used(&names)).fix(fix);
    }
    Explanation::healthy(
        object,
        format!("{} is healthy: it {has}, and no required key is missing.", named(object)),
    )
    .reason(used(&names))
}

fn used(names: &[String]) -> String {
    format!("It is used by {}.", list(names))
}

/// An object that uses the ConfigMap or Secret, and a key that it needs and that is missing.
struct ConfigUser {
    name: String,
    lacks: Option<String>,
}

fn users(facts: &ClusterFacts, object: &Object) -> Vec<ConfigUser> {
    let mut users: Vec<ConfigUser> = Vec::new();
    for kind in MAKERS {
        for maker in facts.in_namespace(kind, object.namespace()) {
            // Skips objects with an owner, such as ReplicaSets of a Deployment, since the owner is
            // listed.
            let owned = maker.controller_uid().is_some();
            let spec = maker.get(&["spec", "template", "spec"]).filter(|_| !owned);
            users.extend(
                spec.and_then(|spec| user(named(maker), object, &pod_references::references_of_spec(spec))),
            );
        }
    }
    for pod in facts.in_namespace("Pod", object.namespace()) {
        if pod.controller_uid().is_none() {
            users.extend(user(named(pod), object, &pod_references::references(pod)));
        }
    }
    if object.kind() == "Secret" {
        let ingresses = facts.in_namespace("Ingress", object.namespace()).into_iter();
        let using = ingresses.filter(|ingress| pod_references::ingress_uses_secret(ingress, object.name()));
        users.extend(using.map(|ingress| ConfigUser { name: named(ingress), lacks: None }));
    }
    users
}

fn user(name: String, object: &Object, uses: &[ObjectReference<'_>]) -> Option<ConfigUser> {
    let mut own = uses.iter().filter(|it| it.kind == object.kind() && it.name == object.name()).peekable();
    own.peek()?;
    let has = |key: &str| ["data", "binaryData"].iter().any(|field| object.get(&[field, key]).is_some());
    let lacks = own.find(|it| !it.optional && it.key.is_some_and(|key| !has(key)));
    Some(ConfigUser { name, lacks: lacks.and_then(|it| it.key).map(str::to_owned) })
}

/// For a ConfigMap or Secret that does not exist: names the objects that refer to it.
pub(crate) fn users_of_missing(
    facts: &ClusterFacts,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Option<String> {
    let mut wanted = Object::default();
    wanted.set(&["kind"], kind);
    wanted.set(&["metadata", "name"], name);
    wanted.set(&["metadata", "namespace"], namespace);
    let names: Vec<String> = users(facts, &wanted).into_iter().map(|user| user.name).collect();
    (!names.is_empty())
        .then(|| format!("{} {} it.", list(&names), verb(names.len(), "refers to", "refer to")))
}
