//! The Secret `kube-system/acme`, which names the CA, the account and the ways to prove a host.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use instant_acme::{ChallengeType, ExternalAccountKey};
use rustls::pki_types::CertificateDer;
use xebec_apimachinery::object::Object;
use xebec_model::secret;

use super::dns::{self, DnsSolver};
use super::{fingerprint, secret_text};

const KEYS: [&str; 6] = ["directory", "email", "eab-key-id", "eab-hmac-key", "ca.crt", "challenge"];

#[derive(Debug, thiserror::Error)]
pub(super) enum SettingsError {
    #[error(
        "the cluster has no CA: run `xctl create secret generic acme -n kube-system --from-literal directory=URL`"
    )]
    Missing,
    #[error("the key {0} of secret kube-system/acme must be {1}")]
    Invalid(&'static str, &'static str),
    #[error("secret kube-system/acme has the unknown key {0:?}: use {keys}", keys = [&KEYS[..], &dns::KEYS].concat().join(", "))]
    UnknownKey(String),
}

pub(super) struct AcmeSettings {
    pub(super) directory: String,
    pub(super) contact: Option<String>,
    pub(super) external_account: Option<ExternalAccountKey>,
    /// Trusted for the CA's API. Without any, the host's roots are.
    pub(super) roots: Vec<CertificateDer<'static>>,
    /// The challenges that the ingress may answer.
    ingress_challenges: Vec<ChallengeType>,
    pub(super) dns: Option<DnsSolver>,
    pub(super) account_fingerprint: String,
    /// The Secret's resource version.
    pub(super) version: String,
}

impl AcmeSettings {
    pub(super) fn from_secret(secret: Option<&Object>) -> Result<Self, SettingsError> {
        use SettingsError::{Invalid, Missing, UnknownKey};
        let secret = secret.ok_or(Missing)?;
        if let Some((key, _)) =
            secret::DATA.get(secret).find(|(key, _)| !KEYS.contains(key) && !dns::KEYS.contains(key))
        {
            return Err(UnknownKey(key.to_owned()));
        }
        let [directory, email, key_id, hmac_key, roots, challenge] = KEYS.map(|key| secret_text(secret, key));
        let account_fingerprint = fingerprint(&format!("{directory} {key_id}"));
        if !directory.starts_with("https://") || directory.parse::<http::Uri>().is_err() {
            return Err(Invalid("directory", "a URL with https"));
        }
        let hmac_key = BASE64_URL_SAFE_NO_PAD
            .decode(hmac_key.trim_end_matches('='))
            .ok()
            .filter(|key| key.is_empty() == key_id.is_empty());
        let hmac_key = hmac_key.ok_or(Invalid("eab-hmac-key", "in base64url, and come with eab-key-id"))?;
        let dns = DnsSolver::from_secret(secret)?;
        Ok(Self {
            directory,
            contact: (!email.is_empty()).then(|| format!("mailto:{email}")),
            external_account: (!key_id.is_empty()).then(|| ExternalAccountKey::new(key_id, &hmac_key)),
            roots: match roots.as_bytes() {
                [] => Vec::new(),
                text => xebec_files::pem::certificates(text).map_err(|_| Invalid("ca.crt", "in PEM"))?,
            },
            ingress_challenges: match challenge.to_ascii_lowercase().as_str() {
                "" => vec![ChallengeType::Http01, ChallengeType::TlsAlpn01],
                "http-01" => vec![ChallengeType::Http01],
                "tls-alpn-01" => vec![ChallengeType::TlsAlpn01],
                "dns-01" if dns.is_some() => Vec::new(),
                _ => {
                    return Err(Invalid(
                        "challenge",
                        "http-01, tls-alpn-01, or dns-01 together with dns-domains",
                    ));
                }
            },
            dns,
            account_fingerprint,
            version: secret.resource_version().to_owned(),
        })
    }

    /// Chooses among the challenges that the CA offers for a host. DNS comes first, in its domains. Those of the
    /// ingress take turns after each failure, since only one of the two ports may be open.
    pub(super) fn choose_challenge(
        &self,
        host: &str,
        offered: &[ChallengeType],
        failures: u32,
    ) -> Option<ChallengeType> {
        let is_in_domains = self.dns.as_ref().is_some_and(|dns| dns.domains.contains(host));
        if is_in_domains && offered.contains(&ChallengeType::Dns01) {
            return Some(ChallengeType::Dns01);
        }
        let possible = Vec::from_iter(self.ingress_challenges.iter().filter(|kind| offered.contains(kind)));
        let turn = (failures as usize).checked_rem(possible.len())?;
        Some(possible[turn].clone())
    }
}

#[cfg(test)]
mod tests {
    use instant_acme::ChallengeType::{Dns01, Http01, TlsAlpn01};

    use super::*;

    fn read(keys: &str) -> Result<AcmeSettings, SettingsError> {
        let mut object = Object::default();
        for pair in keys.split(' ').chain(["directory=https://ca.test"]) {
            let (key, value) = pair.split_once('=').expect("KEY=VALUE");
            secret::DATA.insert(&mut object, key, value.as_bytes());
        }
        AcmeSettings::from_secret(Some(&object))
    }

    #[test]
    fn only_an_offered_challenge_is_chosen() {
        let settings = read("dns-domains=a.test,LAN.test. cloudflare-token=t").expect("valid");
        let turns =
            |host, offered: &[_]| [0, 1].map(|failures| settings.choose_challenge(host, offered, failures));
        assert_eq!(turns("wlan.test", &[Dns01, TlsAlpn01, Http01]), [Http01, TlsAlpn01].map(Some));
        assert_eq!(turns("wlan.test", &[Dns01, Http01]), [Http01, Http01].map(Some));
        assert_eq!(turns("wlan.test", &[Dns01]), [None, None]);
        assert_eq!(turns("w.lan.test", &[Http01, Dns01]), [Dns01, Dns01].map(Some));
        assert_eq!(turns("lan.test", &[TlsAlpn01]), [TlsAlpn01, TlsAlpn01].map(Some));
    }

    #[test]
    fn a_wrong_setting_for_dns_names_its_key() {
        for (keys, wrong) in [
            ("challenge=dns-01", "challenge"),
            ("dns-domains=a.test", "rfc2136-server or cloudflare-token"),
            ("cloudflare-token=t", "dns-domains"),
            ("cloudflare-token=t dns-domains=*.a.test", "dns-domains"),
            ("cloudflare-token=t dns-wait-seconds=901", "dns-wait-seconds"),
            ("cloudflare-token=t rfc2136-server=ns", "cloudflare-token"),
            ("rfc2136-key=hmac-sha256:k:AAAA", "rfc2136-server"),
            ("rfc2136-server=ns:dns", "rfc2136-server"),
            ("rfc2136-server=fd00::1 rfc2136-key=hmac-md5:k:AAAA", "rfc2136-key"),
            ("rfc2136-server=[fd00::1]:5353 rfc2136-key=HMAC-SHA512:k.:AAAA", "dns-domains"),
        ] {
            assert!(matches!(read(keys), Err(SettingsError::Invalid(key, _)) if key == wrong), "{keys}");
        }
    }
}
