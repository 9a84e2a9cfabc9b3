//! Leader election by a Lease. Each write names the revision that was read, so only one candidate wins.

use std::time::Duration;

use anyhow::{Result, ensure};
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::PostParams;
use tokio::time::{interval, timeout};

const LEASE_SECONDS: i32 = 4;
const RENEW_PERIOD: Duration = Duration::from_millis(250);
/// Short enough that a leader stops before its Lease expires.
const RENEW_TIMEOUT: Duration = Duration::from_millis(1500);

/// Waits for the Lease, then runs `work` until a renewal fails.
pub(super) async fn lead(leases: &Api<Lease>, replica: &str, work: impl Future<Output = ()>) {
    let mut ticks = interval(RENEW_PERIOD);
    while !holds_lease(leases, replica).await {
        ticks.tick().await;
    }
    let renew = async {
        while holds_lease(leases, replica).await {
            ticks.tick().await;
        }
    };
    tokio::select! {
        () = work => {}
        () = renew => {}
    }
}

async fn holds_lease(leases: &Api<Lease>, replica: &str) -> bool {
    matches!(timeout(RENEW_TIMEOUT, claim(leases, replica)).await, Ok(Ok(())))
}

async fn claim(leases: &Api<Lease>, replica: &str) -> Result<()> {
    let mut lease = leases.entry("greeter").await?.or_insert(Lease::default);
    let spec = lease.get_mut().spec.get_or_insert_default();
    let now = Timestamp::now();
    let age = spec.renew_time.as_ref().map(|time| now.duration_since(time.0));
    let is_free = age.is_none_or(|age| age.as_secs() >= i64::from(LEASE_SECONDS));
    ensure!(is_free || spec.holder_identity.as_deref() == Some(replica), "another replica leads");
    *spec = LeaseSpec {
        holder_identity: Some(replica.to_owned()),
        lease_duration_seconds: Some(LEASE_SECONDS),
        renew_time: Some(MicroTime(now)),
        ..LeaseSpec::default()
    };
    Ok(lease.commit(&PostParams::default()).await?)
}
