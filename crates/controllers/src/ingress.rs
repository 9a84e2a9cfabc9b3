//! Writes the status of Ingresses, and warning events for their problems.
//!
//! The ingress pods serve the requests. They use the same function as this controller to build the
//! routes (`xebec_dataplane::ingress`), and write nothing. Rules of different Ingresses can
//! conflict, so a single key stands for all of them.

mod entry_points;

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_api::tls_secret;
use xebec_dataplane::ingress::{IngressProblem, IngressSources, build_ingress_table, is_served};
use xebec_dataplane::load_balancer::IN_USE_SINCE;

use crate::controller::{Controller, ObjectKey};
use crate::edge_nodes::is_edge_change;
use crate::fields::{ingress, object, secret};
use crate::load_balancer::PORT_CONFLICT;
use crate::plan::Plan;
use crate::resources::{INGRESS_CLASSES, INGRESSES, NODES, SECRETS, SERVICES};
use crate::system_components::ingress_service;
use crate::view::ClusterView;
use entry_points::EntryPoints;

const COMPONENT: &str = "ingress-controller";
/// The type of Secrets that hold a certificate.
const TLS_SECRET: &str = "kubernetes.io/tls";

/// The Ingress controller.
pub(crate) struct Ingress;

impl Controller for Ingress {
    fn name(&self) -> &'static str {
        "ingress"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            INGRESSES | INGRESS_CLASSES | SERVICES => self.initial_keys(view),
            NODES if is_edge_change(view, object) => self.initial_keys(view),
            SECRETS if is_tls_secret(object) => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let ingresses = view.list(INGRESSES, None);
        let classes = view.list(INGRESS_CLASSES, None);
        let served: Vec<&Object> = ingresses.iter().filter(|ingress| is_served(ingress, &classes)).collect();
        record_use(view, !served.is_empty(), now, &mut plan);
        if ingresses.is_empty() {
            return plan;
        }
        let services = view.list(SERVICES, None);
        let entry_points = EntryPoints::new(view, &services);
        for ingress in served {
            let mut new = ingress.clone();
            ingress::LOAD_BALANCER.set(&mut new, entry_points.status());
            plan.update_status(ingress, new);
            for message in entry_points.conflicts.values() {
                plan.warn_once(view, COMPONENT, ingress, PORT_CONFLICT, message.clone());
            }
        }
        for problem in problems(view, &ingresses, &classes, &services) {
            record_problem(view, &ingresses, &problem, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(INGRESSES, "", "*")]
    }
}

/// Notes on the ingress's Service since when it has Ingresses to serve. From then on, no other
/// Service gets its ports of the nodes.
fn record_use(view: &dyn ClusterView, in_use: bool, now: Timestamp, plan: &mut Plan) {
    let Some(service) = ingress_service(view) else { return };
    let mut new = service.clone();
    if !in_use {
        object::ANNOTATIONS.remove_key(&mut new, IN_USE_SINCE);
    } else if service.annotation(IN_USE_SINCE).is_none() {
        object::ANNOTATIONS.insert(&mut new, IN_USE_SINCE, format!("{now:.0}"));
    }
    plan.update(&service, new);
}

fn problems(
    view: &dyn ClusterView,
    ingresses: &[Object],
    classes: &[Object],
    services: &[Object],
) -> Vec<IngressProblem> {
    let secrets = ingresses.iter().flat_map(|ingress| tls_secrets(view, ingress));
    let mut secrets: Vec<_> =
        secrets.map(|secret| (secret.namespace().to_owned(), secret.name().to_owned())).collect();
    secrets.sort();
    // Problems do not depend on ready endpoints.
    let sources = IngressSources { ingresses, classes, services, slices: &[], secrets: &secrets };
    let mut problems = build_ingress_table(&sources).problems;
    for ingress in ingresses.iter().filter(|ingress| is_served(ingress, classes)) {
        problems.extend(certificate_problems(view, ingress));
    }
    problems
}

fn is_tls_secret(secret: &Object) -> bool {
    secret::TYPE.get(secret) == TLS_SECRET
}

/// The TLS Secrets that an Ingress refers to, each once.
fn tls_secrets(view: &dyn ClusterView, ingress: &Object) -> Vec<Object> {
    let names = ingress::TLS.get(ingress).iter().filter_map(|tls| ingress::TLS_SECRET_NAME.find(tls));
    let names: BTreeSet<&str> = names.collect();
    let secrets = names.into_iter().filter_map(|name| view.get(SECRETS, ingress.namespace(), name));
    secrets.filter(is_tls_secret).collect()
}

/// Problems of the Secrets that an Ingress refers to, one per Secret. The ingress pods skip such
/// Secrets without reporting them.
fn certificate_problems(view: &dyn ClusterView, ingress: &Object) -> Vec<IngressProblem> {
    let problem = |secret: &Object| {
        let (name, error) = (secret.name(), tls_secret::read(secret).err()?);
        Some(IngressProblem {
            namespace: ingress.namespace().to_owned(),
            ingress: ingress.name().to_owned(),
            reason: "InvalidCertificate",
            message: format!(
                "tls: secret {name:?} has no usable certificate: {error}; its hosts get the default \
                 certificate: store a PEM certificate chain in tls.crt and its PEM key in tls.key"
            ),
        })
    };
    tls_secrets(view, ingress).iter().filter_map(problem).collect()
}

/// Records an event once per problem, although all problems are found again in each reconcile.
fn record_problem(view: &dyn ClusterView, ingresses: &[Object], problem: &IngressProblem, plan: &mut Plan) {
    let is_affected =
        |object: &&Object| object.namespace() == problem.namespace && object.name() == problem.ingress;
    let Some(ingress) = ingresses.iter().find(is_affected) else { return };
    plan.warn_once(view, COMPONENT, ingress, problem.reason, problem.message.clone());
}

#[cfg(test)]
mod tests;
