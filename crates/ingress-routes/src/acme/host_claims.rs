//! Decides which namespace may have the certificate of a host.
//!
//! It stays with the namespace that has got one. Otherwise it goes to that of the oldest object that names the host,
//! or a wildcard above it. But an old object can be edited, so for an exclusive host only the recorded owner counts
//! among Ingresses. That record knows no listeners: if one disputes it, neither side gets a first certificate.

use std::collections::{BTreeMap, HashMap};

use crate::HostOwners;
use crate::ingress_table::parent_domain;

/// Why a namespace does not get the certificate of a host.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClaimError {
    #[error("belongs to namespace {0}: ask for its certificate there")]
    Foreign(String),
    #[error("is also covered by a listener in namespace {0}: remove it from one of the two namespaces")]
    Disputed(String),
}

/// A claim to a host or a wildcard. The least one is the strongest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct HostClaim {
    /// Whether the namespace has not got the host's certificate yet.
    pub(super) is_new: bool,
    pub(super) created_at: String,
    pub(super) namespace: String,
}

/// The strongest claim of each namespace, by host or wildcard.
#[derive(Default)]
pub(super) struct ClaimsByName(HashMap<String, BTreeMap<String, HostClaim>>);

pub(super) struct HostClaims<'a> {
    pub(super) exclusive_owners: &'a HostOwners,
    pub(super) of_ingresses: ClaimsByName,
    pub(super) of_listeners: ClaimsByName,
}

impl ClaimsByName {
    pub(super) fn add(&mut self, name: &str, claim: HostClaim) {
        let claims = self.0.entry(name.to_owned()).or_default();
        if claims.get(&claim.namespace).is_none_or(|known| claim < *known) {
            claims.insert(claim.namespace.clone(), claim);
        }
    }

    fn to<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a HostClaim> + use<'a> {
        self.0.get(name).into_iter().flat_map(BTreeMap::values)
    }
}

impl HostClaims<'_> {
    /// `lender` is the namespace of a Gateway that lends the names below its wildcards to the asking ListenerSet.
    pub(super) fn check(&self, host: &str, namespace: &str, lender: Option<&str>) -> Result<(), ClaimError> {
        let winner = match self.exclusive_claim(host, lender) {
            Some(owner) => self.find_exclusive_winner(host, namespace, owner)?,
            None => {
                let strongest =
                    |name: &str| self.of_ingresses.to(name).chain(self.of_listeners.to(name)).min();
                let above = wildcards_above(host).filter_map(|name| strongest(&name));
                let rivals = above.filter(|claim| Some(claim.namespace.as_str()) != lender);
                rivals.chain(strongest(host)).min().expect("the asking object has a claim")
            }
        };
        if winner.namespace == namespace {
            Ok(())
        } else {
            Err(ClaimError::Foreign(winner.namespace.clone()))
        }
    }

    /// As in the table, the exact host comes before its wildcard, and an owner must still name it.
    fn exclusive_claim(&self, host: &str, lender: Option<&str>) -> Option<&HostClaim> {
        let recorded = |name: &str| self.of_ingresses.0.get(name)?.get(self.exclusive_owners.get(name)?);
        recorded(host).or_else(|| {
            recorded(&format!("*.{}", parent_domain(host)?))
                .filter(|claim| Some(claim.namespace.as_str()) != lender)
        })
    }

    fn find_exclusive_winner<'a>(
        &'a self,
        host: &str,
        namespace: &str,
        owner: &'a HostClaim,
    ) -> Result<&'a HostClaim, ClaimError> {
        if let Some(holder) = self.of_listeners.to(host).chain([owner]).filter(|claim| !claim.is_new).min() {
            return Ok(holder);
        }
        let older_wildcards = wildcards_above(host)
            .filter_map(|name| self.of_listeners.to(&name).min())
            .filter(|claim| *claim < owner);
        let mut listeners = self.of_listeners.to(host).chain(older_wildcards);
        match listeners.find(|claim| claim.namespace != owner.namespace) {
            Some(rival) if namespace == owner.namespace => Err(ClaimError::Disputed(rival.namespace.clone())),
            _ => Ok(owner),
        }
    }
}

fn wildcards_above(host: &str) -> impl Iterator<Item = String> {
    host.match_indices('.').map(|(dot, _)| format!("*{}", &host[dot..]))
}
