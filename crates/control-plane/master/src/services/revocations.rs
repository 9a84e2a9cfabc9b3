//! Revokes the certificates of users, and lists the revocations. The API server enforces them.

use jiff::SignedDuration;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apiserver::authentication::certificate_revocation::Revocation;
use xebec_apiserver::clock::rfc3339;
use xebec_apiserver::{NODE_USER_PREFIX, node_key};
use xebec_rpc::v1;
use xebec_rpc::v1::revoke_certificate_request::Subject;
use xebec_state::{Operation, Transaction};

use super::cluster::api_error;
use crate::master::MasterContext;
use crate::pki::{
    CertificateAuthority, MASTERS_GROUP, MasterPort, certificate_der, pem_certificates, revocation_copy,
};
use xebec_apiserver::store::put_json;

/// No certificate of a user is valid for longer, so an older revocation has no effect.
const RETENTION: SignedDuration = SignedDuration::from_hours(24 * 367);
/// The longest name, in bytes.
const MAX_USER_BYTES: usize = 1024;

impl MasterContext {
    /// Stores a revocation, and removes those that have outlived their certificates.
    pub(super) async fn revoke(
        &self,
        revoked_by: &str,
        subject: Option<Subject>,
    ) -> Result<v1::RevokeCertificateResponse, ApiError> {
        let (user, key) = match subject {
            Some(Subject::Certificate(pem)) => self.read_own_certificate(&pem)?,
            Some(Subject::User(name)) if (1..=MAX_USER_BYTES).contains(&name.len()) => (name, None),
            _ => {
                return Err(bad_request(format!(
                    "set certificate, or a user of 1 to {MAX_USER_BYTES} bytes"
                )));
            }
        };
        if let Some(node) = user.strip_prefix(NODE_USER_PREFIX) {
            return Err(bad_request(format!("{user:?} is a node: lock it out with `xctl node lock {node}`")));
        }
        let revocation = Revocation { user, key, revoked_at: self.now(), revoked_by: revoked_by.to_owned() };
        let is_needless = |old: &Revocation| revocation.revoked_at.duration_since(old.revoked_at) > RETENTION;
        let needless = Vec::from_iter(Revocation::list(&self.node.state()).filter(is_needless));
        let deletions = needless.iter().map(|old| Operation::Delete(old.store_key()));
        let operations = deletions.chain([put_json(revocation.store_key(), &revocation)]).collect();
        self.node.propose(&Transaction { operations, ..Transaction::default() }).await.map_err(api_error)?;
        tracing::info!(
            user = revoked_by,
            revoked = revocation.user,
            key = revocation.key,
            "revoked certificates"
        );
        Ok(v1::RevokeCertificateResponse { revocation: Some(to_wire(revocation)) })
    }

    /// Takes the revocations from a node's copy that a restore has lost.
    pub(super) async fn adopt_revocations(&self, node: &str, copy: &[u8]) -> Result<(), ApiError> {
        let mut known = revocation_copy::decode(copy, &self.sealing_key);
        known.retain(|revocation| self.now().duration_since(revocation.revoked_at) <= RETENTION);
        let operations = revocation_copy::plan_missing(&self.node.state(), known);
        if !operations.is_empty() {
            let count = operations.len();
            self.node
                .propose(&Transaction { operations, ..Transaction::default() })
                .await
                .map_err(api_error)?;
            tracing::info!(node, count, "took revocations from a node");
        }
        Ok(())
    }

    pub(super) async fn list_revocations(&self) -> Result<Vec<v1::Revocation>, ApiError> {
        self.node.barrier().await.map_err(api_error)?;
        let mut revocations = Vec::from_iter(Revocation::list(&self.node.state()));
        revocations.sort_by_key(|revocation| revocation.revoked_at);
        Ok(revocations.into_iter().map(to_wire).collect())
    }

    /// The user and the key of a certificate. One of another cluster is a mistake that must not pass for a revocation.
    fn read_own_certificate(&self, pem: &str) -> Result<(String, Option<String>), ApiError> {
        let bundle = pem_certificates(&self.keys().port_bundle(MasterPort::Client));
        let mut authorities = bundle.iter().filter_map(|ca| CertificateAuthority::load(ca, "").ok());
        let foreign = || bad_request("certificate: this is no client certificate of this cluster".to_owned());
        let user = authorities.find_map(|ca| ca.user_ignoring_expiry(pem)).ok_or_else(foreign)?;
        if user.is_in(MASTERS_GROUP) {
            let why = "certificate: this is a master's: remove the master, and then run `xebec rotate-keys`";
            return Err(bad_request(why.to_owned()));
        }
        let der = certificate_der(pem).map_err(|_| foreign())?;
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).map_err(|_| foreign())?;
        Ok((user.name, Some(node_key::fingerprint(certificate.public_key().raw))))
    }
}

fn to_wire(Revocation { user, key, revoked_at, revoked_by }: Revocation) -> v1::Revocation {
    v1::Revocation { user, key: key.unwrap_or_default(), revoked_at: rfc3339(revoked_at), revoked_by }
}
