//! Decides which namespace may have the certificate of a host.
//!
//! It stays with the namespace that has got one. Otherwise it goes to that of the oldest object that names the host,
//! or a wildcard above it. But an old object can be edited, so for an exclusive host only the recorded owner counts
//! among Ingresses. That record knows no listeners: if one disputes it, neither side gets a first certificate.
//!
//! The key of a wildcard's certificate speaks for all hosts that it covers, so their claims count against it too.

use std::collections::{BTreeMap, HashMap};

use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::INPUT_NAMESPACE;

use super::created_at;
use crate::HostOwners;
use crate::ingress_table::parent_domain;

/// Why a namespace does not get the certificate of a host.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClaimError {
    #[error("belongs to namespace {0}: ask for its certificate there")]
    Foreign(String),
    #[error("is also covered by a listener in namespace {0}: remove it from one of the two namespaces")]
    Disputed(String),
    #[error("covers a host of namespace {0}: name each host, or ask for the wildcard in {INPUT_NAMESPACE}")]
    CoversForeignHost(String),
    #[error(
        "can be proven only by DNS: name each host, or have its domain added to dns-domains in secret kube-system/acme"
    )]
    WildcardWithoutDns,
}

/// A claim to a host or a wildcard. The least one is the strongest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct HostClaim {
    /// Whether the namespace has not got the host's certificate yet.
    is_new: bool,
    created_at: String,
    namespace: String,
}

/// The strongest claim of each namespace, by host or wildcard.
#[derive(Default)]
struct ClaimsByName(HashMap<String, BTreeMap<String, HostClaim>>);

pub(super) struct HostClaims<'a> {
    exclusive_owners: &'a HostOwners,
    of_ingresses: ClaimsByName,
    of_listeners: ClaimsByName,
    /// The claims to hosts, by the wildcard that covers them.
    covered: ClaimsByName,
    /// The namespace that has got each wildcard's certificate.
    wildcard_holders: HashMap<String, String>,
}

impl ClaimsByName {
    fn add(&mut self, name: &str, claim: HostClaim) {
        let claims = self.0.entry(name.to_owned()).or_default();
        if claims.get(&claim.namespace).is_none_or(|known| claim < *known) {
            claims.insert(claim.namespace.clone(), claim);
        }
    }

    fn to<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a HostClaim> + use<'a> {
        self.0.get(name).into_iter().flat_map(BTreeMap::values)
    }
}

impl<'o> HostClaims<'o> {
    pub(super) fn new(exclusive_owners: &'o HostOwners) -> Self {
        Self {
            exclusive_owners,
            of_ingresses: ClaimsByName::default(),
            of_listeners: ClaimsByName::default(),
            covered: ClaimsByName::default(),
            wildcard_holders: HashMap::new(),
        }
    }

    /// Records that an object names a host or a wildcard. `is_held` if its namespace has got the certificate.
    pub(super) fn add(&mut self, name: &str, object: &Object, is_held: bool) {
        let claim = HostClaim {
            // The certificate of a wildcard does not strengthen the claim to the hosts below it.
            is_new: !is_held || is_wildcard(name),
            created_at: created_at(object).to_owned(),
            namespace: object.namespace().to_owned(),
        };
        if is_held && is_wildcard(name) {
            self.wildcard_holders.insert(name.to_owned(), claim.namespace.clone());
        }
        if let Some(wildcard) = covering_wildcard(name) {
            let is_owner = self.exclusive_owners.get(name) == Some(&claim.namespace);
            self.covered.add(&wildcard, HostClaim { is_new: claim.is_new && !is_owner, ..claim.clone() });
        }
        let of_kind =
            if object.kind() == "Ingress" { &mut self.of_ingresses } else { &mut self.of_listeners };
        of_kind.add(name, claim);
    }

    /// Like [`Self::check`], for a wildcard. That of the administrators may cover the hosts of others.
    pub(super) fn check_wildcard(
        &self,
        wildcard: &str,
        namespace: &str,
        lender: Option<&str>,
    ) -> Result<(), ClaimError> {
        match self.wildcard_holders.get(wildcard) {
            Some(holder) if holder == namespace => return Ok(()),
            Some(holder) => return Err(ClaimError::Foreign(holder.clone())),
            None => self.check(wildcard, namespace, lender)?,
        }
        let claims = self.of_ingresses.to(wildcard).chain(self.of_listeners.to(wildcard));
        let own =
            claims.filter(|claim| claim.namespace == namespace).min().expect("the asking object has a claim");
        match self.covered.to(wildcard).find(|claim| claim.namespace != namespace && *claim < own) {
            Some(rival) if namespace != INPUT_NAMESPACE => {
                Err(ClaimError::CoversForeignHost(rival.namespace.clone()))
            }
            _ => Ok(()),
        }
    }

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
            recorded(&covering_wildcard(host)?).filter(|claim| Some(claim.namespace.as_str()) != lender)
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

pub(super) fn is_wildcard(name: &str) -> bool {
    name.starts_with('*')
}

/// The wildcard whose certificate is valid for a host.
pub(super) fn covering_wildcard(host: &str) -> Option<String> {
    let parent = parent_domain(host)?;
    (!is_wildcard(host)).then(|| format!("*.{parent}"))
}

fn wildcards_above(host: &str) -> impl Iterator<Item = String> {
    host.match_indices('.').map(|(dot, _)| format!("*{}", &host[dot..]))
}
