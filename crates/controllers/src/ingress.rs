//! Writes the status of Ingresses, and warning events for their problems.
//!
//! The ingress pods serve the requests. They use the same function as this controller to build the
//! routes (`xebec_dataplane::ingress`), and write nothing. Rules of different Ingresses can
//! conflict, so a single key stands for all of them.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::tls_secret;
use xebec_dataplane::ingress::{IngressProblem, IngressSources, build_ingress_table, is_served};

use crate::controller::{Controller, ObjectKey};
use crate::fields::{ingress, node, secret};
use crate::node_health;
use crate::plan::Plan;
use crate::resources::{INGRESS_CLASSES, INGRESSES, NODES, SECRETS, SERVICES};
use crate::view::ClusterView;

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
            INGRESSES | INGRESS_CLASSES | NODES | SERVICES => self.initial_keys(view),
            SECRETS if is_tls_secret(object) => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let ingresses = view.list(INGRESSES, None);
        if ingresses.is_empty() {
            return plan;
        }
        let classes = view.list(INGRESS_CLASSES, None);
        let status = load_balancer_status(view);
        for ingress in ingresses.iter().filter(|ingress| is_served(ingress, &classes)) {
            let mut new = ingress.clone();
            ingress::LOAD_BALANCER.set(&mut new, status.clone());
            plan.update_status(ingress, new);
        }
        for problem in problems(view, &ingresses, &classes) {
            record_problem(view, &ingresses, &problem, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(INGRESSES, "", "*")]
    }
}

/// `status.loadBalancer` with the addresses of all ready nodes, since each node serves the ingress
/// node ports.
fn load_balancer_status(view: &dyn ClusterView) -> Value {
    let addresses: BTreeSet<String> = view
        .list(NODES, None)
        .iter()
        .filter(|node| node_health::is_ready(node))
        .filter_map(internal_address)
        .collect();
    if addresses.is_empty() {
        return json!({});
    }
    json!({"ingress": addresses.iter().map(|address| json!({"ip": address})).collect::<Vec<_>>()})
}

fn internal_address(node: &Object) -> Option<String> {
    let entry =
        node::ADDRESSES.get(node).iter().find(|entry| node::ADDRESS_TYPE.get(entry) == "InternalIP")?;
    node::ADDRESS.find(entry).map(str::to_owned)
}

fn problems(view: &dyn ClusterView, ingresses: &[Object], classes: &[Object]) -> Vec<IngressProblem> {
    let services = view.list(SERVICES, None);
    let secrets = view.list(SECRETS, None);
    let secrets = secrets.iter().filter(|secret| is_tls_secret(secret));
    let secrets: Vec<_> =
        secrets.map(|secret| (secret.namespace().to_owned(), secret.name().to_owned())).collect();
    // Problems do not depend on ready endpoints.
    let sources = IngressSources { ingresses, classes, services: &services, slices: &[], secrets: &secrets };
    let mut problems = build_ingress_table(&sources).problems;
    for ingress in ingresses.iter().filter(|ingress| is_served(ingress, classes)) {
        problems.extend(certificate_problems(view, ingress));
    }
    problems
}

fn is_tls_secret(secret: &Object) -> bool {
    secret::TYPE.get(secret) == TLS_SECRET
}

/// Problems of the Secrets that an Ingress refers to, one per Secret. The ingress pods skip such
/// Secrets without reporting them.
fn certificate_problems(view: &dyn ClusterView, ingress: &Object) -> Vec<IngressProblem> {
    let secret_names = ingress::TLS.get(ingress).iter().filter_map(|tls| ingress::TLS_SECRET_NAME.find(tls));
    let secret_names: BTreeSet<&str> = secret_names.collect();
    let problem = |name: &str| {
        let secret = view.get(SECRETS, ingress.namespace(), name).filter(is_tls_secret)?;
        let error = tls_secret::read(&secret).err()?;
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
    secret_names.into_iter().filter_map(problem).collect()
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
