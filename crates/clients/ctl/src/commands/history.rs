//! `history`: who changed what, and when.

use anyhow::{Result, bail};
use clap::Args;
use owo_colors::OwoColorize as _;
use xebec_ctl_core::undo::object_reference;
use xebec_history::answers::{ChangeList, ObjectChange, ObjectDiff};
use xebec_json::json;
use xebec_rpc::v1::HistoryRequest;

use crate::commands::get::print_value;
use crate::commands::why::DataFormat;
use crate::output::Output;
use crate::output::printable::printable_cell;
use crate::output::text_table::format_rows;
use crate::session::Session;

/// The arguments of `history`.
#[derive(Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    subject: HistorySubject,
    /// Show only changes after this time, such as 2h, 14:02 or a revision
    #[arg(long, value_name = "TIME|REVISION")]
    since: Option<String>,
    /// Include all namespaces, and objects that have no namespace
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Show at most this many of the newest changes
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Print machine-readable output
    #[arg(short, long, value_enum)]
    output: Option<DataFormat>,
}

// The arguments that select the objects of `history` and `undo`. Clap would show a doc comment as their help.
#[derive(Args)]
pub(crate) struct HistorySubject {
    /// TYPE/NAME, TYPE NAME or TYPE (default: the whole namespace)
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
    /// Include deleted namespaces of the same name; needs rights in all namespaces
    #[arg(long)]
    earlier_namespaces: bool,
}

impl HistorySubject {
    pub(crate) async fn request(&self, session: &Session, at: Option<&str>) -> Result<HistoryRequest> {
        if self.words.iter().any(String::is_empty) {
            bail!("an argument is empty: name an object, or leave the argument out");
        }
        let args =
            if self.words.is_empty() { Vec::new() } else { session.resource_args(&self.words).await? };
        let request = match &args[..] {
            [] => session.history_request(None, "", at)?,
            [arg] if arg.names.len() <= 1 => {
                session.history_request(Some(arg.resource), &arg.names.concat(), at)?
            }
            _ => bail!("name one object or one kind, or nothing for the whole namespace"),
        };
        Ok(HistoryRequest { earlier_namespaces: self.earlier_namespaces, ..request })
    }
}

/// Prints the changes, the newest last.
pub(crate) async fn run(session: &Session, args: &HistoryArgs, out: &mut Output) -> Result<()> {
    let session = &session.in_namespace(if args.all_namespaces { "" } else { &session.namespace });
    let list = fetch(session, args).await?;
    if let Some(format) = args.output {
        return print_value(&json!(list), Some(format.into()), out);
    }
    list.notes.iter().try_for_each(|note| out.note(format!("Note: {note}.")))?;
    if list.next.is_some() {
        out.note("There are earlier changes: raise --limit to see them.")?;
    }
    if list.items.is_empty() {
        return Ok(out.note(
            "No changes found. The history leaves out events, leases and the routine of controllers.",
        )?);
    }
    print_changes(session, &list.items, out)?;
    Ok(out.note("`xctl undo TYPE/NAME` takes the last change of an object back, and `xctl undo --to TIME` all since then.")?)
}

/// Reads pages of changes until there are `--limit` of them, or no more.
async fn fetch(session: &Session, args: &HistoryArgs) -> Result<ChangeList> {
    let mut request = args.subject.request(session, args.since.as_deref()).await?;
    let mut items = Vec::new();
    loop {
        request.limit = args.limit - items.len() as u64;
        let page = session.list_changes(&request).await?;
        items.extend(page.items);
        match page.next {
            Some(next) if (items.len() as u64) < args.limit => request.r#continue = next,
            _ => return Ok(ChangeList { items, ..page }),
        }
    }
}

fn print_changes(session: &Session, changes: &[ObjectChange], out: &mut Output) -> Result<()> {
    let now = session.local_time();
    // The first column, the namespace, is shown only for all namespaces.
    let skipped = usize::from(!session.namespace.is_empty());
    let row = |change: &ObjectChange| {
        let sender = if change.impersonator.is_empty() {
            String::new()
        } else {
            format!("{} as ", change.impersonator)
        };
        let cells = [
            change.target.namespace.clone(),
            change.revision.to_string(),
            change.time.to_zoned_datetime(now.time_zone().clone()).strftime("%F %T").to_string(),
            format!("{sender}{}", change.user),
            change.client.clone(),
            format!("{} {}", change.action.past_verb(), object_reference(&change.target)),
        ];
        cells[skipped..].to_vec()
    };
    let headers = &["NAMESPACE", "REVISION", "TIME", "USER", "CLIENT", "CHANGE"][skipped..];
    let lines = format_rows(headers, &changes.iter().rev().map(row).collect::<Vec<_>>());
    out.styled_line(&lines[0])?;
    for (line, change) in lines[1..].iter().zip(changes.iter().rev()) {
        out.styled_line(line)?;
        print_diff(&change.diff, out)?;
    }
    Ok(())
}

/// Prints one line for each field.
pub(crate) fn print_diff(diff: &ObjectDiff, out: &mut Output) -> Result<()> {
    let text = |text: Option<&str>| match text {
        None => "(none)".to_owned(),
        Some("") => "\"\"".to_owned(),
        Some(text) => printable_cell(&text.replace('\r', "␍").replace('\n', "⏎")).into_owned(),
    };
    for field in &diff.fields {
        let path = text(Some(&field.path));
        let before = text(field.before.as_deref());
        let after = text(field.after.as_deref());
        out.styled_line(format!("    {path}: {} → {}", before.red(), after.green()))?;
    }
    if diff.more_fields > 0 {
        out.line(format!("    and {} more", diff.more_fields))?;
    }
    Ok(())
}
