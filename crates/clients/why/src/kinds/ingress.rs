//! Explains an Ingress: whether a controller serves it, whether its rules are used, and whether their
//! backends and certificates work.

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::access::find_locked_user;
use xebec_ingress_routes::acme::asks_for_certificates;
use xebec_ingress_routes::{
    DISABLED_MESSAGE, IngressSources, ProblemReason, access_policy, build_ingress_table, is_passthrough,
    only_redirects, read_host_owners, unenforced_restrictions,
};
use xebec_model::built_in_ingress::{is_disabled, is_ingress_service};
use xebec_model::field::IntOrString;
use xebec_model::ingress::{spec, status};
use xebec_model::ingress_class::is_served;
use xebec_model::ingress_service_backend::port;
use xebec_model::service::spec::{PORTS, TYPE};
use xebec_model::tls_secret::TLS_SECRET_TYPE;
use xebec_model::well_known::{INGRESS_CLASS, IS_DEFAULT_INGRESS_CLASS};
use xebec_model::{
    IngressBackend, IngressTls, ServicePort, ServiceType, event, http_ingress_path, ingress_backend,
    ingress_class, ingress_load_balancer_ingress, ingress_port_status, ingress_rule, ingress_service_backend,
    ingress_tls, secret, service_port,
};
use xebec_user_certificates::key_pair_of_secret;

use super::service;
use crate::causes::traffic::{
    explain_limits, failed_requests, missing_servers, redirect_loops, summary, turned_away,
};
use crate::causes::{certificate_orders, sleep};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::format_ports;
use crate::evidence::indexed_objects::IndexKey;
use crate::evidence::service_backend::ServiceBackend;
use crate::explanation::Explanation;
use crate::similar;
use crate::wording::{alternatives, count, inline_message, kind_and_name, list, singular_or_plural};

/// Explains the state of an Ingress. Lists all problems, since the rules are independent.
pub(crate) fn explain(facts: &ClusterFacts, ingress: &Object) -> Explanation {
    let classes: Vec<&Object> = facts.objects("IngressClass").collect();
    let is_ours = is_served(ingress, &classes);
    let mut problems: Vec<Explanation> = if is_ours {
        disabled_problem(facts, ingress)
            .into_iter()
            .chain(restriction_problem(facts, ingress))
            .chain(credential_problem(facts, ingress))
            .chain(unused_rule(facts, ingress, &classes))
            .chain(turned_away::explain_literal_pattern(ingress))
            .collect()
    } else {
        class_problem(facts, ingress).into_iter().collect()
    };
    let redirects = is_ours && only_redirects(ingress);
    let backends = if redirects { Vec::new() } else { backends(ingress) };
    for backend in &backends {
        if let Some(problem) = backend.problem(facts, ingress)
            && !problems.contains(&problem)
        {
            problems.push(problem);
        }
    }
    match certificate_orders::explain_failure(facts, ingress) {
        Some(failure) => problems.push(failure),
        None if is_ours && is_passthrough(ingress) => {}
        None => problems.extend(certificate_problems(facts, ingress, is_ours)),
    }
    if let Some(all) = problems.into_iter().reduce(Explanation::merge) {
        return all;
    }
    let healthy = if redirects {
        Explanation::healthy(ingress, "is healthy: it redirects every request.".to_owned())
    } else {
        explain_healthy(facts, ingress, &backends).reason_if_some(describe_port_conflict(facts, ingress))
    };
    if !is_ours {
        return healthy;
    }
    let explanation = match explain_traffic(facts, ingress, &backends) {
        Some(problem) => problem.about(ingress),
        // The ingress does not see the requests in a connection that it passes through.
        None if is_passthrough(ingress) => healthy,
        None => summary::add_for_route(facts, ingress.namespace(), ingress.name(), healthy),
    };
    turned_away::add_flat_rewrite(ingress, explanation)
}

/// Explains requests that fail or would fail, although the rules and the endpoints are in order.
fn explain_traffic(
    facts: &ClusterFacts,
    ingress: &Object,
    backends: &[RuleBackend<'_>],
) -> Option<Explanation> {
    let explain_backend = |rule: &RuleBackend<'_>| {
        let backend = ServiceBackend::find(facts, ingress.namespace(), rule.service)?;
        let denial = || {
            // A policy that is not among the facts may allow what the others forbid.
            if !facts.has_all_policies && has_answers(facts, ingress, rule.service) {
                return None;
            }
            failed_requests::explain_policy(facts, &backend, rule.find_port(backend.service)?)
        };
        denial()
            .or_else(|| missing_servers::explain_service(facts, &backend))
            .or_else(|| explain_limits(facts, &backend.pods))
    };
    missing_servers::explain_missing_ingress(facts, ingress)
        .or_else(|| failed_requests::explain(facts, ingress, |key| key.route == ingress.name()))
        .or_else(|| redirect_loops::find_rule(facts, ingress, ingress.name()))
        .or_else(|| backends.iter().find_map(explain_backend))
        .or_else(|| turned_away::explain(facts, ingress))
}

/// Whether a Service has lately answered a request of this Ingress.
fn has_answers(facts: &ClusterFacts, ingress: &Object, service: &str) -> bool {
    let mut requests = facts.traffic.iter().flat_map(|traffic| traffic.requests_in(ingress.namespace()));
    requests.any(|series| {
        let key = &series.key;
        key.route == ingress.name()
            && key.service == service
            && key.outcome.fault.is_none()
            && key.outcome.status < 400
    })
}

fn explain_healthy(facts: &ClusterFacts, ingress: &Object, backends: &[RuleBackend<'_>]) -> Explanation {
    let mut services: Vec<&str> = backends.iter().map(|backend| backend.service).collect();
    services.dedup();
    let rules = count(backends.len(), "rule");
    let found = services.iter().filter_map(|name| facts.find("Service", ingress.namespace(), name));
    let sleeping = found.filter_map(|service| sleep::find_behind(facts, service)).next();
    let exception =
        sleeping.map(|it| format!(" or can wake them: {} is asleep", kind_and_name(it))).unwrap_or_default();
    let summary = format!(
        "is healthy: its {rules} {} to {} {}, which {} ready endpoints{exception}.",
        singular_or_plural(backends.len(), "routes", "route"),
        singular_or_plural(services.len(), "Service", "the Services"),
        list(&services),
        singular_or_plural(services.len(), "has", "all have"),
    );
    Explanation::healthy(ingress, summary)
}

/// The status tells whether there is a conflict. An event, while it lasts, names the port's owner.
fn describe_port_conflict(facts: &ClusterFacts, ingress: &Object) -> Option<String> {
    let entries = status::load_balancer::INGRESS.get(ingress);
    let mut ports = entries
        .flat_map(|entry| ingress_load_balancer_ingress::PORTS.get(entry))
        .filter_map(|port| ingress_port_status::PORT.find(port).filter(|port| *port >= 0));
    let unusual = ports.find(|port| ![80, 443].contains(port))?;
    Some(match facts.latest_event(ingress, "PortConflict") {
        Some(event) => format!("But {}.", inline_message(event::MESSAGE.get(event))),
        None => format!("It answers at port {unusual} where a Service or a hostPort has the usual port."),
    })
}

fn disabled_problem(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    facts.objects("Service").find(|it| is_ingress_service(it) && is_disabled(it))?;
    Some(Explanation::unhealthy(ingress, format!("is not served, because {DISABLED_MESSAGE}.")))
}

fn credential_problem(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    access_policy(ingress)?.credential_sources().find_map(|source| {
        let namespace = ingress.namespace();
        let name = &source.secret;
        let secret = facts.find("Secret", namespace, name);
        if secret.is_none() && !facts.is_missing("Secret", namespace, name) {
            return None;
        }
        let (effect, error) = match source.extract(secret) {
            Ok(copy) => ("locks a user out", find_locked_user(&copy)?),
            Err(error) => ("answers 503", error),
        };
        Some(Explanation::unhealthy(ingress, format!("{effect} because of the Secret {name:?}: {error}.")))
    })
}

fn restriction_problem(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    let keys = unenforced_restrictions(ingress);
    let removals: Vec<String> = keys.iter().map(|key| format!("{key}-")).collect();
    let remove = facts
        .command(ingress.namespace(), format!("annotate ingress {} {}", ingress.name(), removals.join(" ")));
    let summary = format!(
        "answers 403 to everybody: the built-in ingress does not enforce {}, and will not serve it \
         unprotected.",
        list(&keys)
    );
    (!keys.is_empty()).then(|| {
        Explanation::unhealthy(ingress, summary)
            .fix(format!("Protect the application in another way, then open it with {remove}."))
            .fix("Or set spec.ingressClassName to a controller that enforces the restriction.")
    })
}

/// The first rule that another Ingress takes or closes, or that cannot work as it is written.
fn unused_rule(facts: &ClusterFacts, ingress: &Object, classes: &[&Object]) -> Option<Explanation> {
    let ingresses: Vec<&Object> = facts.objects("Ingress").collect();
    let sources = IngressSources {
        ingresses: &ingresses,
        classes,
        services: facts.service_catalog(),
        secrets: &[],
        owners: &read_host_owners(&facts.host_owners),
    };
    let problems = build_ingress_table(&sources).problems;
    let own =
        || problems.iter().filter(|it| it.namespace == ingress.namespace() && it.ingress == ingress.name());
    let fixes = [
        (
            ProblemReason::RestrictedByOtherIngress,
            "Remove the restriction from that Ingress, or use another host.",
        ),
        (ProblemReason::Conflict, "Remove the rule from one of the Ingresses."),
        (ProblemReason::UnsupportedBackend, "Correct the backend of the rule."),
        (ProblemReason::InvalidPattern, "Correct the path of the rule."),
        (ProblemReason::CanaryWithoutRule, "Give the canary the host and path of its main Ingress."),
        (ProblemReason::InvalidAnnotation, "Correct the annotation, or remove it."),
    ];
    fixes.into_iter().find_map(|(reason, fix)| {
        let message = &own().find(|problem| problem.reason == reason)?.message;
        let subject = if reason == ProblemReason::InvalidAnnotation {
            "an invalid annotation"
        } else {
            "a rule without effect"
        };
        let summary = format!("has {subject}: {message}.");
        Some(Explanation::unhealthy(ingress, summary).fix(fix))
    })
}

/// Why nobody serves an Ingress that is not ours. A controller shows itself by an address in the status.
fn class_problem(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    if !status::load_balancer::INGRESS.get(ingress).is_empty() {
        return None;
    }
    let unclaimed = |cause: String| {
        let summary = format!("has no ingress controller: {cause}, and none has given it an address.");
        Explanation::unhealthy(ingress, summary)
    };
    if let Some(class) = ingress.annotation(INGRESS_CLASS) {
        let remove = facts
            .command(ingress.namespace(), format!("annotate ingress {} {INGRESS_CLASS}-", ingress.name()));
        let fix =
            format!("Run {remove} and set its spec.ingressClassName to xebec, or deploy that controller.");
        return Some(unclaimed(format!("its annotation {INGRESS_CLASS} asks for {class}")).fix(fix));
    }
    let requested = spec::INGRESS_CLASS_NAME.get(ingress);
    let class = facts.objects("IngressClass").find(|class| match requested {
        "" => class.annotation(IS_DEFAULT_INGRESS_CLASS) == Some("true"),
        name => class.name() == name,
    });
    let cause = match class {
        Some(class) => {
            format!("its class {} belongs to {}", class.name(), ingress_class::spec::CONTROLLER.get(class))
        }
        None if facts.has_kind("IngressClass") => {
            return Some(explain_missing_class(facts, ingress, requested));
        }
        None => "it does not have the class xebec".to_owned(),
    };
    Some(
        unclaimed(cause).fix("Set its spec.ingressClassName to xebec, or deploy a controller for its class."),
    )
}

fn explain_missing_class(facts: &ClusterFacts, ingress: &Object, requested: &str) -> Explanation {
    let classes: Vec<&str> = facts.objects("IngressClass").map(Object::name).collect();
    let known = if classes.is_empty() {
        "the cluster has none".to_owned()
    } else {
        format!("the cluster has {}", list(&classes))
    };
    if requested.is_empty() {
        let summary = format!(
            "has no ingress controller: it specifies no class, and there is no default class ({known})."
        );
        let fix = match classes.first() {
            Some(class) => format!("Set its spec.ingressClassName to {class}."),
            None => "Set its spec.ingressClassName to the class of an ingress controller.".to_owned(),
        };
        return Explanation::unhealthy(ingress, summary).fix(fix);
    }
    let summary = format!("has no ingress controller: its class {requested} does not exist ({known}).");
    let suggestion = similar::similar_name(requested, classes.iter().copied()).or(classes.first().copied());
    let fix = match suggestion {
        Some(class) => format!("Set its spec.ingressClassName to {class}."),
        None => format!("Create the IngressClass {requested} and deploy a controller for it."),
    };
    Explanation::unhealthy(ingress, summary).fix(fix)
}

/// The backend of a rule.
struct RuleBackend<'a> {
    /// Such as `its rule shop.example.com/api`.
    rule: String,
    service: &'a str,
    /// A port number or name.
    port: Option<IntOrString<'a>>,
}

/// The names of the Services that an Ingress routes to.
pub fn backend_services(ingress: &Object) -> impl Iterator<Item = &str> {
    backends(ingress).into_iter().map(|backend| backend.service)
}

/// The ports of a Service that an Ingress routes to.
pub(crate) fn used_ports<'a>(ingress: &Object, service: &'a Object) -> Vec<&'a ServicePort> {
    let rules = backends(ingress).into_iter().filter(|rule| rule.service == service.name());
    rules.filter_map(|rule| rule.find_port(service)).collect()
}

fn backends(ingress: &Object) -> Vec<RuleBackend<'_>> {
    let default = spec::DEFAULT_BACKEND.find(ingress);
    let mut all: Vec<RuleBackend<'_>> = default
        .and_then(|backend| RuleBackend::new("its default backend".to_owned(), backend))
        .into_iter()
        .collect();
    for rule in spec::RULES.get(ingress) {
        let host = ingress_rule::HOST.non_empty(rule).unwrap_or("*");
        for path in ingress_rule::http::PATHS.get(rule) {
            let rule = format!("its rule {host}{}", http_ingress_path::PATH.get(path));
            all.extend(RuleBackend::new(rule, http_ingress_path::BACKEND.get(path)));
        }
    }
    all
}

impl<'a> RuleBackend<'a> {
    fn new(rule: String, backend: &'a IngressBackend) -> Option<Self> {
        let service = ingress_backend::SERVICE.find(backend)?;
        let number = port::NUMBER.find(service).map(IntOrString::Int);
        let port = number.or_else(|| port::NAME.find(service).map(IntOrString::String));
        Some(Self { rule, service: ingress_service_backend::NAME.get(service), port })
    }

    fn problem(&self, facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
        let namespace = ingress.namespace();
        let opening = format!("has no backend for {}:", self.rule);
        if facts.is_missing("Service", namespace, self.service) {
            let namesakes = facts.objects("Service").filter(|known| known.name() == self.service);
            // The namespace with the most similar name is the likeliest.
            let shared_letters = |other: &&Object| {
                other.namespace().bytes().zip(namespace.bytes()).take_while(|(a, b)| a == b).count()
            };
            if let Some(other) = namesakes.max_by_key(shared_letters) {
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
            let root_cause = service::explain_endpoints(facts, service, self.find_port(service));
            let summary = format!("{opening} its Service is unavailable.");
            (!root_cause.is_healthy()).then(|| Explanation::unhealthy(ingress, summary).caused_by(root_cause))
        })
    }

    fn find_port<'s>(&self, service: &'s Object) -> Option<&'s ServicePort> {
        let requested = self.port?;
        PORTS.get(service).find(|port| match requested {
            IntOrString::Int(number) => service_port::PORT.find(port) == Some(number),
            IntOrString::String(name) => service_port::NAME.find(port) == Some(name),
        })
    }

    fn port_problem(&self, ingress: &Object, service: &Object, opening: &str) -> Option<Explanation> {
        let requested = self.port?;
        let ports = PORTS.get(service);
        let takes_any_number =
            TYPE.is(service, ServiceType::ExternalName) && matches!(requested, IntOrString::Int(_));
        if takes_any_number || self.find_port(service).is_some() {
            return None;
        }
        let ports = ports.map(|port| (service_port::PORT.get(port), service_port::NAME.get(port)));
        let available = format_ports(&ports.collect::<Vec<_>>());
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

fn certificate_problems(facts: &ClusterFacts, ingress: &Object, is_ours: bool) -> Vec<Explanation> {
    let secrets = spec::TLS.get(ingress).map(|tls| (tls, ingress_tls::SECRET_NAME.get(tls)));
    let secrets = secrets.filter(|(_, name)| !name.is_empty());
    secrets.filter_map(|(tls, name)| certificate_problem(facts, ingress, tls, name, is_ours)).collect()
}

fn certificate_problem(
    facts: &ClusterFacts,
    ingress: &Object,
    tls: &IngressTls,
    name: &str,
    is_ours: bool,
) -> Option<Explanation> {
    let hosts: Vec<&str> = ingress_tls::HOSTS.get(tls).collect();
    let hosts = if hosts.is_empty() { "its hosts".to_owned() } else { list(&hosts) };
    let opening = format!("has no certificate for {hosts}: the Secret {name}");
    let create = format!("create secret tls {name} --cert FILE --key FILE");
    let create = format!("Create it with {}.", facts.command(ingress.namespace(), create));
    if facts.is_missing("Secret", ingress.namespace(), name) {
        if asks_for_certificates(ingress) {
            return Some(Explanation::unhealthy(
                ingress,
                format!("{opening} waits for its order at the CA."),
            ));
        }
        let cause = match facts.objects_by("Secret", IndexKey::Name, name).next() {
            Some(namesake) => {
                format!(
                    "is in namespace {}, and an Ingress can only use those of its own",
                    namesake.namespace()
                )
            }
            None => "does not exist".to_owned(),
        };
        return Some(Explanation::unhealthy(ingress, format!("{opening} {cause}.")).fix(create));
    }
    let secret = facts.find("Secret", ingress.namespace(), name)?;
    let missing: Vec<&str> = ["tls.crt", "tls.key"]
        .into_iter()
        .filter(|key| !secret::DATA.get(secret).contains_key(key))
        .collect();
    if !missing.is_empty() {
        return Some(
            Explanation::unhealthy(ingress, format!("{opening} lacks {}.", list(&missing))).fix(create),
        );
    }
    // Other controllers accept other Secrets.
    if !is_ours {
        return None;
    }
    let (cause, cure) = if secret::TYPE.get(secret) == TLS_SECRET_TYPE {
        key_pair_of_secret(secret).err().map(|error| (error.to_string(), error.cure()))?
    } else {
        (format!("its type is not {TLS_SECRET_TYPE}"), "delete it and create it with that type")
    };
    let explanation = Explanation::unhealthy(ingress, format!("{opening} is unusable, as {cause}."));
    Some(explanation.fix(format!("To replace it, {cure}.")))
}
