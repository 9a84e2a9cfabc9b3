//! Finds the BackendTLSPolicy for a port of a Service.
//!
//! A policy for the port comes before one for the whole Service. Of several with the same target, the oldest applies.
//! If that one is invalid, requests to its target fail, because they would otherwise be sent as plain text.

use std::collections::HashMap;
use std::sync::Arc;

use super::references::{FirstProblem, GatewayProblem, ReferenceResolver};
use super::spec::{PolicySpec, ResourceIdentity};
use crate::EndpointVerification;
use crate::service_index::ServiceIndex;

pub(super) struct CompiledPolicy<'a> {
    pub(super) identity: &'a ResourceIdentity,
    pub(super) spec: &'a PolicySpec,
    pub(super) refusal: FirstProblem,
    pub(super) unresolved: FirstProblem,
    /// What it demands of endpoints. `None` if the policy is invalid.
    pub(super) verification: Option<Arc<EndpointVerification>>,
}

#[derive(Default)]
pub(super) struct BackendPolicies<'a> {
    pub(super) all: Vec<CompiledPolicy<'a>>,
    /// For each target, the index in `all` of the policy that applies.
    winners: HashMap<PolicyTarget<'a>, usize>,
}

#[derive(PartialEq, Eq, Hash)]
struct PolicyTarget<'a> {
    namespace: &'a str,
    service: &'a str,
    /// The name of a port. `None` stands for the whole Service.
    port: Option<&'a str>,
}

impl<'a> BackendPolicies<'a> {
    pub(super) fn add(
        &mut self,
        identity: &'a ResourceIdentity,
        spec: &'a PolicySpec,
        references: &ReferenceResolver<'a>,
        services: &mut ServiceIndex<'a>,
    ) {
        let mut refusal = FirstProblem::default();
        let mut unresolved = FirstProblem::default();
        let verification =
            refusal.check(read_verification(identity, spec, references, &mut unresolved)).map(Arc::new);
        for target in spec.target_refs.iter().filter(|target| target.is_core("Service")) {
            let namespace = identity.namespace.as_str();
            let service = target.name.as_str();
            let port = target.section_name.as_deref();
            let index =
                *self.winners.entry(PolicyTarget { namespace, service, port }).or_insert(self.all.len());
            // This policy is not in `all` yet, so only an older one is found.
            if let Some(winner) = self.all.get(index) {
                let message = format!(
                    "the older policy {} has the target {service:?}: remove one",
                    winner.identity.name
                );
                refusal.add(GatewayProblem::new("Conflicted", message));
            }
            if let Some(port) = port.filter(|port| !services.has_port_name(namespace, service, port)) {
                let message = format!("Service {service:?} has no TCP port {port:?}: correct sectionName");
                refusal.add(GatewayProblem::new("TargetNotFound", message));
            }
        }
        self.all.push(CompiledPolicy { identity, spec, refusal, unresolved, verification });
    }

    pub(super) fn find(
        &self,
        namespace: &'a str,
        service: &'a str,
        port: &'a str,
    ) -> Option<&CompiledPolicy<'a>> {
        let winner = |port| self.winners.get(&PolicyTarget { namespace, service, port });
        let index = winner(Some(port)).or_else(|| winner(None))?;
        self.all.get(*index)
    }
}

fn read_verification<'a>(
    identity: &'a ResourceIdentity,
    spec: &'a PolicySpec,
    references: &ReferenceResolver<'a>,
    unresolved: &mut FirstProblem,
) -> Result<EndpointVerification, GatewayProblem> {
    let validation = &spec.validation;
    if !spec.options.is_empty() {
        return Err(GatewayProblem::new("Invalid", "spec.options is not supported: remove it"));
    }
    if !validation.well_known_ca_certificates.is_empty() {
        return Err(GatewayProblem::new(
            "Invalid",
            "wellKnownCACertificates is not supported: name the CAs in caCertificateRefs",
        ));
    }
    let names = &validation.subject_alt_names;
    Ok(EndpointVerification {
        server_name: validation.hostname.clone(),
        bundles: references.ca_bundles(
            identity,
            &validation.ca_certificate_refs,
            "InvalidKind",
            unresolved,
        )?,
        host_names: if names.is_empty() {
            vec![validation.hostname.clone()]
        } else {
            names.iter().filter_map(|it| it.hostname.clone()).collect()
        },
        uris: names.iter().filter_map(|it| it.uri.clone()).collect(),
    })
}
