//! `get --at`: reads objects from the history.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_rpc::v1::HistoryRequest;

use super::{GetArgs, request_namespace};
use crate::selection::resource_arg::ResourceArg;
use crate::session::{Session, reference};

const STATUS_COLUMNS: [&str; 8] =
    ["ACTIVE", "AVAILABLE", "COMPLETIONS", "CURRENT", "READY", "RESTARTS", "STATUS", "UP-TO-DATE"];

/// Writes `?` for the values that come from the status. The history keeps none, and `0/2` would read as an outage.
pub(super) fn hide_status(headers: &[&str], cells: &mut [String]) {
    for (_, cell) in headers.iter().zip(cells).filter(|(header, _)| STATUS_COLUMNS.contains(header)) {
        cell.replace_range(..cell.find('/').unwrap_or(cell.len()), "?");
    }
}

/// Reads the objects as they were at `--at`. Adds a message to `missing` for each that did not exist then, or that
/// the history no longer has.
pub(super) async fn fetch_objects(
    session: &Session,
    args: &GetArgs,
    arg: &ResourceArg,
    missing: &mut Vec<String>,
) -> Result<Vec<Object>> {
    let session = session.in_namespace(request_namespace(session, args, arg.resource));
    let mut found = Vec::new();
    // The empty name selects all objects of the kind.
    let names = if arg.names.is_empty() { vec![String::new()] } else { arg.names.clone() };
    for name in &names {
        let request = HistoryRequest {
            label_selector: args.selector.clone(),
            field_selector: args.field_selector.clone(),
            ..session.history_request(Some(arg.resource), name, args.at.as_deref())?
        };
        let past = session.list_past_objects(&request).await?;
        if past.items.is_empty() && past.notes.is_empty() && !name.is_empty() && !args.ignore_not_found {
            missing.push(format!("the history has no {} at that point", reference(arg.resource, name)));
        }
        missing.extend(past.notes);
        for item in past.items {
            found.push(Object::from_json(item.get().as_bytes())?);
        }
    }
    Ok(found)
}
