//! Explains an Ingress: whether a controller serves it, and whether the backends of its rules work.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::well_known::IS_DEFAULT_INGRESS_CLASS;

use super::service;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{items, object_items, text};
use crate::explanation::Explanation;
use crate::similar;
use crate::wording::{alternatives, count, inline_message, kind_and_name, list, singular_or_plural};

/// Explains the state of an Ingress. Lists all problems, since the rules are independent.
pub(crate) fn explain(facts: &ClusterFacts, ingress: &Object) -> Explanation {
    let mut problems: Vec<Explanation> = class_problem(facts, ingress).into_iter().collect();
    let backends = backends(ingress);
    for backend in &backends {
        if let Some(problem) = backend.problem(facts, ingress)
            && !problems.contains(&problem)
        {
            problems.push(problem);
        }
    }
    problems.extend(certificate_problems(facts, ingress));
    let mut problems = problems.into_iter();
    match problems.next() {
        Some(first) => problems.fold(first, Explanation::merge),
        None => explain_healthy(ingress, &backends).reason_if_some(describe_port_conflict(facts, ingress)),
    }
}

fn explain_healthy(ingress: &Object, backends: &[IngressBackend<'_>]) -> Explanation {
    let mut services: Vec<&str> = backends.iter().map(|backend| backend.service).collect();
    services.dedup();
    let rules = count(backends.len(), "rule");
    let summary = format!(
        "{} is healthy: its {rules} {} to {} {}, which {} ready endpoints.",
        kind_and_name(ingress),
        singular_or_plural(backends.len(), "routes", "route"),
        singular_or_plural(services.len(), "Service", "the Services"),
        list(&services),
        singular_or_plural(services.len(), "has", "all have"),
    );
    Explanation::healthy(ingress, summary)
}

/// The status tells whether there is a conflict. An event, while it lasts, names the port's owner.
fn describe_port_conflict(facts: &ClusterFacts, ingress: &Object) -> Option<String> {
    let entries = object_items(ingress, &["status", "loadBalancer", "ingress"]);
    let mut ports = entries.flat_map(|entry| items(entry, "/ports")).filter_map(|port| port["port"].as_u64());
    let unusual = ports.find(|port| ![80, 443].contains(port))?;
    Some(match facts.latest_event(ingress, "PortConflict") {
        Some(event) => format!("But {}.", inline_message(event.text(&["message"]))),
        None => format!("It answers at port {unusual} where a Service or a hostPort has the usual port."),
    })
}

fn class_problem(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    if !facts.has_kind("IngressClass") {
        return None;
    }
    let classes: Vec<&str> = facts.objects("IngressClass").map(Object::name).collect();
    let known = if classes.is_empty() {
        "the cluster has none".to_owned()
    } else {
        format!("the cluster has {}", list(&classes))
    };
    let requested = ingress.text(&["spec", "ingressClassName"]);
    if requested.is_empty() {
        if facts
            .objects("IngressClass")
            .any(|class| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true"))
        {
            return None;
        }
        let summary = format!(
            "{} has no ingress controller: it specifies no class, and there is no default class ({known}).",
            kind_and_name(ingress)
        );
        let fix = match classes.first() {
            Some(class) => format!("Set its spec.ingressClassName to {class}."),
            None => "Set its spec.ingressClassName to the class of an ingress controller.".to_owned(),
        };
        return Some(Explanation::unhealthy(ingress, summary).fix(fix));
    }
    if classes.contains(&requested) {
        return None;
    }
    let summary = format!(
        "{} has no ingress controller: its class {requested} does not exist ({known}).",
        kind_and_name(ingress)
    );
    let suggestion = similar::similar_name(requested, classes.iter().copied()).or(classes.first().copied());
    let fix = match suggestion {
        Some(class) => format!("Set its spec.ingressClassName to {class}."),
        None => format!("Create the IngressClass {requested} and deploy a controller for it."),
    };
    Some(Explanation::unhealthy(ingress, summary).fix(fix))
}

/// The backend of a rule.
struct IngressBackend<'a> {
    /// Such as `its rule shop.example.com/api`.
    rule: String,
    service: &'a str,
    /// A port number or name.
    port: Option<&'a Value>,
}

fn backends(ingress: &Object) -> Vec<IngressBackend<'_>> {
    let default = ingress.get(&["spec", "defaultBackend"]);
    let mut all: Vec<IngressBackend<'_>> = default
        .and_then(|value| IngressBackend::from_json("its default backend".to_owned(), value))
        .into_iter()
        .collect();
    for rule in object_items(ingress, &["spec", "rules"]) {
        let host = Some(text(rule, "/host")).filter(|host| !host.is_empty()).unwrap_or("*");
        for path in items(rule, "/http/paths") {
            let Some(value) = path.get("backend") else { continue };
            all.extend(IngressBackend::from_json(format!("its rule {host}{}", text(path, "/path")), value));
        }
    }
    all
}

impl<'a> IngressBackend<'a> {
    fn from_json(rule: String, backend: &'a Value) -> Option<Self> {
        let service = backend.get("service")?;
        let port = service.pointer("/port/number").or_else(|| service.pointer("/port/name"));
        Some(Self { rule, service: text(service, "/name"), port })
    }

    fn problem(&self, facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
        let namespace = ingress.namespace();
        let opening = format!("{} has no backend for {}:", kind_and_name(ingress), self.rule);
        if facts.is_missing("Service", namespace, self.service) {
            if let Some(other) = facts.objects("Service").find(|known| known.name() == self.service) {
                let other_namespace = other.namespace();
                let summary = format!(
                    "{opening} the Service {} is in namespace {other_namespace}, and an Ingress can only \
                     route to Services in its own namespace, {namespace}.",
                    self.service
                );
                return Some(Explanation::unhealthy(ingress, summary).fix(format!(
                    "Apply the Ingress in namespace {other_namespace}, or create a Service {} in {namespace}.",
                    self.service
                )));
            }
            let names = facts.in_namespace("Service", namespace).into_iter().map(Object::name);
            let suggestion = similar::similar_name(self.service, names);
            let hint = suggestion.map(|suggestion| format!(" (but {suggestion} does)")).unwrap_or_default();
            let summary = format!("{opening} the Service {} does not exist{hint}.", self.service);
            let fix = match suggestion {
                Some(suggestion) => {
                    format!("Change the name to {suggestion}, or create the Service {}.", self.service)
                }
                None => format!("Create the Service {}, or correct the name in the rule.", self.service),
            };
            return Some(Explanation::unhealthy(ingress, summary).fix(fix));
        }
        let service = facts.find("Service", namespace, self.service)?;
        self.port_problem(ingress, service, &opening).or_else(|| {
            let root_cause = service::explain(facts, service);
            let summary = format!("{opening} its Service is unavailable.");
            (!root_cause.healthy).then(|| Explanation::unhealthy(ingress, summary).caused_by(root_cause))
        })
    }

    fn port_problem(&self, ingress: &Object, service: &Object, opening: &str) -> Option<Explanation> {
        let requested = self.port?;
        let field = if requested.is_string() { "name" } else { "port" };
        let ports: Vec<&Value> = object_items(service, &["spec", "ports"]).collect();
        if ports.iter().any(|port| port.get(field) == Some(requested)) {
            return None;
        }
        let requested = requested.as_str().map_or_else(|| requested.to_string(), str::to_owned);
        let format_port = |port: &&Value| {
            let number = port.get("port").map(Value::to_string).unwrap_or_default();
            match text(port, "/name") {
                "" => number,
                name => format!("{number} ({name})"),
            }
        };
        let available: Vec<String> = ports.iter().map(format_port).collect();
        let summary = format!(
            "{opening} the Service {} has no port {requested}, only {}.",
            self.service,
            list(&available)
        );
        Some(
            Explanation::unhealthy(ingress, summary)
                .fix(format!("Change the rule's port to {}.", alternatives(&available))),
        )
    }
}

fn certificate_problems(facts: &ClusterFacts, ingress: &Object) -> Vec<Explanation> {
    let secrets = object_items(ingress, &["spec", "tls"]).map(|tls| (tls, text(tls, "/secretName")));
    let secrets = secrets.filter(|(_, name)| !name.is_empty());
    secrets.filter_map(|(tls, name)| certificate_problem(facts, ingress, tls, name)).collect()
}

fn certificate_problem(
    facts: &ClusterFacts,
    ingress: &Object,
    tls: &Value,
    name: &str,
) -> Option<Explanation> {
    let hosts: Vec<&str> = items(tls, "/hosts").filter_map(Value::as_str).collect();
    let hosts = if hosts.is_empty() { "its hosts".to_owned() } else { list(&hosts) };
    let opening = format!("{} has no certificate for {hosts}: the Secret {name}", kind_and_name(ingress));
    let create = format!("create secret tls {name} --cert FILE --key FILE");
    let create = format!("Create it with {}.", facts.command(ingress.namespace(), create));
    if facts.is_missing("Secret", ingress.namespace(), name) {
        return Some(Explanation::unhealthy(ingress, format!("{opening} does not exist.")).fix(create));
    }
    let secret = facts.find("Secret", ingress.namespace(), name)?;
    let missing: Vec<&str> =
        ["tls.crt", "tls.key"].into_iter().filter(|key| secret.get(&["data", key]).is_none()).collect();
    (!missing.is_empty())
        .then(|| Explanation::unhealthy(ingress, format!("{opening} lacks {}.", list(&missing))).fix(create))
}
