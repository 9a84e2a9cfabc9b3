//! Proves the hosts of an order: publishes the answers to the CA's challenges, and has the CA check them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use instant_acme::{AuthorizationStatus, ChallengeStatus, ChallengeType, Order, OrderStatus};
use tokio::time::sleep;
use xebec_ingress_routes::acme::AcmeChallenge;

use super::dns::{ChallengeRecord, DnsError, RecordChange};
use super::order::{OrderError, OrderRun, POLLING};

/// How long the ingress pods get to learn of the challenges.
const INGRESS_WAIT: Duration = Duration::from_secs(2);

/// Why a host is not proven.
#[derive(Debug)]
pub(super) struct HostFailure {
    pub(super) host: String,
    cause: FailureCause,
}

#[derive(Debug)]
enum FailureCause {
    NoChallenge { offered: Vec<ChallengeType> },
    RecordNotAdded(Box<DnsError>),
    Rejected { kind: ChallengeType, detail: String },
}

impl fmt::Display for HostFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = &self.host;
        match &self.cause {
            FailureCause::NoChallenge { offered } => write!(
                f,
                "the CA offers only {offered:?} for {host}: check challenge and dns-domains in secret kube-system/acme"
            ),
            FailureCause::RecordNotAdded(error) => write!(f, "cannot add the DNS record for {host}: {error}"),
            FailureCause::Rejected { kind: ChallengeType::Dns01, detail } => write!(
                f,
                "check that the public zone of {host} is the one that gets the record, or raise dns-wait-seconds: \
                 the CA says: {detail}"
            ),
            FailureCause::Rejected { kind, detail } => {
                let port = if *kind == ChallengeType::Http01 { 80 } else { 443 };
                write!(f, "check that {host} leads to port {port} of the ingress: the CA says: {detail}")
            }
        }
    }
}

/// What proves the open hosts of an order.
#[derive(Default)]
struct ProofPlan {
    of_ingress: Vec<AcmeChallenge>,
    /// By host.
    records: BTreeMap<String, ChallengeRecord>,
    /// By host, the challenges that the CA does not check yet.
    unstarted: BTreeMap<String, ChallengeType>,
}

/// Returns when the order is ready.
pub(super) async fn prove_hosts(run: &mut OrderRun<'_>, order: &mut Order) -> Result<(), OrderError> {
    let mut plan = plan_proofs(run, order).await?;
    run.storage.publish(&plan.of_ingress).await?;
    let dns_wait = add_records(run, plan.records).await?;
    sleep(INGRESS_WAIT.max(dns_wait)).await;

    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if let Some(kind) = plan.unstarted.remove(&authorization.identifier().to_string())
            && let Some(mut challenge) = authorization.challenge(kind)
        {
            challenge.set_ready().await?;
        }
    }
    let outcome = order.poll_ready(&POLLING).await;
    if order.state().status == OrderStatus::Invalid {
        check_validations(order).await?;
    }
    Ok(outcome.map(drop)?)
}

async fn plan_proofs(run: &mut OrderRun<'_>, order: &mut Order) -> Result<ProofPlan, OrderError> {
    let failed_attempts = run.ledger.entry(run.key).failures;
    let mut plan = ProofPlan::default();
    let mut failures = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let host = authorization.identifier().to_string();
        let offered = Vec::from_iter(authorization.challenges.iter().map(|it| it.r#type.clone()));
        // An earlier attempt may have started one.
        let started = authorization.challenges.iter().find(|it| it.status != ChallengeStatus::Pending);
        let kind = if let Some(started) = started {
            started.r#type.clone()
        } else if let Some(kind) = run.settings.choose_challenge(&host, &offered, failed_attempts) {
            plan.unstarted.insert(host.clone(), kind.clone());
            kind
        } else {
            failures.push(HostFailure { host, cause: FailureCause::NoChallenge { offered } });
            continue;
        };
        tracing::debug!(host, ?kind, "proving a host");
        let answer = authorization.challenge(kind.clone()).expect("the CA offers it").key_authorization();
        if kind == ChallengeType::Dns01 {
            plan.records.insert(host.clone(), ChallengeRecord::new(&host, answer.dns_value()));
        } else {
            let is_tls = kind == ChallengeType::TlsAlpn01;
            plan.of_ingress.push(AcmeChallenge {
                host,
                key_authorization: answer.as_str().to_owned(),
                is_tls,
            });
        }
    }
    fail_with(failures).map(|()| plan)
}

/// Returns how long the records take to spread.
async fn add_records(
    run: &mut OrderRun<'_>,
    records: BTreeMap<String, ChallengeRecord>,
) -> Result<Duration, OrderError> {
    let dns = match &run.settings.dns {
        Some(dns) if !records.is_empty() => dns,
        _ => return Ok(Duration::ZERO),
    };
    run.ledger.dns_records.extend(records.values().cloned());
    run.storage.save_ledger(run.ledger).await?;
    for (host, record) in records {
        if let Err(error) = dns.change(RecordChange::Add, &record).await {
            let first = HostFailure { host, cause: FailureCause::RecordNotAdded(Box::new(error)) };
            return Err(OrderError::NotValidated { first, others: Vec::new() });
        }
    }
    Ok(dns.wait)
}

/// Fails with the hosts that the CA could not validate. The order itself does not say which.
async fn check_validations(order: &mut Order) -> Result<(), OrderError> {
    let mut failures = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await.transpose()? {
        failures.extend(authorization.challenges.iter().find_map(|challenge| {
            let detail = challenge.error.as_ref()?.detail.clone().unwrap_or_default();
            let cause = FailureCause::Rejected { kind: challenge.r#type.clone(), detail };
            Some(HostFailure { host: authorization.identifier().to_string(), cause })
        }));
    }
    fail_with(failures)
}

fn fail_with(mut failures: Vec<HostFailure>) -> Result<(), OrderError> {
    if failures.is_empty() {
        return Ok(());
    }
    Err(OrderError::NotValidated { first: failures.remove(0), others: failures })
}
