//! The certificates that objects ask an ACME CA for, and the challenges that the ingress answers for the leader.
//!
//! The leader can prove every host that leads to the ingress, and every name in the domains whose DNS it may change.
//! So only one namespace may ask for each host.

mod host_claims;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::{ingress, ingress_rule, ingress_tls, object};

use self::host_claims::{ClaimError, HostClaims, covering_wildcard, is_wildcard};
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

/// The domains in which the leader proves names by DNS records, in lower case and without a final dot.
#[derive(Clone, Debug, Default)]
pub struct DnsDomains(pub Vec<String>);

impl DnsDomains {
    /// Whether a host or a wildcard is one of the domains, or below one.
    #[must_use]
    pub fn contains(&self, host: &str) -> bool {
        let mut prefixes = self.0.iter().filter_map(|domain| host.strip_suffix(domain));
        prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('.'))
    }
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
        dns_domains: &DnsDomains,
        is_held: impl Fn(&str, &str) -> bool,
    ) -> Self {
        let mut claims = HostClaims::new(exclusive_owners);
        let mut asking = Vec::new();
        for object in objects {
            let hosts = named_hosts(&object);
            for NamedHost { host, .. } in &hosts {
                claims.add(host, &object, is_held(object.namespace(), host));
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
                let claim = if !is_wildcard(host) {
                    claims.check(host, object.namespace(), admitter.as_deref())
                } else if dns_domains.contains(host) {
                    claims.check_wildcard(host, object.namespace(), admitter.as_deref())
                } else {
                    Err(ClaimError::WildcardWithoutDns)
                };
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
        // Let's Encrypt refuses a host beside the wildcard that covers it.
        for WantedCertificate { hosts, .. } in wishes.wanted.values_mut() {
            let named = hosts.clone();
            hosts.retain(|host| covering_wildcard(host).is_none_or(|wildcard| !named.contains(&wildcard)));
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
        } else if host.is_empty() {
            return Some(format!("secret {secret:?}: no certificate covers all names: name a host"));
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
    use xebec_json::json;

    use super::*;
    use crate::tests::ingress;

    /// `objects` are `NAMESPACE KIND HOSTS`, the oldest first, and all of them ask. `held` is `NAMESPACE HOST`.
    fn wishes(objects: &[&str], owners: &[(&str, &str)], held: &str) -> CertificateWishes {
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
        let domains = DnsDomains(vec!["lan".to_owned()]);
        CertificateWishes::new(objects, &owners, &domains, |namespace, host| {
            held == format!("{namespace} {host}")
        })
    }

    /// Who gets `w.test`.
    fn recipients(objects: &[&str], owners: &[(&str, &str)], holder: &str) -> String {
        wishes(objects, owners, &format!("{holder} w.test"))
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
        let CertificateWishes { wanted, problems } = CertificateWishes::new(
            objects.into_iter(),
            &HostOwners::new(),
            &DnsDomains::default(),
            |namespace, host| (namespace, host) == ("default", "b.com"),
        );
        let wanted =
            wanted.iter().map(|(key, it)| format!("{key} for {}: {:?}\n", it.owner.name(), it.hosts));
        let problems = problems.iter().map(|(object, message)| format!("{}: {message}\n", object.name()));
        expect![[r#"
            default/site for a: {"a.com", "b.com"}
            b: host "*.b.com" can be proven only by DNS: name each host, or have its domain added to dns-domains in secret kube-system/acme
            b: host "bank.com" belongs to namespace bank: ask for its certificate there
            b: host "www.bank.com" belongs to namespace bank: ask for its certificate there
            both: it also has annotations for cert-manager: remove those, or ingress.xebec.io/acme
            empty: there is nothing to order: name hosts and a Secret of this namespace for TLS
        "#]]
        .assert_eq(&String::from_iter(wanted.chain(problems)));
    }

    #[test]
    fn a_wildcard_takes_no_host_from_another_namespace() {
        let ordered = |objects: &[&str], owners: &[(&str, &str)], held| {
            let wanted = wishes(objects, owners, held).wanted.into_values();
            Vec::from_iter(
                wanted.map(|it| format!("{} {}", it.owner.namespace(), Vec::from_iter(it.hosts).join(" "))),
            )
        };
        let wildcard = "a Ingress *.lan";
        let host = "b Ingress w.lan";
        assert_eq!(ordered(&["a Ingress *.lan lan w.lan x.w.lan *.wlan"], &[], ""), ["a *.lan lan x.w.lan"]);
        assert_eq!(ordered(&[wildcard, host], &[], ""), ["a *.lan"]);
        assert_eq!(ordered(&[host, wildcard], &[], ""), ["b w.lan"]);
        assert_eq!(ordered(&[wildcard, host], &[], "b w.lan"), ["b w.lan"]);
        assert_eq!(ordered(&[wildcard, host], &[("w.lan", "b")], ""), ["b w.lan"]);
        assert_eq!(ordered(&[host, wildcard], &[], "a *.lan"), ["a *.lan", "b w.lan"]);
        assert_eq!(ordered(&["b Gateway *.lan", wildcard], &[], "a *.lan"), ["a *.lan"]);
        assert_eq!(ordered(&[host, "kube-system Ingress *.lan"], &[], ""), ["b w.lan", "kube-system *.lan"]);
    }
}
