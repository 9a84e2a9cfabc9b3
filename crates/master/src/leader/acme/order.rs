//! Takes one order from whatever state it has at the CA to a stored certificate.

use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Error, Identifier, NewAccount, NewOrder,
    Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use serde_json::json;
use tokio::time::{sleep, timeout};
use xebec_api::error::ApiError;
use xebec_ingress_routes::acme::{AcmeChallenge, WantedCertificate};

use super::issued_secret::{ForeignSecret, fill, renewal_of_chain, renewal_time};
use super::ledger::{OrderLedger, PlacedOrder};
use super::settings::AcmeSettings;
use super::storage::AcmeStorage;
use super::transport::AcmeTransport;

/// All other orders wait meanwhile.
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
/// How long the ingress pods get to learn of the challenges.
const PROPAGATION: Duration = Duration::from_secs(2);
const POLLING: RetryPolicy = RetryPolicy::new().timeout(ORDER_TIMEOUT);
const UNKNOWN_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

#[derive(Debug, thiserror::Error)]
pub(super) enum OrderError {
    #[error(transparent)]
    Acme(#[from] Error),
    #[error("check that {host} leads to port {port} of the ingress: the CA says: {detail}")]
    NotValidated { host: String, port: u16, detail: String },
    #[error("the CA's certificate is unreadable, lacks a host or is for another key")]
    WrongCertificate,
    #[error("cannot make a key or a request: {0}")]
    Key(#[from] rcgen::Error),
    #[error("cannot store it: {0}")]
    Store(#[from] ApiError),
    #[error(transparent)]
    Foreign(#[from] ForeignSecret),
}

pub(super) struct OrderRun<'a> {
    pub(super) storage: AcmeStorage<'a>,
    pub(super) settings: &'a AcmeSettings,
    pub(super) ledger: &'a mut OrderLedger,
    pub(super) key: &'a str,
    pub(super) certificate: &'a WantedCertificate,
}

impl OrderRun<'_> {
    /// An error comes with the CA's `Retry-After`.
    pub(super) async fn complete(mut self) -> Result<(), (OrderError, Option<String>)> {
        let transport = AcmeTransport::new(&self.settings.roots).map_err(|error| (error.into(), None))?;
        let outcome = timeout(ORDER_TIMEOUT, Box::pin(self.advance(transport.clone())))
            .await
            .unwrap_or(Err(Error::Timeout(None).into()));
        match &outcome {
            Err(OrderError::Acme(Error::Api(problem)))
                if problem.r#type.as_deref() == Some(UNKNOWN_ACCOUNT) =>
            {
                self.ledger.account = None
            }
            Err(OrderError::WrongCertificate) => self.ledger.entry(self.key).order = None,
            _ => {}
        }
        outcome.map_err(|error| (error, transport.retry_after.get().cloned()))
    }

    async fn advance(&mut self, transport: AcmeTransport) -> Result<(), OrderError> {
        self.check_storable().await?;
        let account = self.account(transport).await?;
        let (mut order, key_pem) = self.resume_or_place(&account).await?;
        if order.state().status == OrderStatus::Pending {
            self.prove_hosts(&mut order).await?;
        }
        if order.state().status == OrderStatus::Ready {
            let mut params = CertificateParams::new(Vec::from_iter(self.certificate.hosts.clone()))?;
            params.distinguished_name = DistinguishedName::new();
            order.finalize_csr(params.serialize_request(&KeyPair::from_pem(&key_pem)?)?.der()).await?;
        }
        let chain = order.poll_certificate(&POLLING).await?;
        // A CA may give two Secrets with the same hosts the same order.
        renewal_of_chain(&chain, &key_pem, self.certificate).ok_or(OrderError::WrongCertificate)?;
        // Somebody may have taken the Secret meanwhile.
        let stored = self.storage.secret_of(self.certificate);
        let directory = &self.settings.directory;
        renewal_time(stored.as_ref(), self.certificate, directory)?;
        let name = ["Secret", self.certificate.owner.namespace(), &self.certificate.secret];
        Ok(self.storage.write(stored, name, |secret| fill(secret, &chain, &key_pem, directory)).await?)
    }

    /// A certificate that cannot be stored would use up the CA's limits, which all namespaces share.
    async fn check_storable(&self) -> Result<(), OrderError> {
        let sample = rcgen::generate_simple_self_signed(Vec::from_iter(self.certificate.hosts.clone()))?;
        let chain = sample.cert.pem();
        let key_pem = sample.signing_key.serialize_pem();
        let directory = &self.settings.directory;
        Ok(self
            .storage
            .check_write(self.certificate, |secret| fill(secret, &chain, &key_pem, directory))
            .await?)
    }

    async fn account(&mut self, transport: AcmeTransport) -> Result<Account, OrderError> {
        let builder = Account::builder_with_http(Box::new(transport));
        if let Some(credentials) = self.ledger.account.clone().and_then(|it| serde_json::from_value(it).ok())
        {
            return Ok(builder.from_credentials(credentials).await?);
        }
        let AcmeSettings { directory, contact, external_account, .. } = self.settings;
        let contact = contact.as_deref();
        let new = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let (account, credentials) =
            builder.create(&new, directory.clone(), external_account.as_ref()).await?;
        self.ledger.account = Some(json!(credentials));
        self.storage.save_ledger(self.ledger).await?;
        Ok(account)
    }

    async fn resume_or_place(&mut self, account: &Account) -> Result<(Order, String), OrderError> {
        if let Some(PlacedOrder { url, key_pem }) = self.ledger.entry(self.key).order.clone() {
            match account.order(url).await.map(|mut order| (order.state().status, order)) {
                Ok((OrderStatus::Invalid, _)) => {}
                Ok((_, order)) => return Ok((order, key_pem)),
                Err(Error::Api(problem)) if problem.status.is_none_or(|status| status < 429) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let hosts = Vec::from_iter(self.certificate.hosts.iter().cloned().map(Identifier::Dns));
        let order = account.new_order(&NewOrder::new(&hosts)).await?;
        let key_pem = KeyPair::generate()?.serialize_pem();
        self.ledger.entry(self.key).order =
            Some(PlacedOrder { url: order.url().to_owned(), key_pem: key_pem.clone() });
        self.storage.save_ledger(self.ledger).await?;
        Ok((order, key_pem))
    }

    async fn prove_hosts(&mut self, order: &mut Order) -> Result<(), OrderError> {
        self.storage.publish(&list_challenges(order).await?).await?;
        sleep(PROPAGATION).await;
        let kinds = &self.settings.challenges;
        let kind = &kinds[self.ledger.entry(self.key).failures as usize % kinds.len()];
        let mut authorizations = order.authorizations();
        while let Some(mut host) = authorizations.next().await.transpose()? {
            // An earlier leader may have started one.
            if host.status == AuthorizationStatus::Pending
                && host.challenges.iter().all(|it| it.status == ChallengeStatus::Pending)
            {
                host.challenge(kind.clone())
                    .ok_or(Error::Unsupported("this type of challenge"))?
                    .set_ready()
                    .await?;
            }
        }
        let outcome = order.poll_ready(&POLLING).await;
        if order.state().status == OrderStatus::Invalid {
            check_validations(order).await?;
        }
        Ok(outcome.map(drop)?)
    }
}

async fn list_challenges(order: &mut Order) -> Result<Vec<AcmeChallenge>, Error> {
    let mut challenges = Vec::new();
    for (kind, is_tls) in [(ChallengeType::Http01, false), (ChallengeType::TlsAlpn01, true)] {
        let mut authorizations = order.authorizations();
        while let Some(mut host) = authorizations.next().await.transpose()? {
            challenges.extend(host.challenge(kind.clone()).map(|it| AcmeChallenge {
                host: it.identifier().to_string(),
                key_authorization: it.key_authorization().as_str().to_owned(),
                is_tls,
            }));
        }
    }
    Ok(challenges)
}

/// Fails with the first host that the CA could not validate. The order itself does not say which.
async fn check_validations(order: &mut Order) -> Result<(), OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(host) = authorizations.next().await.transpose()? {
        if let Some((kind, problem)) =
            host.challenges.iter().find_map(|it| Some((&it.r#type, it.error.as_ref()?)))
        {
            let port = if *kind == ChallengeType::Http01 { 80 } else { 443 };
            return Err(OrderError::NotValidated {
                host: host.identifier().to_string(),
                port,
                detail: problem.detail.clone().unwrap_or_default(),
            });
        }
    }
    Ok(())
}
