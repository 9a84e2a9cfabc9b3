//! `get -w`: prints the objects, then a row for each change, until interrupted. If changes come too fast,
//! intermediate versions are skipped, but the latest version is always printed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, anyhow, bail};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Change, ListParams};
use xebec_kinds::resource::Resource;

use super::print::{cells, column_cells, full_value, headers, headings, print_names};
use super::{GetArgs, OutputFormat};
use crate::manifest;
use crate::output::Output;
use crate::output::text_table::TextTable;
use crate::selection::resource_arg::ResourceArg;
use crate::session::Session;

/// Prints the objects and then their changes.
pub(super) async fn run(session: &Session, args: &GetArgs, out: &mut Output) -> Result<()> {
    let (arg, namespace) = select(session, args).await?;
    let field_selector = match arg.names.as_slice() {
        [] => args.field_selector.clone(),
        [name] => format!("metadata.name={name}"),
        _ => bail!("-w can only watch one object, or all objects of a kind"),
    };
    let params = ListParams {
        label_selector: args.selector.clone(),
        field_selector: field_selector.clone(),
        ..ListParams::default()
    };
    // Report permanent errors now: the cache would retry them forever.
    session.client.list(arg.resource, &namespace, &params).await?;
    let selection = CacheSelection {
        namespace,
        label_selector: args.selector.clone(),
        field_selector,
        ..CacheSelection::all(arg.resource)
    };
    let (cache, _) = Cache::start(session.client.clone(), selection);
    cache.synced().await;
    let mut versions = PrintedVersions::default();
    let mut printer = WatchPrinter::default();
    // No `await` between subscribing and listing: each change is either in the list or in the subscription.
    let mut changes = cache.changes();
    let first = versions.catch_up(&cache.list());
    if !args.watch_only {
        printer.print(session, args, arg.resource, &first, out)?;
    }
    while let Some(objects) = versions.next_objects(&cache, &mut changes).await {
        if !objects.is_empty() {
            printer.print(session, args, arg.resource, &objects, out)?;
        }
    }
    Ok(())
}

/// What to watch, and in which namespace.
async fn select(session: &Session, args: &GetArgs) -> Result<(ResourceArg, String)> {
    if args.files.is_empty() {
        let resource_args = session.resource_args(&args.words).await?;
        let [only] = resource_args.as_slice() else { bail!("-w can only watch one kind") };
        return Ok((only.clone(), super::request_namespace(session, args, only.resource).to_owned()));
    }
    let Ok([only]) = <[_; 1]>::try_from(manifest::read_documents(session, &args.files).await?) else {
        bail!("-w can only watch one object: name a manifest with one document");
    };
    let (resource, object) = only.map_err(|error| anyhow!(error))?;
    Ok((ResourceArg { resource, names: vec![object.name().to_owned()] }, object.namespace().to_owned()))
}

/// The printed version of each existing object, by uid.
#[derive(Default)]
pub(crate) struct PrintedVersions(BTreeMap<String, Arc<Object>>);

impl PrintedVersions {
    /// Waits for a change, and returns the objects to print for it. After missed changes, these are all that
    /// differ from the cache. Returns `None` when the watch has ended.
    pub(crate) async fn next_objects(
        &mut self,
        cache: &Cache,
        changes: &mut Receiver<Change>,
    ) -> Option<Vec<Object>> {
        match changes.recv().await {
            Ok(change) => Some(self.record(change).into_iter().collect()),
            Err(RecvError::Lagged(_)) => {
                *changes = cache.changes();
                Some(self.catch_up(&cache.list()))
            }
            Err(RecvError::Closed) => None,
        }
    }

    /// Returns the object to print for a change, or `None` if this version was already printed.
    fn record(&mut self, change: Change) -> Option<Object> {
        let object = match change {
            Change::Applied(object) => {
                let before = self.0.insert(object.uid().to_owned(), Arc::clone(&object));
                if before.is_some_and(|before| before.resource_version() == object.resource_version()) {
                    return None;
                }
                object
            }
            // A deletion that a new list discovers carries the version that was already printed.
            Change::Deleted(object) => {
                self.0.remove(object.uid())?;
                object
            }
        };
        Some(object.as_ref().clone())
    }

    /// Returns the differences between the printed and the current objects, deletions first.
    pub(crate) fn catch_up(&mut self, current: &[Arc<Object>]) -> Vec<Object> {
        let current_uids: BTreeSet<&str> = current.iter().map(|object| object.uid()).collect();
        let gone: Vec<Arc<Object>> =
            self.0.values().filter(|object| !current_uids.contains(object.uid())).cloned().collect();
        let gone = gone.into_iter().map(Change::Deleted);
        let changes = gone.chain(current.iter().cloned().map(Change::Applied));
        changes.filter_map(|change| self.record(change)).collect()
    }
}

/// The output so far: column widths, and whether the headings are printed.
#[derive(Default)]
struct WatchPrinter {
    table: TextTable,
    has_printed_headers: bool,
}

impl WatchPrinter {
    /// Prints objects in the requested format.
    fn print(
        &mut self,
        session: &Session,
        args: &GetArgs,
        resource: &Resource,
        objects: &[Object],
        out: &mut Output,
    ) -> Result<()> {
        let value = |object: &Object| full_value(resource, object.clone());
        match &args.output {
            Some(
                format @ (OutputFormat::Json
                | OutputFormat::Yaml
                | OutputFormat::JsonPath(_)
                | OutputFormat::GoTemplate(_)),
            ) => {
                for object in objects {
                    if *format == OutputFormat::Yaml {
                        out.line("---")?;
                    }
                    out.data(&format.render(&value(object))?)?;
                }
            }
            Some(OutputFormat::Name) => print_names(resource, objects, out)?,
            Some(OutputFormat::JsonPathAsJson(_)) => {
                bail!("jsonpath-as-json cannot be combined with -w: use -o jsonpath")
            }
            Some(OutputFormat::Columns(columns)) => {
                let rows = objects.iter().map(|object| column_cells(columns, &value(object))).collect();
                let headings = headings(columns);
                self.print_rows(if args.no_headers { &[] } else { &headings }, rows, out)?;
            }
            Some(OutputFormat::Wide | OutputFormat::TemplateOption(_)) | None => {
                let headers = headers(args, resource);
                let headers: Vec<&str> = headers.iter().map(String::as_str).collect();
                let rows =
                    objects.iter().map(|object| cells(session, args, resource, object, args.show_kind));
                self.print_rows(&headers, rows.collect(), out)?;
            }
        }
        Ok(out.write_bytes(b"")?)
    }

    /// Prints rows below the existing ones. The first call also prints the headings.
    fn print_rows(&mut self, headers: &[&str], rows: Vec<Vec<String>>, out: &mut Output) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let skipped = usize::from(self.has_printed_headers && !headers.is_empty());
        self.has_printed_headers = true;
        for line in self.table.format_rows(headers, &rows).into_iter().skip(skipped) {
            out.styled_line(line)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn object(name: &str, version: u64) -> Arc<Object> {
        let value = json!({"metadata": {"name": name, "uid": name, "resourceVersion": version.to_string()}});
        Arc::new(Object::from_json(value.to_string().as_bytes()).expect("valid object"))
    }

    fn versioned_names(objects: impl IntoIterator<Item = Object>) -> Vec<String> {
        let objects = objects.into_iter();
        objects.map(|object| format!("{}@{}", object.name(), object.resource_version())).collect()
    }

    #[test]
    fn prints_every_change_once() {
        let mut versions = PrintedVersions::default();
        assert_eq!(versioned_names(versions.catch_up(&[object("a", 1), object("b", 2)])), ["a@1", "b@2"]);
        assert_eq!(versioned_names(versions.record(Change::Applied(object("a", 1)))), [""; 0]);
        assert_eq!(versioned_names(versions.record(Change::Applied(object("a", 3)))), ["a@3"]);
        assert_eq!(versioned_names(versions.record(Change::Deleted(object("b", 4)))), ["b@4"]);
        assert_eq!(versioned_names(versions.record(Change::Deleted(object("b", 4)))), [""; 0]);
        // A deletion that a new list discovers has the printed version.
        assert_eq!(versioned_names(versions.record(Change::Deleted(object("a", 3)))), ["a@3"]);
    }

    #[test]
    fn prints_all_differences_after_a_lag() {
        let mut versions = PrintedVersions::default();
        versions.catch_up(&[object("a", 1), object("b", 2), object("c", 3)]);
        let current = [object("b", 2), object("c", 5), object("d", 6)];
        assert_eq!(versioned_names(versions.catch_up(&current)), ["a@1", "c@5", "d@6"]);
        assert_eq!(versioned_names(versions.catch_up(&current)), [""; 0]);
    }
}
