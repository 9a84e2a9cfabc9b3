//! The certificates that objects ask an ACME CA for, and the challenges that the ingress answers for the leader.
//!
//! The ingress can prove every host that leads to it. So only one namespace may ask for each host.

mod host_claims;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use xebec_api::object::Object;
use xebec_model::{ingress, ingress_rule, ingress_tls, object};

use self::host_claims::{ClaimError, ClaimsByName, HostClaim, HostClaims};
use crate::HostOwners;
use crate::gateway::{GatewaySpec, NamedHost, admitting_namespace};

/// The annotation with which an Ingress, a Gateway or a ListenerSet asks.
pub const ACME: &str = "ingress.xebec.io/acme";
/// The ConfigMap with the open challenges, and its key.
pub const CHALLENGES: &str = "acme-challenges";
/// The reason of the event about a certificate that was not issued.
pub const ORDER_FAILED: &str = "CertificateOrderFailed";
/// The reason of the event about one that was.
pub const ISSUED: &str = "CertificateIssued";
/// The path below which a CA asks for the answer to a challenge, before the host has a valid certificate.
pub const CHALLENGE_PATH: &str = "/.well-known/acme-challenge/";
/// The most hosts of one certificate, as at Let's Encrypt.
const MAX_HOSTS: usize = 100;
const MAX_PROBLEMS: usize = 16;

/// What a CA will ask the ingress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AcmeChallenge {
    /// The host to prove.
    pub host: String,
    /// The answer, which is `TOKEN.THUMBPRINT`.
    pub key_authorization: String,
    /// TLS-ALPN-01, or else HTTP-01.
    pub is_tls: bool,
}

/// A Secret to fill.
#[derive(Clone, Debug)]
pub struct WantedCertificate {
    /// The oldest object that asks for it. It has the namespace, and gets the events.
    pub owner: Object,
    /// The Secret's name.
    pub secret: String,
    /// The hosts of all objects that ask for it.
    pub hosts: BTreeSet<String>,
}

/// What the objects of a cluster ask for.
#[derive(Default)]
pub struct CertificateWishes {
    /// By `NAMESPACE/SECRET`.
    pub wanted: BTreeMap<String, WantedCertificate>,
    /// What cannot be ordered, and why.
    pub problems: Vec<(Object, String)>,
}

/// Whether an object asks for certificates.
#[must_use]
pub fn asks_for_certificates(object: &Object) -> bool {
    object.annotation(ACME) == Some("true")
}

/// Whether cert-manager looks after an object or a Secret.
#[must_use]
pub fn belongs_to_cert_manager(object: &Object) -> bool {
    object.annotations().any(|(key, _)| key.starts_with("cert-manager.io/"))
}

impl CertificateWishes {
    /// Reads all Ingresses, Gateways and ListenerSets, of any class. `is_held` tells whether a namespace has got a
    /// host's certificate.
    pub fn new(
        objects: impl Iterator<Item = Object>,
        exclusive_owners: &HostOwners,
        is_held: impl Fn(&str, &str) -> bool,
    ) -> Self {
        let mut claims = HostClaims {
            exclusive_owners,
            of_ingresses: ClaimsByName::default(),
            of_listeners: ClaimsByName::default(),
        };
        let mut asking = Vec::new();
        for object in objects {
            let hosts = named_hosts(&object);
            let of_kind =
                if object.kind() == "Ingress" { &mut claims.of_ingresses } else { &mut claims.of_listeners };
            for NamedHost { host, .. } in &hosts {
                let claim = HostClaim {
                    is_new: !is_held(object.namespace(), host),
                    created_at: created_at(&object).to_owned(),
                    namespace: object.namespace().to_owned(),
                };
                of_kind.add(host, claim);
            }
            if asks_for_certificates(&object) {
                asking.push((object, hosts));
            }
        }
        asking.sort_by(|(one, _), (other, _)| {
            created_at(one).cmp(created_at(other)).then(one.namespace().cmp(other.namespace()))
        });
        let mut wishes = Self::default();
        for (object, hosts) in asking {
            let mut problems = BTreeSet::new();
            let admitter = admitting_namespace(&object);
            for NamedHost { host, secret } in &hosts {
                let Some(secret) = secret else { continue };
                let claim = claims.check(host, object.namespace(), admitter.as_deref());
                problems.extend(wishes.add(&object, secret, host, claim));
            }
            if hosts.iter().all(|it| it.secret.is_none()) {
                problems.insert(
                    "there is nothing to order: name hosts and a Secret of this namespace for TLS".to_owned(),
                );
            }
            wishes
                .problems
                .extend(problems.into_iter().take(MAX_PROBLEMS).map(|message| (object.clone(), message)));
        }
        wishes
    }

    /// Adds a host to the certificate in `secret`, or returns why it cannot be ordered.
    fn add(
        &mut self,
        object: &Object,
        secret: &str,
        host: &str,
        claim: Result<(), ClaimError>,
    ) -> Option<String> {
        if belongs_to_cert_manager(object) {
            return Some(format!("it also has annotations for cert-manager: remove those, or {ACME}"));
        } else if host.is_empty() || host.starts_with('*') {
            return Some(format!("secret {secret:?}: only DNS can prove a wildcard: name each host"));
        } else if let Err(error) = claim {
            return Some(format!("host {host:?} {error}"));
        }
        let new =
            || WantedCertificate { owner: object.clone(), secret: secret.to_owned(), hosts: BTreeSet::new() };
        let hosts =
            &mut self.wanted.entry(format!("{}/{secret}", object.namespace())).or_insert_with(new).hosts;
        if hosts.len() == MAX_HOSTS && !hosts.contains(host) {
            return Some(format!("secret {secret:?} has more than {MAX_HOSTS} hosts: use several Secrets"));
        }
        hosts.insert(host.to_owned());
        None
    }
}

fn created_at(object: &Object) -> &str {
    object::metadata::CREATION_TIMESTAMP.text(object)
}

fn named_hosts(object: &Object) -> Vec<NamedHost> {
    if object.kind() != "Ingress" {
        return GatewaySpec::from_object(object).into_hosts(object.namespace());
    }
    let of_rules = ingress::spec::RULES.get(object).map(|rule| (ingress_rule::HOST.get(rule), None));
    let of_tls = ingress::spec::TLS.get(object).flat_map(|tls| {
        ingress_tls::HOSTS.get(tls).map(move |host| (host, ingress_tls::SECRET_NAME.non_empty(tls)))
    });
    of_rules
        .chain(of_tls)
        .map(|(host, secret)| NamedHost {
            host: host.to_ascii_lowercase(),
            secret: secret.map(str::to_owned),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;
    use crate::tests::ingress;

    /// Who gets `w.test`. `objects` are `NAMESPACE KIND HOSTS`, the oldest first, and all of them ask.
    fn recipients(objects: &[&str], owners: &[(&str, &str)], holder: &str) -> String {
        let objects = objects.iter().zip(1..).map(|(text, minute)| {
            let words = Vec::from_iter(text.split(' '));
            let hosts = &words[2..];
            let tls = json!({"certificateRefs": [{"kind": "Secret", "name": "site"}]});
            let listeners = Vec::from_iter(hosts.iter().map(|host| json!({"hostname": host, "tls": tls})));
            let spec = match words[1] {
                "Ingress" => json!({"tls": [{"hosts": hosts, "secretName": "site"}]}),
                _ => json!({"listeners": listeners}),
            };
            let mut object = ingress("site", minute, spec);
            object.set(&["kind"], words[1]);
            object.set(&["metadata", "namespace"], words[0]);
            object.set(&["metadata", "annotations", ACME], "true");
            object
        });
        let owners = owners.iter().map(|&(host, owner)| (host.to_owned(), owner.to_owned())).collect();
        let wishes = CertificateWishes::new(objects, &owners, |namespace, host| {
            namespace == holder && host == "w.test"
        });
        wishes
            .wanted
            .values()
            .filter(|it| it.hosts.contains("w.test"))
            .map(|it| it.owner.namespace())
            .collect()
    }

    #[test]
    fn no_edit_of_an_older_ingress_wins_an_exclusive_host() {
        let edited = "a Ingress *.test w.test";
        for holder in ["", "a", "b"] {
            let owners = [("*.test", "a"), ("w.test", "b")];
            assert_eq!(recipients(&[edited, "b Ingress w.test"], &owners, holder), "b");
            assert_eq!(recipients(&[edited, "b Ingress *.test"], &[("*.test", "b")], holder), "");
        }
        assert_eq!(recipients(&[edited], &[("w.test", "b")], ""), "a", "the owner has left");
    }

    #[test]
    fn between_a_listener_and_an_exclusive_owner_only_a_holder_wins() {
        let owners = [("w.test", "b")];
        for holder in ["", "a", "b"] {
            assert_eq!(recipients(&["a Gateway w.test", "b Ingress w.test"], &owners, holder), holder);
            assert_eq!(recipients(&["b Ingress w.test", "a ListenerSet w.test"], &owners, holder), holder);
        }
        assert_eq!(recipients(&["a Gateway *.test", "b Ingress w.test"], &owners, ""), "");
        assert_eq!(recipients(&["b Ingress w.test", "a Gateway *.test"], &owners, ""), "b");
    }

    #[test]
    fn hosts_are_ordered_for_the_namespace_that_named_them_first() {
        let asking = |name, minute, hosts: &[&str]| {
            let mut object = ingress(name, minute, json!({"tls": [{"hosts": hosts, "secretName": "site"}]}));
            object.set(&["metadata", "annotations", ACME], "true");
            object
        };
        let mut older = ingress(
            "older",
            1,
            json!({"rules": [{"host": "b.com"}, {"host": "bank.com"}, {"host": "*.bank.com"}]}),
        );
        older.set(&["metadata", "namespace"], "bank");
        let mut both = asking("both", 4, &["c.com"]);
        both.set(&["metadata", "annotations", "cert-manager.io/issuer"], "x");
        let objects = [
            asking("b", 3, &["b.com", "*.b.com", "bank.com", "www.bank.com"]),
            asking("a", 2, &["a.com"]),
            asking("empty", 5, &[]),
            both,
            older,
        ];
        let CertificateWishes { wanted, problems } =
            CertificateWishes::new(objects.into_iter(), &HostOwners::new(), |namespace, host| {
                (namespace, host) == ("default", "b.com")
            });
        let wanted =
            wanted.iter().map(|(key, it)| format!("{key} for {}: {:?}\n", it.owner.name(), it.hosts));
        let problems = problems.iter().map(|(object, message)| format!("{}: {message}\n", object.name()));
        expect![[r#"
            default/site for a: {"a.com", "b.com"}
            b: host "bank.com" belongs to namespace bank: ask for its certificate there
            b: host "www.bank.com" belongs to namespace bank: ask for its certificate there
            b: secret "site": only DNS can prove a wildcard: name each host
            both: it also has annotations for cert-manager: remove those, or ingress.xebec.io/acme
            empty: there is nothing to order: name hosts and a Secret of this namespace for TLS
        "#]]
        .assert_eq(&String::from_iter(wanted.chain(problems)));
    }
}
