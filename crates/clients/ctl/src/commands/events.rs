//! `events`: lists events, oldest first.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, ListParams};
use xebec_kinds::table_view;
use xebec_model::event;
use xebec_why::event_time;

use super::get::PrintedVersions;
use crate::output::{Output, text_table};
use crate::selection::resource_arg;
use crate::session::Session;

/// Arguments of `events`.
#[derive(Args)]
pub(crate) struct EventsArgs {
    /// List only the events of this object
    #[arg(long, value_name = "TYPE/NAME")]
    pub(crate) r#for: Option<String>,
    /// List only events of these types, such as Warning
    #[arg(long, value_delimiter = ',')]
    pub(crate) types: Vec<String>,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Watch for new events after listing
    #[arg(short, long)]
    pub(crate) watch: bool,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
}

/// Prints the events, and new ones with `--watch`.
pub(crate) async fn run(session: &Session, args: &EventsArgs, out: &mut Output) -> Result<()> {
    let resource = resource_arg::resolve_kind("events")?;
    let namespace = if args.all_namespaces { "" } else { &session.namespace };
    let field_selector = involved_object_selector(session, args).await?;
    let params = ListParams { field_selector: field_selector.clone(), ..ListParams::default() };
    let mut events = session.client.list(resource, namespace, &params).await?.items;
    events.retain(|event| matches_types(args, event));
    event_time::sort(&mut events);
    if events.is_empty() && !args.watch {
        let scope = if args.all_namespaces { String::new() } else { format!(" in {namespace} namespace") };
        return Ok(out.note(format!("No events found{scope}."))?);
    }
    print_events(session, args, &events, !args.no_headers, out)?;
    if !args.watch {
        return Ok(());
    }
    let selection =
        CacheSelection { namespace: namespace.to_owned(), field_selector, ..CacheSelection::all(resource) };
    let (cache, mut changes) = Cache::start(session.client.clone(), selection);
    cache.synced().await;
    let mut printed = PrintedVersions::default();
    printed.catch_up(&events.into_iter().map(Arc::new).collect::<Vec<_>>());
    while let Some(mut events) = printed.next_objects(&cache, &mut changes).await {
        // An event that expires is no news.
        events.retain(|event| {
            matches_types(args, event) && cache.get(event.namespace(), event.name()).is_some()
        });
        event_time::sort(&mut events);
        print_events(session, args, &events, false, out)?;
    }
    Ok(())
}

/// The field selector for `--for TYPE/NAME`.
async fn involved_object_selector(session: &Session, args: &EventsArgs) -> Result<String> {
    let Some(target) = &args.r#for else { return Ok(String::new()) };
    let (kind, name) =
        target.split_once('/').ok_or_else(|| anyhow!("--for {target:?}: expected TYPE/NAME"))?;
    Ok(format!("involvedObject.kind={},involvedObject.name={name}", session.resolve_kind(kind).await?.kind()))
}

fn matches_types(args: &EventsArgs, event: &Object) -> bool {
    args.types.is_empty() || args.types.iter().any(|kind| kind.eq_ignore_ascii_case(event::TYPE.get(event)))
}

fn print_events(
    session: &Session,
    args: &EventsArgs,
    events: &[Object],
    with_headers: bool,
    out: &mut Output,
) -> Result<()> {
    let resource = resource_arg::resolve_kind("events")?;
    let headers = table_view::headers(resource, false, args.all_namespaces);
    let rows: Vec<Vec<String>> = events
        .iter()
        .map(|event| table_view::cells(resource, event, false, args.all_namespaces, (session.now)()))
        .collect();
    let lines = text_table::format_rows(&headers, &rows);
    for line in lines.into_iter().skip(usize::from(!with_headers)) {
        out.styled_line(line)?;
    }
    Ok(out.write_bytes(b"")?)
}
