//! `wait`: waits until objects exist, are deleted, or have a condition or a field value.

mod condition;

use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, sleep, timeout_at};
use xebec_kinds::resource::Resource;

use crate::cli::durations;
use crate::output::Output;
use crate::selection::object_selector::{self, ObjectRef, ObjectSelector};
use crate::session::{Session, reference};
use condition::WaitCondition;

/// Arguments of `wait`.
#[derive(Args)]
pub(crate) struct WaitArgs {
    /// TYPE NAME… or TYPE/NAME…
    #[arg(required_unless_present = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    /// condition=NAME[=VALUE], jsonpath='{PATH}'[=VALUE], create or delete
    #[arg(long, value_parser = WaitCondition::parse)]
    pub(crate) r#for: WaitCondition,
    /// Maximum time to wait; 0 checks once, and a negative value waits for a week
    #[arg(long, value_parser = parse_timeout, default_value = "30s", allow_hyphen_values = true)]
    pub(crate) timeout: Duration,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
}

enum WaitOutcome {
    ConditionMet,
    TimedOut,
}

/// The timeout for negative values, as in kubectl.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(7 * 86_400);

/// How often a selector is tried again until it matches.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

fn parse_timeout(text: &str) -> Result<Duration, String> {
    match text.strip_prefix('-') {
        Some(magnitude) => durations::parse(magnitude).map(|_| LONGEST_TIMEOUT),
        None => durations::parse(text),
    }
}

/// Waits for each selected object, all within one timeout.
pub(crate) async fn run(session: &Session, args: &WaitArgs, out: &mut Output) -> Result<()> {
    let deadline = Instant::now() + args.timeout;
    let targets = select_targets(session, args, deadline).await?;
    let mut timeouts = Vec::new();
    for target in targets {
        let ObjectRef { resource, namespace, name } = target.map_err(|error| anyhow!(error))?;
        match wait_for_object(session, &args.r#for, resource, &namespace, &name, deadline).await? {
            WaitOutcome::ConditionMet => out.line(format!("{} condition met", reference(resource, &name)))?,
            WaitOutcome::TimedOut => {
                timeouts.push(format!("timed out waiting for the condition on {}/{name}", resource.plural()))
            }
        }
    }
    if timeouts.is_empty() { Ok(()) } else { bail!("{}", timeouts.join("; ")) }
}

/// Selects the objects to wait for. As in kubectl, a selector without a match is no error for `delete`, and
/// `create` waits for its first match.
async fn select_targets(
    session: &Session,
    args: &WaitArgs,
    deadline: Instant,
) -> Result<Vec<Result<ObjectRef, String>>> {
    loop {
        let targets = object_selector::resolve_targets(session, &args.words, &args.object_selector).await?;
        if !targets.is_empty() {
            return Ok(targets);
        }
        match args.r#for {
            WaitCondition::Delete => return Ok(targets),
            WaitCondition::Create if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            WaitCondition::Create => bail!("timed out waiting for a matching resource"),
            WaitCondition::Condition { .. } | WaitCondition::Field { .. } => {
                bail!("no matching resources found")
            }
        }
    }
}

/// Waits until the object meets the condition, or until the deadline. It is checked at least once.
async fn wait_for_object(
    session: &Session,
    condition: &WaitCondition,
    resource: &'static Resource,
    namespace: &str,
    name: &str,
    deadline: Instant,
) -> Result<WaitOutcome> {
    let current = session.client.find(resource, namespace, name).await?;
    if condition.is_met(current.as_ref()) {
        return Ok(WaitOutcome::ConditionMet);
    }
    if current.is_none() && !condition.allows_missing_object() {
        return Err(session.client.get(resource, namespace, name).await.map(drop).err().map_or_else(
            || anyhow!("{} has only just been created: try again", reference(resource, name)),
            Into::into,
        ));
    }
    let (cache, mut changes) = session.watch_object(resource, namespace, name);
    let watch = async {
        cache.synced().await;
        loop {
            let latest = cache.get(namespace, name);
            // A StatefulSet replaces a pod under the same name, faster than the watch may show the gap.
            let is_replaced =
                current.as_ref().zip(latest.as_deref()).is_some_and(|(old, new)| old.uid() != new.uid());
            if condition.is_met(latest.as_deref()) || (is_replaced && *condition == WaitCondition::Delete) {
                break Ok(WaitOutcome::ConditionMet);
            }
            if let Err(RecvError::Closed) = changes.recv().await {
                break Err(anyhow!("the watch ended: run the command again"));
            }
        }
    };
    let outcome = timeout_at(deadline, watch).await.unwrap_or(Ok(WaitOutcome::TimedOut));
    cache.stop().await;
    outcome
}
