//! Explains a ConfigMap or Secret: which objects use it, and whether it has the keys that they
//! need. Output contains keys, but never values.

use xebec_apimachinery::object::Object;
use xebec_model::{config_map, object, workload};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::{self, ObjectReference, data_keys};
use crate::explanation::Explanation;
use crate::wording::{kind_and_name, list, singular_or_plural};

/// The kinds whose pod templates are searched, in addition to pods.
const WORKLOAD_KINDS: [&str; 4] = ["Deployment", "DaemonSet", "StatefulSet", "ReplicaSet"];

/// Explains the state of a ConfigMap or Secret.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    let key_count = match data_keys(object).count() {
        0 => "has no keys".to_owned(),
        1 => "has 1 key".to_owned(),
        many => format!("has {many} keys"),
    };
    let users = find_users(facts, object);
    if users.is_empty() {
        let summary = format!("{key_count}, and nothing in namespace {} uses it.", object.namespace());
        return Explanation::healthy(object, summary);
    }
    let names: Vec<String> = users.iter().map(|user| user.name.clone()).collect();
    let first_missing = users.iter().find_map(|user| Some((&user.name, user.missing_key.as_ref()?)));
    if let Some((name, key)) = first_missing {
        let summary = format!("{key_count}, but not {key}, which {name} requires.");
        let fix = format!("Add the key {key}, or correct the reference in {name}.");
        return Explanation::unhealthy(object, summary).reason(describe_users(&names)).fix(fix);
    }
    Explanation::healthy(object, format!("is healthy: it {key_count}, and no required key is missing."))
        .reason(describe_users(&names))
}

fn describe_users(names: &[String]) -> String {
    format!("It is used by {}.", list(names))
}

/// An object that uses the ConfigMap or Secret, and a key that it needs and that is missing.
struct ConfigUser {
    name: String,
    missing_key: Option<String>,
}

fn find_users(facts: &ClusterFacts, object: &Object) -> Vec<ConfigUser> {
    let mut users: Vec<ConfigUser> = Vec::new();
    for kind in WORKLOAD_KINDS {
        for workload in facts.in_namespace(kind, object.namespace()) {
            // Skips objects with an owner, such as ReplicaSets of a Deployment, since the owner is
            // listed.
            if workload.controller_uid().is_some() {
                continue;
            }
            let spec = workload::spec::template::SPEC.find(workload);
            users.extend(spec.and_then(|spec| {
                user_from_references(kind_and_name(workload), object, &pod_references::spec_references(spec))
            }));
        }
    }
    for pod in facts.in_namespace("Pod", object.namespace()) {
        if pod.controller_uid().is_none() {
            users.extend(user_from_references(kind_and_name(pod), object, &pod_references::references(pod)));
        }
    }
    if object.kind() == "Secret" {
        let ingresses = facts.in_namespace("Ingress", object.namespace()).into_iter();
        let using = ingresses
            .filter(|ingress| pod_references::certificate_secrets(ingress).any(|name| name == object.name()));
        users.extend(using.map(|ingress| ConfigUser { name: kind_and_name(ingress), missing_key: None }));
    }
    users
}

fn user_from_references(
    name: String,
    object: &Object,
    references: &[ObjectReference<'_>],
) -> Option<ConfigUser> {
    let mut matching =
        references.iter().filter(|it| it.kind == object.kind() && it.name == object.name()).peekable();
    matching.peek()?;
    let has_key = |key: &str| {
        config_map::DATA.get(object).contains_key(key)
            || config_map::BINARY_DATA.get(object).contains_key(key)
    };
    let missing_key = matching.find(|it| !it.optional && it.key.is_some_and(|key| !has_key(key)));
    Some(ConfigUser { name, missing_key: missing_key.and_then(|it| it.key).map(str::to_owned) })
}

/// For a ConfigMap or Secret that does not exist: names the objects that refer to it.
pub(crate) fn describe_dangling_references(
    facts: &ClusterFacts,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Option<String> {
    let mut placeholder = Object::default();
    object::KIND.set(&mut placeholder, kind);
    object::metadata::NAME.set(&mut placeholder, name);
    object::metadata::NAMESPACE.set(&mut placeholder, namespace);
    let names: Vec<String> = find_users(facts, &placeholder).into_iter().map(|user| user.name).collect();
    (!names.is_empty())
        .then(|| format!("{} {} it.", list(&names), singular_or_plural(names.len(), "refers to", "refer to")))
}
