//! `cluster upgrade`: installs a package on every host, one at a time.
//!
//! Nothing is installed unless every host can take a package, and each installation begins on a healthy
//! cluster. The command keeps no state: the hosts say what they run, so a second run goes on where one stopped.

mod health;
mod member;
mod plan;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::Args;
use futures::{StreamExt as _, stream};
use xebec_client::ListParams;
use xebec_ctl_core::diagnosis::fetch_status;
use xebec_model::node;
use xebec_package::PackageContents;

use self::health::HealthCheck;
use self::member::ClusterMember;
use self::plan::{HostUpgrade, PackageFile, plan_upgrade};
use super::finish_upgrade::{find_unfinished, outlook};
use crate::cli::durations;
use crate::cli::selectors;
use crate::output::Output;
use crate::session::Session;

const PARALLEL_QUESTIONS: usize = 16;
const ADVICE: &str =
    "the hosts after it are unchanged: read `journalctl -u 'xebec*'` there, and then repeat this command";

#[derive(Args)]
pub(crate) struct UpgradeArgs {
    /// A .deb or .tar.gz for each architecture and format that the hosts have
    #[arg(required = true, value_name = "PACKAGE")]
    packages: Vec<PathBuf>,
    /// Upgrade the masters, and only the nodes with these labels
    #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
    selector: Option<String>,
    /// How long a host may take to receive its package, and again to come back healthy
    #[arg(long, value_parser = durations::parse, default_value = "5m")]
    timeout: Duration,
    /// Check the hosts and print the order
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(session: &Session, args: &UpgradeArgs, out: &mut Output) -> Result<()> {
    let read = |path: &PathBuf| {
        let contents = PackageContents::read(path).with_context(|| path.display().to_string())?;
        Ok(PackageFile { path: path.clone(), contents })
    };
    let packages = args.packages.iter().map(read).collect::<Result<Vec<_>>>()?;
    let selector = args.selector.as_deref().unwrap_or_default();
    let hosts = prepare(session, selector, &packages, out).await.context("nothing was installed")?;
    for host in &hosts {
        let from = &host.release.version;
        let to = &host.package.contents.version;
        out.line(match (host.is_done, args.dry_run) {
            (true, _) => format!("{host}: runs {to} already"),
            (false, true) => format!("{host}: would go from {from} to {to}"),
            (false, false) => format!("{host}: going from {from} to {to}"),
        })?;
        if !args.dry_run && host.needs_check {
            let upgraded = upgrade(session, host, args.timeout).await;
            upgraded.map_err(|error| anyhow!("stopped at {host}: {error:#}; {ADVICE}"))?;
            out.line(format!("{host}: healthy"))?;
        }
    }
    // Every host is healthy by now, so a status that fails is no failure of the upgrade.
    if !args.dry_run
        && let Ok(status) = fetch_status(session).await
        && let Some(upgrade) = find_unfinished(&status)
    {
        out.note(format!("The upgrade is unfinished, so hosts can still go back: {}.", outlook(&upgrade)))?;
    }
    Ok(())
}

async fn prepare<'a>(
    session: &Session,
    selector: &str,
    packages: &'a [PackageFile],
    out: &mut Output,
) -> Result<Vec<HostUpgrade<'a>>> {
    let questions = list_members(session, selector).await?.into_iter().map(|member| async {
        let release = member.describe(session).await?;
        health::check_member(session, &member).await?;
        anyhow::Ok((member, release))
    });
    let answers: Vec<_> = stream::iter(questions).buffered(PARALLEL_QUESTIONS).collect().await;
    let errors: Vec<_> = answers.iter().filter_map(|answer| answer.as_ref().err()).collect();
    errors.iter().for_each(|error| out.error(&format!("{error:#}")));
    ensure!(
        errors.is_empty(),
        "{} of {} masters and nodes cannot be upgraded; --selector leaves nodes out",
        errors.len(),
        answers.len()
    );
    plan_upgrade(answers.into_iter().flatten(), packages)
}

/// The masters come first. The leader is the last of them, so that leadership moves only once.
async fn list_members(session: &Session, selector: &str) -> Result<Vec<ClusterMember>> {
    let mut status = health::check_masters(session).await?;
    status.masters.sort_by_key(|master| master.name == status.leader);
    let masters = status
        .masters
        .into_iter()
        .map(|it| ClusterMember::Master { name: it.name, address: it.client_address });
    let params = ListParams { label_selector: selector.to_owned(), ..ListParams::default() };
    let nodes = session.client.list(node::KIND, "", &params).await?.items;
    Ok(masters.chain(nodes.iter().map(|node| ClusterMember::Node(node.name().to_owned()))).collect())
}

async fn upgrade(session: &Session, host: &HostUpgrade<'_>, timeout: Duration) -> Result<()> {
    let check = HealthCheck::before_installation(session, host).await?;
    if !host.is_done {
        let sent = tokio::time::timeout(timeout, host.members[0].install(session, &host.package.path)).await;
        sent.context("the package did not arrive in time: raise --timeout")??;
    }
    check.wait(timeout).await
}
