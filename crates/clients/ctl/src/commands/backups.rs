//! `backups`: the one setting that has the leader back up all claims and objects, and how that goes.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use tokio::time::sleep;
use tonic::Status;
use xebec_client::{Channel, call_error};
use xebec_cluster_backup::s3::VARIABLES;
use xebec_json::json;
use xebec_rpc::v1::backups_client::BackupsClient;
use xebec_rpc::v1::{
    BackupOverview, BackupRetention, DescribeBackupsRequest, DisableBackupsRequest, EnableBackupsRequest,
    PruneBackupsRequest,
};

use super::cluster::passphrase::PassphraseArgs;
use super::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Subcommand)]
pub(crate) enum BackupsCommand {
    /// Name the target, the schedule and the retention. The first backups begin at once
    Enable(EnableBackupsArgs),
    /// Write nothing more to the target; restores from it go on working
    Disable,
    /// Show the settings, and what has failed or is overdue. Exits with 1 if anything has
    Status(FormatArgs),
    /// Remove expired backups and check a part of the others now, instead of once a day
    Prune,
}

#[derive(Args)]
pub(crate) struct EnableBackupsArgs {
    /// s3://BUCKET/FOLDER/, with the AWS_ variables of this command, or a folder that all masters share
    target: String,
    /// As that of a CronJob, in UTC
    #[arg(long, default_value = "0 3 * * *")]
    schedule: String,
    /// How many of each claim's newest backups to keep
    #[arg(long, value_name = "COUNT", default_value_t = 3)]
    keep_last: u32,
    /// For how many days to keep the last one of each
    #[arg(long, value_name = "COUNT", default_value_t = 7)]
    keep_daily: u32,
    /// For how many weeks
    #[arg(long, value_name = "COUNT", default_value_t = 4)]
    keep_weekly: u32,
    /// For how many months
    #[arg(long, value_name = "COUNT", default_value_t = 6)]
    keep_monthly: u32,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

pub(crate) async fn run(session: &Session, command: &BackupsCommand, out: &mut Output) -> Result<ExitCode> {
    match command {
        BackupsCommand::Enable(args) => Box::pin(enable(session, args, out)).await?,
        BackupsCommand::Disable => {
            call(session, true, async |mut backups| backups.disable(DisableBackupsRequest {}).await).await?;
            out.line("backups are disabled; those at the target stay, and can be restored")?;
        }
        BackupsCommand::Status(format) => return show_status(&describe(session).await?, format, out),
        BackupsCommand::Prune => Box::pin(prune(session, out)).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Calls a master that knows the service.
pub(super) async fn call<T>(
    session: &Session,
    is_repeatable: bool,
    send: impl AsyncFn(BackupsClient<Channel>) -> Result<tonic::Response<T>, Status>,
) -> Result<T> {
    let send = &send;
    let answer = session
        .client
        .call_service(is_repeatable, |channel| async move { send(BackupsClient::new(channel)).await });
    Ok(Box::pin(answer).await?.into_inner())
}

/// Calls a master without a time limit, for what it must ask the target.
pub(super) async fn call_patiently<T>(
    session: &Session,
    send: impl AsyncFnOnce(BackupsClient<Channel>) -> Result<tonic::Response<T>, Status>,
) -> Result<T> {
    let backups = BackupsClient::new(session.client.patient(None).channel().await?);
    let answer = Box::pin(send(backups.max_decoding_message_size(usize::MAX))).await;
    Ok(answer.map_err(|it| call_error(&it))?.into_inner())
}

async fn describe(session: &Session) -> Result<BackupOverview> {
    call(session, true, async |mut backups| backups.describe(DescribeBackupsRequest {}).await).await
}

async fn enable(session: &Session, args: &EnableBackupsArgs, out: &mut Output) -> Result<()> {
    let passphrase = String::from_utf8(args.passphrase.read_confirmed(out)?);
    let names = if args.target.starts_with("s3://") { &VARIABLES[..] } else { &[] };
    let request = EnableBackupsRequest {
        target: args.target.clone(),
        passphrase: passphrase.ok().context("restic needs a passphrase in UTF-8")?,
        variables: names
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), std::env::var(name).ok()?)))
            .collect(),
        schedule: args.schedule.clone(),
        retention: Some(BackupRetention {
            last: args.keep_last,
            daily: args.keep_daily,
            weekly: args.keep_weekly,
            monthly: args.keep_monthly,
        }),
    };
    let overview = call_patiently(session, async |mut backups| backups.enable(request).await).await?;
    out.line(format!("backups go to {}; `xctl backups status` shows how they do", overview.target))?;
    Ok(out.line("keep the passphrase outside the cluster: nobody can restore them without it")?)
}

async fn prune(session: &Session, out: &mut Output) -> Result<()> {
    let mut overview =
        call(session, true, async |mut backups| backups.prune(PruneBackupsRequest {}).await).await?;
    let progress = out.progress();
    while overview.is_prune_requested {
        ensure!(overview.is_enabled, "backups were disabled meanwhile");
        progress.show("waiting for the leader to prune and check");
        sleep(POLL_INTERVAL).await;
        overview = describe(session).await?;
    }
    progress.finish();
    ensure!(overview.prune_error.is_empty(), overview.prune_error);
    Ok(out.line("the repository is pruned, and the part that was read back is intact")?)
}

fn show_status(overview: &BackupOverview, format: &FormatArgs, out: &mut Output) -> Result<ExitCode> {
    let BackupRetention { last, daily, weekly, monthly } = overview.retention.unwrap_or_default();
    if let format @ Some(StructuredFormat::Json | StructuredFormat::Yaml) = format.output {
        // Unchecked keys: the output of this command.
        let value = json!({
            "target": overview.target, "enabled": overview.is_enabled, "schedule": overview.schedule,
            "retention": {"last": last, "daily": daily, "weekly": weekly, "monthly": monthly},
            "objectsSavedAt": overview.objects_saved_at, "prunedAt": overview.pruned_at,
            "claims": overview.claims, "dueClaims": overview.due_claims, "problems": overview.problems,
        });
        return print_value(&value, format, out).map(|()| ExitCode::SUCCESS);
    }
    ensure!(!overview.target.is_empty(), "backups are not enabled: run `xctl backups enable TARGET`");
    let or_never = |time: &str| if time.is_empty() { "never".to_owned() } else { time.to_owned() };
    out.line(format!("target    {}", overview.target))?;
    out.line(format!("schedule  {}", if overview.is_enabled { &overview.schedule } else { "disabled" }))?;
    out.line(format!("keeps     {last} last, {daily} daily, {weekly} weekly, {monthly} monthly"))?;
    out.line(format!("claims    {}, of which {} due", overview.claims, overview.due_claims))?;
    out.line(format!("objects   {}", or_never(&overview.objects_saved_at)))?;
    out.line(format!("checked   {}", or_never(&overview.pruned_at)))?;
    out.lines(overview.problems.iter().map(|problem| format!("problem   {problem}")))?;
    Ok(if overview.is_enabled && overview.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
