//! The Secret with an issued certificate. An annotation has the fingerprint of what the leader wrote, so whoever
//! stores another certificate in it owns it from then on.

use instant_acme::CertificateIdentifier;
use rcgen::{KeyPair, PublicKeyData as _};
use rustls::pki_types::CertificateDer;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::parse_x509_pem;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::acme::{WantedCertificate, belongs_to_cert_manager};
use xebec_model::object::metadata;
use xebec_model::secret;
use xebec_model::tls_secret::TLS_SECRET_TYPE;

use super::{fingerprint, secret_text};

const FINGERPRINT: &str = "ingress.xebec.io/acme-fingerprint";
const DIRECTORY: &str = "ingress.xebec.io/acme-directory";

#[derive(Debug, PartialEq, thiserror::Error)]
#[error("secret {0:?} is somebody else's, and is left alone: delete it, or name another")]
pub(super) struct ForeignSecret(String);

/// The first certificate of a chain.
struct LeafCertificate {
    der: CertificateDer<'static>,
    public_key: Vec<u8>,
    hosts: Vec<String>,
    lifetime: ValidityPeriod,
}

impl LeafCertificate {
    fn parse(chain: &str) -> Option<Self> {
        let (_, first) = parse_x509_pem(chain.as_bytes()).ok()?;
        let certificate = first.parse_x509().ok()?;
        let names = &certificate.subject_alternative_name().ok()??.value.general_names;
        let hosts = names.iter().filter_map(|name| match name {
            GeneralName::DNSName(host) => Some((*host).to_owned()),
            _ => None,
        });
        Some(Self {
            public_key: certificate.public_key().raw.to_vec(),
            hosts: hosts.collect(),
            lifetime: ValidityPeriod {
                start: certificate.validity.not_before.timestamp(),
                end: certificate.validity.not_after.timestamp(),
            },
            der: CertificateDer::from(first.contents.clone()),
        })
    }
}

/// When a certificate is valid, in seconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct ValidityPeriod {
    pub(super) start: i64,
    pub(super) end: i64,
}

impl ValidityPeriod {
    fn usual_renewal(self) -> i64 {
        self.end - (self.end - self.start) / 3
    }

    /// Leaves the last sixth for failed attempts.
    pub(super) fn latest_renewal(self) -> i64 {
        self.end - (self.end - self.start) / 6
    }
}

/// A certificate that its CA can be asked about.
pub(super) struct IssuedCertificate {
    pub(super) id: CertificateIdentifier<'static>,
    pub(super) lifetime: ValidityPeriod,
}

impl IssuedCertificate {
    /// `None` unless it is from the CA of `directory`.
    pub(super) fn read(stored: &Object, directory: &str) -> Option<Self> {
        if stored.annotation(DIRECTORY) != Some(&fingerprint(directory)) {
            return None;
        }
        let leaf = LeafCertificate::parse(&secret_text(stored, "tls.crt"))?;
        Some(Self { id: CertificateIdentifier::try_from(&leaf.der).ok()?, lifetime: leaf.lifetime })
    }
}

/// The second from which the Secret needs a new certificate: after two thirds of the present one's life, or 0 if
/// that does not fit.
pub(super) fn renewal_time(
    stored: Option<&Object>,
    wanted: &WantedCertificate,
    directory: &str,
) -> Result<i64, ForeignSecret> {
    let Some(stored) = stored else { return Ok(0) };
    let chain = secret_text(stored, "tls.crt");
    if stored.annotation(FINGERPRINT) != Some(&fingerprint(&chain)) || belongs_to_cert_manager(stored) {
        return Err(ForeignSecret(wanted.secret.clone()));
    }
    if stored.annotation(DIRECTORY) != Some(&fingerprint(directory)) {
        return Ok(0);
    }
    Ok(renewal_of_chain(&chain, &secret_text(stored, "tls.key"), wanted).unwrap_or(0))
}

/// `None` unless it covers all hosts and belongs to the key.
pub(super) fn renewal_of_chain(chain: &str, key: &str, wanted: &WantedCertificate) -> Option<i64> {
    let leaf = LeafCertificate::parse(chain)?;
    let has_key = KeyPair::from_pem(key).ok()?.subject_public_key_info() == leaf.public_key;
    let has_hosts = wanted.hosts.iter().all(|host| leaf.hosts.contains(host));
    (has_key && has_hosts).then(|| leaf.lifetime.usual_renewal())
}

/// Whether to order a certificate for `rest`, the hosts of `wanted` that the CA has not refused. A refusal may
/// pass, so a host that the stored certificate covers is given up only in the last sixth of its life.
pub(super) fn is_rest_due(
    stored: Option<&Object>,
    wanted: &WantedCertificate,
    rest: &WantedCertificate,
    directory: &str,
    now: i64,
) -> bool {
    let kept_until = || {
        let leaf = LeafCertificate::parse(&secret_text(stored?, "tls.crt"))?;
        let mut refused = wanted.hosts.difference(&rest.hosts);
        refused.any(|host| leaf.hosts.contains(host)).then(|| leaf.lifetime.latest_renewal())
    };
    !rest.hosts.is_empty()
        && renewal_time(stored, rest, directory).is_ok_and(|time| time <= now)
        && kept_until().is_none_or(|time| time <= now)
}

pub(super) fn fill(secret: &mut Object, chain: &str, key: &str, directory: &str) {
    secret::TYPE.set(secret, TLS_SECRET_TYPE);
    secret::DATA.insert(secret, "tls.crt", chain.as_bytes());
    secret::DATA.insert(secret, "tls.key", key.as_bytes());
    metadata::ANNOTATIONS.insert(secret, FINGERPRINT, fingerprint(chain.trim()));
    metadata::ANNOTATIONS.insert(secret, DIRECTORY, fingerprint(directory));
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, date_time_ymd};

    use super::*;

    #[test]
    fn a_refused_host_blocks_no_renewal_and_is_given_up_late() {
        let mut params = CertificateParams::new(["a", "b"].map(str::to_owned)).expect("names");
        params.not_before = date_time_ymd(2027, 1, 1);
        params.not_after = date_time_ymd(2027, 1, 31);
        let key = KeyPair::generate().expect("a key");
        let mut stored = Object::default();
        fill(&mut stored, &params.self_signed(&key).expect("signed").pem(), &key.serialize_pem(), "ca");
        let wish = |hosts: &str| WantedCertificate {
            owner: Object::default(),
            secret: String::new(),
            hosts: hosts.chars().map(String::from).collect(),
        };
        let first_day = |rest| {
            (1..=31).find(|day| {
                let now = date_time_ymd(2027, 1, *day).unix_timestamp();
                is_rest_due(Some(&stored), &wish("abcd"), &wish(rest), "ca", now)
            })
        };
        assert_eq!(["abc", "ab", "a", ""].map(first_day), [Some(1), Some(21), Some(26), None]);
    }

    #[test]
    fn only_an_own_secret_is_renewed() {
        let mut params = CertificateParams::new(["a.com".to_owned()]).expect("a name");
        params.not_before = date_time_ymd(2027, 1, 1);
        params.not_after = date_time_ymd(2027, 1, 31);
        let [key, other_key] = [(); 2].map(|()| KeyPair::generate().expect("a key"));
        let [own, mismatched] = [&key, &other_key].map(|stored_key| {
            let mut secret = Object::default();
            fill(
                &mut secret,
                &params.self_signed(&key).expect("signed").pem(),
                &stored_key.serialize_pem(),
                "first",
            );
            secret
        });
        let time = |stored: &Object, host: &str, directory| {
            let wanted = WantedCertificate {
                owner: Object::default(),
                secret: String::new(),
                hosts: [host.to_owned()].into(),
            };
            renewal_time(Some(stored), &wanted, directory).ok()
        };
        assert_eq!(time(&own, "a.com", "first"), Some(date_time_ymd(2027, 1, 21).unix_timestamp()));
        assert_eq!(
            [
                time(&own, "b.com", "first"),
                time(&own, "a.com", "second"),
                time(&mismatched, "a.com", "first")
            ],
            [Some(0); 3]
        );
        for path in [
            &["data", "tls.crt"][..],
            &["metadata", "annotations", "cert-manager.io/issuer-name"],
            &["metadata"],
        ] {
            let mut taken = own.clone();
            taken.set(path, "eA==");
            assert_eq!(time(&taken, "b.com", "first"), None, "{path:?}");
        }
    }
}
