//! Takes one order from whatever state it has at the CA to a stored certificate.

use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, Error, Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use tokio::time::timeout;
use xebec_apimachinery::error::ApiError;
use xebec_ingress_routes::acme::WantedCertificate;
use xebec_json::json;

use super::issued_secret::{
    ForeignSecret, IssuedCertificate, fill, is_rest_due, renewal_of_chain, renewal_time,
};
use super::ledger::{OrderLedger, PlacedOrder};
use super::settings::AcmeSettings;
use super::storage::AcmeStorage;
use super::transport::AcmeTransport;
use super::validation::{HostFailure, prove_hosts};

/// All other orders wait meanwhile.
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
const GIVE_UP_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const POLLING: RetryPolicy = RetryPolicy::new().timeout(ORDER_TIMEOUT);
/// How often one attempt orders again without the hosts that the CA has refused.
const MAX_SMALLER_ORDERS: usize = 3;
const REJECTED_HOST: &str = "urn:ietf:params:acme:error:rejectedIdentifier";
const UNKNOWN_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

#[derive(Debug, thiserror::Error)]
pub(super) enum OrderError {
    #[error(transparent)]
    Acme(#[from] Error),
    #[error("{first}")]
    NotValidated { first: HostFailure, others: Vec<HostFailure> },
    #[error("the CA's certificate is unreadable, lacks a host or is for another key")]
    WrongCertificate,
    #[error("cannot make a key or a request: {0}")]
    Key(#[from] rcgen::Error),
    #[error("cannot store it: {0}")]
    Store(#[from] ApiError),
    #[error(transparent)]
    Foreign(#[from] ForeignSecret),
}

impl OrderError {
    /// Whether the CA has refused this host in particular.
    fn blames(&self, name: &str) -> bool {
        match self {
            Self::NotValidated { first, others } => others.iter().chain([first]).any(|it| it.host == name),
            Self::Acme(Error::Api(problem)) => {
                let identifier = Some(Identifier::Dns(name.to_owned()));
                // Subproblems are optional, so a CA may name the host only in its sentence.
                let is_quoted = problem.r#type.as_deref() == Some(REJECTED_HOST)
                    && problem.detail.as_ref().is_some_and(|text| text.contains(&format!("{name:?}")));
                is_quoted || problem.subproblems.iter().any(|it| it.identifier == identifier)
            }
            _ => false,
        }
    }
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
        let dns_wait = self.settings.dns.as_ref().map_or(Duration::ZERO, |dns| dns.wait);
        // An order without refused hosts waits for DNS a second time.
        let outcome = timeout(ORDER_TIMEOUT + 2 * dns_wait, Box::pin(self.advance(transport.clone())))
            .await
            .unwrap_or(Err(Error::Timeout(None).into()));
        match &outcome {
            Err(OrderError::Acme(Error::Api(problem)))
                if problem.r#type.as_deref() == Some(UNKNOWN_ACCOUNT) =>
            {
                self.ledger.account = None
            }
            Err(OrderError::Acme(_)) => {
                if let Some(stuck) = self.ledger.entry(self.key).count_failure_of_order() {
                    let closed =
                        timeout(GIVE_UP_TIMEOUT, Box::pin(self.close(stuck, transport.clone()))).await;
                    tracing::warn!(
                        secret = self.key,
                        ?closed,
                        "gave up an order that the CA does not complete"
                    );
                }
            }
            Err(OrderError::WrongCertificate) => self.ledger.entry(self.key).order = None,
            _ => {}
        }
        outcome.map_err(|error| (error, transport.retry_after.get().cloned()))
    }

    async fn advance(&mut self, transport: AcmeTransport) -> Result<(), OrderError> {
        self.check_storable().await?;
        let account = self.account(transport).await?;
        let outcome = match self.resume_or_place(&account).await {
            Ok((order, key_pem)) => self.obtain(order, &key_pem, self.certificate).await,
            Err(error) => Err(error),
        };
        if let Err(error) = &outcome {
            Box::pin(self.order_other_hosts(&account, error)).await;
        }
        outcome
    }

    /// Makes an order invalid. While it is open, a CA may answer a new order for the same hosts with this one.
    async fn close(&mut self, placed: PlacedOrder, transport: AcmeTransport) -> Result<(), OrderError> {
        let mut order = self.account(transport).await?.order(placed.url).await?;
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if matches!(authorization.status, AuthorizationStatus::Pending | AuthorizationStatus::Valid) {
                authorization.deactivate().await?;
            }
        }
        Ok(())
    }

    /// Keeps a refused host from blocking the others of its Secret. The attempt still counts as failed, so the next
    /// one asks for all hosts again. These orders are not in the ledger, which has only the one for all hosts.
    async fn order_other_hosts(&mut self, account: &Account, first_error: &OrderError) {
        let mut rest = self.certificate.clone();
        let mut last_error = None;
        for _ in 0..MAX_SMALLER_ORDERS {
            let count = rest.hosts.len();
            rest.hosts.retain(|host| !last_error.as_ref().unwrap_or(first_error).blames(host));
            let stored = self.storage.secret_of(&rest);
            let now = self.storage.0.context.clock.now().as_second();
            if rest.hosts.len() == count
                || !is_rest_due(stored.as_ref(), self.certificate, &rest, &self.settings.directory, now)
            {
                return;
            }
            let outcome = match self.place(account, &rest).await {
                Ok((order, key_pem)) => self.obtain(order, &key_pem, &rest).await,
                Err(error) => Err(error),
            };
            let Err(error) = outcome else { return self.ledger.hold(&rest) };
            tracing::warn!(secret = self.key, %error, "an order without the refused hosts failed too");
            last_error = Some(error);
        }
    }

    async fn obtain(
        &mut self,
        mut order: Order,
        key_pem: &str,
        certificate: &WantedCertificate,
    ) -> Result<(), OrderError> {
        if order.state().status == OrderStatus::Pending {
            prove_hosts(self, &mut order).await?;
        }
        if order.state().status == OrderStatus::Ready {
            let mut params = CertificateParams::new(Vec::from_iter(certificate.hosts.clone()))?;
            params.distinguished_name = DistinguishedName::new();
            order.finalize_csr(params.serialize_request(&KeyPair::from_pem(key_pem)?)?.der()).await?;
        }
        let chain = order.poll_certificate(&POLLING).await?;
        // A CA may give two Secrets with the same hosts the same order.
        renewal_of_chain(&chain, key_pem, certificate).ok_or(OrderError::WrongCertificate)?;
        // Somebody may have taken the Secret meanwhile.
        let stored = self.storage.secret_of(certificate);
        let directory = &self.settings.directory;
        renewal_time(stored.as_ref(), certificate, directory)?;
        let name = ["Secret", certificate.owner.namespace(), &certificate.secret];
        Ok(self.storage.write(stored, name, |secret| fill(secret, &chain, key_pem, directory)).await?)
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
        if let Some(credentials) = self.ledger.credentials() {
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
        if let Some(PlacedOrder { url, key_pem, .. }) = self.ledger.entry(self.key).order.clone() {
            match account.order(url).await.map(|mut order| (order.state().status, order)) {
                Ok((OrderStatus::Invalid, _)) => {}
                Ok((_, order)) => return Ok((order, key_pem)),
                Err(Error::Api(problem)) if problem.status.is_none_or(|status| status < 429) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let (order, key_pem) = self.place(account, self.certificate).await?;
        self.ledger.entry(self.key).order =
            Some(PlacedOrder { url: order.url().to_owned(), key_pem: key_pem.clone(), failed_attempts: 0 });
        self.storage.save_ledger(self.ledger).await?;
        Ok((order, key_pem))
    }

    /// Returns a new order, and a new key for it in PEM.
    async fn place(
        &self,
        account: &Account,
        certificate: &WantedCertificate,
    ) -> Result<(Order, String), OrderError> {
        let hosts = Vec::from_iter(certificate.hosts.iter().cloned().map(Identifier::Dns));
        let key_pem = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_pem();
        let stored = self.storage.secret_of(certificate);
        // A CA may exempt an order from its rate limits if it names the certificate that it replaces.
        if let Some(old) = stored.and_then(|it| IssuedCertificate::read(&it, &self.settings.directory)) {
            match account.new_order(&NewOrder::new(&hosts).replaces(old.id)).await {
                Ok(order) => return Ok((order, key_pem)),
                Err(Error::Api(problem)) if problem.status == Some(429) => {
                    return Err(Error::Api(problem).into());
                }
                Err(error) => tracing::debug!(secret = self.key, %error, "the CA takes no replacing order"),
            }
        }
        Ok((account.new_order(&NewOrder::new(&hosts)).await?, key_pem))
    }
}
