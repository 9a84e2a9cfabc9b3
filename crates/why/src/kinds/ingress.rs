//! Explains an Ingress: whether a controller serves it, and whether the backends of its rules work.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::well_known::IS_DEFAULT_INGRESS_CLASS;

use super::service;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::{items, items_of, text};
use crate::explanation::Explanation;
use crate::similar;
use crate::wording::{count, either, list, named, verb};

/// Explains the state of an Ingress. Lists all problems, since the rules are independent.
pub(crate) fn explain(facts: &ClusterFacts, ingress: &Object) -> Explanation {
    let mut faults: Vec<Explanation> = class(facts, ingress).into_iter().collect();
    let backends = backends(ingress);
    for backend in &backends {
        if let Some(fault) = backend.fault(facts, ingress)
            && !faults.contains(&fault)
        {
            faults.push(fault);
        }
    }
    faults.extend(certificates(facts, ingress));
    let mut faults = faults.into_iter();
    match faults.next() {
        Some(first) => faults.fold(first, Explanation::merge),
        None => well(ingress, &backends),
    }
}

fn well(ingress: &Object, backends: &[IngressBackend<'_>]) -> Explanation {
    let mut services: Vec<&str> = backends.iter().map(|backend| backend.service).collect();
    services.dedup();
    let rules = count(backends.len(), "rule");
    let summary = format!(
        "{} is healthy: its {rules} {} to {} {}, which {} ready endpoints.",
        named(ingress),
        verb(backends.len(), "routes", "route"),
        verb(services.len(), "Service", "the Services"),
        list(&services),
        verb(services.len(), "has", "all have"),
    );
    Explanation::healthy(ingress, summary)
}

fn class(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    if !facts.has_kind("IngressClass") {
        return None;
    }
    let classes: Vec<&str> = facts.objects("IngressClass").map(Object::name).collect();
    let known = if classes.is_empty() {
        "the cluster has none".to_owned()
    } else {
        format!("the cluster has {}", list(&classes))
    };
    let wanted = ingress.text(&["spec", "ingressClassName"]);
    if wanted.is_empty() {
        if facts
            .objects("IngressClass")
            .any(|class| class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true"))
        {
            return None;
        }
        let summary = format!(
            "{} has no ingress controller: it specifies no class, and there is no default class ({known}).",
            named(ingress)
        );
        let fix = match classes.first() {
            Some(class) => format!("Set its spec.ingressClassName to {class}."),
            None => "Set its spec.ingressClassName to the class of an ingress controller.".to_owned(),
        };
        return Some(Explanation::unhealthy(ingress, summary).fix(fix));
    }
    if classes.contains(&wanted) {
        return None;
    }
    let summary =
        format!("{} has no ingress controller: its class {wanted} does not exist ({known}).", named(ingress));
    let meant = similar::similar_name(wanted, classes.iter().copied()).or(classes.first().copied());
    let fix = match meant {
        Some(class) => format!("Set its spec.ingressClassName to {class}."),
        None => format!("Create the IngressClass {wanted} and deploy a controller for it."),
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
        .and_then(|value| IngressBackend::read("its default backend".to_owned(), value))
        .into_iter()
        .collect();
    for rule in items_of(ingress, &["spec", "rules"]) {
        let host = Some(text(rule, "/host")).filter(|host| !host.is_empty()).unwrap_or("*");
        for path in items(rule, "/http/paths") {
            let Some(value) = path.get("backend") else { continue };
            all.extend(IngressBackend::read(format!("its rule {host}{}", text(path, "/path")), value));
        }
    }
    all
}

impl<'a> IngressBackend<'a> {
    fn read(rule: String, backend: &'a Value) -> Option<Self> {
        let service = backend.get("service")?;
        let port = service.pointer("/port/number").or_else(|| service.pointer("/port/name"));
        Some(Self { rule, service: text(service, "/name"), port })
    }

    fn fault(&self, facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
        let namespace = ingress.namespace();
        let lead = format!("{} has no backend for {}:", named(ingress), self.rule);
        if facts.is_missing("Service", namespace, self.service) {
            if let Some(other) = facts.objects("Service").find(|known| known.name() == self.service) {
                let there = other.namespace();
                let summary = format!(
                    "{lead} the Service {} is in namespace {there}, and an Ingress can only route to \
                     Services in its own namespace, {namespace}.",
                    self.service
                );
                return Some(Explanation::unhealthy(ingress, summary).fix(format!(
                    "Apply the Ingress in namespace {there}, or create a Service {} in {namespace}.",
                    self.service
                )));
            }
            let names = facts.in_namespace("Service", namespace).into_iter().map(Object::name);
            let near = similar::similar_name(self.service, names);
            let guess = near.map(|near| format!(" (but {near} does)")).unwrap_or_default();
            let summary = format!("{lead} the Service {} does not exist{guess}.", self.service);
            let fix = match near {
                Some(near) => format!("Change the name to {near}, or create the Service {}.", self.service),
                None => format!("Create the Service {}, or correct the name in the rule.", self.service),
            };
            return Some(Explanation::unhealthy(ingress, summary).fix(fix));
        }
        let service = facts.find("Service", namespace, self.service)?;
        self.wrong_port(ingress, service, &lead).or_else(|| {
            let cause_of_failure = service::explain(facts, service);
            let summary = format!("{lead} its Service is unavailable.");
            (!cause_of_failure.healthy)
                .then(|| Explanation::unhealthy(ingress, summary).caused_by(cause_of_failure))
        })
    }

    fn wrong_port(&self, ingress: &Object, service: &Object, lead: &str) -> Option<Explanation> {
        let wanted = self.port?;
        let field = if wanted.is_string() { "name" } else { "port" };
        let ports: Vec<&Value> = items_of(service, &["spec", "ports"]).collect();
        if ports.iter().any(|port| port.get(field) == Some(wanted)) {
            return None;
        }
        let wanted = wanted.as_str().map_or_else(|| wanted.to_string(), str::to_owned);
        let word = |port: &&Value| {
            let number = port.get("port").map(Value::to_string).unwrap_or_default();
            match text(port, "/name") {
                "" => number,
                name => format!("{number} ({name})"),
            }
        };
        let has: Vec<String> = ports.iter().map(word).collect();
        let summary =
            format!("{lead} the Service {} has no port {wanted}, only {}.", self.service, list(&has));
        Some(
            Explanation::unhealthy(ingress, summary)
                .fix(format!("Change the rule's port to {}.", either(&has))),
        )
    }
}

fn certificates(facts: &ClusterFacts, ingress: &Object) -> Vec<Explanation> {
    let secrets = items_of(ingress, &["spec", "tls"]).map(|tls| (tls, text(tls, "/secretName")));
    let secrets = secrets.filter(|(_, name)| !name.is_empty());
    secrets.filter_map(|(tls, name)| certificate(facts, ingress, tls, name)).collect()
}

fn certificate(facts: &ClusterFacts, ingress: &Object, tls: &Value, name: &str) -> Option<Explanation> {
    let hosts: Vec<&str> = items(tls, "/hosts").filter_map(Value::as_str).collect();
    let hosts = if hosts.is_empty() { "its hosts".to_owned() } else { list(&hosts) };
    let lead = format!("{} has no certificate for {hosts}: the Secret {name}", named(ingress));
    let create = format!("create secret tls {name} --cert FILE --key FILE");
    let create = format!("Create it with {}.", facts.command(ingress.namespace(), create));
    if facts.is_missing("Secret", ingress.namespace(), name) {
        return Some(Explanation::unhealthy(ingress, format!("{lead} does not exist.")).fix(create));
    }
    let secret = facts.find("Secret", ingress.namespace(), name)?;
    let missing: Vec<&str> =
        ["tls.crt", "tls.key"].into_iter().filter(|key| secret.get(&["data", key]).is_none()).collect();
    (!missing.is_empty())
        .then(|| Explanation::unhealthy(ingress, format!("{lead} lacks {}.", list(&missing))).fix(create))
}
