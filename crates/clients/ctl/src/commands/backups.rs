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
    BackupOverview, BackupRetention, DefaultBackups, DescribeBackupsRequest, DisableBackupsRequest,
    EnableBackupsRequest, PruneBackupsRequest, StartAllBackupsRequest, TakeOverBackupsRequest,
};

use super::cluster::passphrase::PassphraseArgs;
use super::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::{self, Output};
use crate::session::Session;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Subcommand)]
pub(crate) enum BackupsCommand {
    /// Name the target, the schedule and the retention. The first backups begin at once
    Enable(EnableBackupsArgs),
    /// Write nothing more to the target; restores from it go on working
    Disable,
    /// Show the settings, and what has failed. Exits with 1 if anything has, or a claim is unprotected
    Status(FormatArgs),
    /// Back up all claims and then the objects, and show the status
    Now,
    /// Check the backups and remove the expired ones now, instead of once a day
    Prune,
    /// Make this cluster the target's writer; the earlier one only reads from then on
    TakeOver,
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
    /// Within how many daily checks all data is read back; with 0 they read only the lists of files
    #[arg(long, value_name = "DAYS", default_value_t = 30)]
    read_back_days: u32,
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
        BackupsCommand::Now => return print_status(&Box::pin(back_up_all(session, out)).await?, out),
        BackupsCommand::Prune => Box::pin(prune(session, out)).await?,
        BackupsCommand::TakeOver => {
            let overview = call_patiently(session, async |mut backups| {
                backups.take_over(TakeOverBackupsRequest {}).await
            })
            .await?;
            out.line(format!("this cluster writes to {}, and any other one only reads", overview.target))?;
        }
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
        read_back_days: Some(args.read_back_days),
        retention: Some(BackupRetention {
            last: args.keep_last,
            daily: args.keep_daily,
            weekly: args.keep_weekly,
            monthly: args.keep_monthly,
        }),
    };
    let overview = call_patiently(session, async |mut backups| backups.enable(request).await).await?;
    for notice in &overview.notices {
        output::warning(notice);
    }
    if !overview.read_only_cause.is_empty() {
        return Ok(out.line(format!(
            "backups can be restored from {}, but {}",
            overview.target, overview.read_only_cause
        ))?);
    }
    out.line(format!("backups go to {}; `xctl backups status` shows how they do", overview.target))?;
    Ok(out.line("keep the passphrase outside the cluster: nobody can restore them without it")?)
}

async fn back_up_all(session: &Session, out: &mut Output) -> Result<BackupOverview> {
    let asked =
        call_patiently(session, async |mut backups| backups.start_all(StartAllBackupsRequest {}).await)
            .await?;
    wait_while(session, asked, |overview| overview.is_backup_requested, "waiting for the backups", out).await
}

async fn prune(session: &Session, out: &mut Output) -> Result<()> {
    let asked = call(session, true, async |mut backups| backups.prune(PruneBackupsRequest {}).await).await?;
    let activity = "waiting for the leader to check and prune";
    let overview = wait_while(session, asked, |overview| overview.is_prune_requested, activity, out).await?;
    ensure!(overview.read_only_cause.is_empty(), overview.read_only_cause);
    ensure!(overview.prune_error.is_empty(), overview.prune_error);
    Ok(out.line(match overview.damaged_backups {
        0 => "the repository is pruned, and the part that was read back is intact".to_owned(),
        count => format!(
            "the repository is pruned; `xctl volume backups -A` shows the {count} that were found damaged"
        ),
    })?)
}

async fn wait_while(
    session: &Session,
    mut overview: BackupOverview,
    is_pending: fn(&BackupOverview) -> bool,
    activity: &'static str,
    out: &mut Output,
) -> Result<BackupOverview> {
    let progress = out.progress();
    while is_pending(&overview) {
        ensure!(overview.is_enabled || overview.default_backups.is_some(), "backups were disabled meanwhile");
        progress.show(activity);
        sleep(POLL_INTERVAL).await;
        overview = describe(session).await?;
    }
    progress.finish();
    Ok(overview)
}

fn show_status(overview: &BackupOverview, format: &FormatArgs, out: &mut Output) -> Result<ExitCode> {
    let format @ Some(StructuredFormat::Json | StructuredFormat::Yaml) = format.output else {
        return print_status(overview, out);
    };
    let BackupRetention { last, daily, weekly, monthly } = overview.retention.unwrap_or_default();
    // Unchecked keys: the output of this command.
    let default = (overview.default_backups.as_ref())
        .map(|it| json!({"target": it.target, "schedule": it.schedule, "savedAt": it.saved_at}));
    // Unchecked keys: the output of this command.
    let value = json!({
        "target": overview.target, "enabled": overview.is_enabled, "schedule": overview.schedule,
        "retention": {"last": last, "daily": daily, "weekly": weekly, "monthly": monthly},
        "readBackDays": overview.read_back_days, "readOnlyCause": overview.read_only_cause,
        "objectsSavedAt": overview.objects_saved_at, "prunedAt": overview.pruned_at,
        "claims": overview.claims, "dueClaims": overview.due_claims, "unprotectedClaims": overview.unprotected_claims,
        "damagedBackups": overview.damaged_backups, "problems": overview.problems, "defaultBackups": default,
    });
    print_value(&value, format, out).map(|()| ExitCode::SUCCESS)
}

fn print_default_status(
    overview: &BackupOverview,
    default: &DefaultBackups,
    out: &mut Output,
) -> Result<ExitCode> {
    out.line(format!("target    {}", default.target))?;
    out.line(format!("schedule  {}, of the objects only", default.schedule))?;
    out.line(format!("claims    {}, of which {} unprotected", overview.claims, overview.unprotected_claims))?;
    out.line(format!("objects   {}", or_never(&default.saved_at)))?;
    out.lines(overview.problems.iter().map(|problem| format!("problem   {problem}")))?;
    out.note("This is the default setting. `xctl backups enable TARGET` protects the claims too.")?;
    let is_well = overview.problems.is_empty() && overview.unprotected_claims == 0;
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn or_never(time: &str) -> &str {
    if time.is_empty() { "never" } else { time }
}

fn print_status(overview: &BackupOverview, out: &mut Output) -> Result<ExitCode> {
    if let Some(default) = &overview.default_backups {
        return print_default_status(overview, default, out);
    }
    ensure!(!overview.target.is_empty(), "backups are not enabled: run `xctl backups enable TARGET`");
    let BackupRetention { last, daily, weekly, monthly } = overview.retention.unwrap_or_default();
    let unprotected = match overview.unprotected_claims {
        0 => String::new(),
        count => format!(" and {count} unprotected"),
    };
    out.line(format!("target    {}", overview.target))?;
    out.line(format!("schedule  {}", if overview.is_enabled { &overview.schedule } else { "disabled" }))?;
    out.line(format!("keeps     {last} last, {daily} daily, {weekly} weekly, {monthly} monthly"))?;
    out.line(format!("claims    {}, of which {} due{unprotected}", overview.claims, overview.due_claims))?;
    out.line(format!("objects   {}", or_never(&overview.objects_saved_at)))?;
    out.line(format!("checked   {}", or_never(&overview.pruned_at)))?;
    out.lines(overview.problems.iter().map(|problem| format!("problem   {problem}")))?;
    if overview.is_enabled && overview.problems.is_empty() && overview.unprotected_claims > 0 {
        out.note("A new claim gets its first backup within the hour, or at once with `xctl backups now`.")?;
    }
    let is_well = overview.is_enabled && overview.problems.is_empty() && overview.unprotected_claims == 0;
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
