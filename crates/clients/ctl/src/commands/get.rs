//! `get`: prints objects as tables, as whole objects or through templates.

mod output_format;
mod past;
mod print;
mod watch;

use anyhow::{Result, anyhow, bail};
use clap::{Args, ValueEnum};
use xebec_apimachinery::json_path::JsonPath;
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_kinds::resource::Resource;

use crate::manifest::{self, ManifestArgs};
use crate::output::{Output, error_hints};
use crate::selection::resource_arg::ResourceArg;
use crate::session::Session;
pub(crate) use output_format::OutputFormat;
pub(crate) use print::{full_value, print_value};
pub(crate) use watch::PrintedVersions;

/// Arguments of `get`.
#[derive(Args, Clone)]
pub(crate) struct GetArgs {
    /// TYPE, TYPE NAME…, TYPE/NAME…, TYPE,TYPE or `all`
    #[arg(required_unless_present = "filename", conflicts_with = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    /// wide, json, yaml, name, jsonpath=TEMPLATE, go-template=TEMPLATE or custom-columns=HEADING:PATH,…
    #[arg(short, long)]
    pub(crate) output: Option<OutputFormat>,
    /// The template or template file for -o; without -o, a Go template
    #[arg(long)]
    pub(crate) template: Option<String>,
    /// Watch for changes after listing
    #[arg(short, long)]
    pub(crate) watch: bool,
    /// Watch for changes without listing first
    #[arg(long)]
    pub(crate) watch_only: bool,
    /// Select objects by label, such as app=web
    #[arg(short = 'l', long, default_value = "")]
    pub(crate) selector: String,
    /// Select objects by field, such as status.phase=Running
    #[arg(long, default_value = "")]
    pub(crate) field_selector: String,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
    /// Show all labels in the last column
    #[arg(long)]
    pub(crate) show_labels: bool,
    /// Show the values of these labels as columns
    #[arg(short = 'L', long, value_delimiter = ',')]
    pub(crate) label_columns: Vec<String>,
    /// Show names as TYPE/NAME
    #[arg(long)]
    pub(crate) show_kind: bool,
    /// Sort by a JSONPath, such as .metadata.creationTimestamp
    #[arg(long, value_name = "PATH", value_parser = JsonPath::parse)]
    pub(crate) sort_by: Option<JsonPath>,
    /// Ignore objects that do not exist
    #[arg(long)]
    pub(crate) ignore_not_found: bool,
    /// Show objects as they were, such as at 10m, 14:02 or a revision
    #[arg(long, value_name = "TIME|REVISION", conflicts_with_all = ["watch", "watch_only", "filename"])]
    pub(crate) at: Option<String>,
}

/// Formats that need no template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum StructuredFormat {
    /// A table with more columns
    Wide,
    /// Whole objects as JSON
    Json,
    /// Whole objects as YAML
    Yaml,
    /// TYPE/NAME only
    Name,
}

// The only option of the commands that list masters, locks and tokens.
#[derive(Args)]
pub(crate) struct FormatArgs {
    /// Output format
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<StructuredFormat>,
}

/// Prints the selected objects.
pub(crate) async fn run(session: &Session, args: &GetArgs, out: &mut Output) -> Result<()> {
    let output = OutputFormat::with_template(args.output.as_ref(), args.template.as_deref())
        .map_err(|message| anyhow!(message))?;
    let args = &GetArgs { output, ..args.clone() };
    if args.watch || args.watch_only {
        return watch::run(session, args, out).await;
    }
    let mut missing = Vec::new();
    let mut groups = Vec::new();
    let mut is_named = !args.files.is_empty();
    if args.files.is_empty() {
        let resource_args = session.resource_args(&args.words).await?;
        is_named = resource_args.iter().any(|arg| !arg.names.is_empty());
        for arg in &resource_args {
            match fetch_objects(session, args, arg, &mut missing).await {
                Ok(objects) => groups.push((arg.resource, objects)),
                // A category may have kinds that the user may not read. They must not hide the others.
                Err(error) if resource_args.len() > 1 && error_hints::is_forbidden(&error) => {
                    missing.push(error.to_string())
                }
                Err(error) => return Err(error),
            }
        }
    } else {
        groups = fetch_manifest_objects(session, args).await?;
    }
    if let Some(path) = &args.sort_by {
        groups.iter_mut().for_each(|(_, objects)| print::sort_by_path(objects, path));
    }
    let is_empty = groups.iter().all(|(_, objects)| objects.is_empty());
    // If a named object is missing, print nothing: a script would take an empty list for the object.
    if !is_empty || (!is_named && missing.is_empty()) {
        if args.at.is_some() {
            out.note("The history has no status, and not what controllers have changed or replaced.")?;
        }
        print::print_objects(session, args, groups, out)?;
    }
    if missing.is_empty() { Ok(()) } else { bail!("{}", missing.join("; ")) }
}

/// Fetches the objects that manifests name, in their order.
async fn fetch_manifest_objects(
    session: &Session,
    args: &GetArgs,
) -> Result<Vec<(&'static Resource, Vec<Object>)>> {
    let mut groups: Vec<(&'static Resource, Vec<Object>)> = Vec::new();
    for document in manifest::read_documents(session, &args.files).await? {
        let (resource, object) = document.map_err(|error| anyhow!(error))?;
        let namespace = object.namespace();
        let name = object.name();
        let live = if args.ignore_not_found {
            let Some(live) = session.client.find(resource, namespace, name).await? else { continue };
            live
        } else {
            session.client.get(resource, namespace, name).await?
        };
        match groups.iter_mut().find(|(known, _)| std::ptr::eq(*known, resource)) {
            Some((_, objects)) => objects.push(live),
            None => groups.push((resource, vec![live])),
        }
    }
    Ok(groups)
}

async fn fetch_objects(
    session: &Session,
    args: &GetArgs,
    arg: &ResourceArg,
    missing: &mut Vec<String>,
) -> Result<Vec<Object>> {
    if !arg.names.is_empty()
        && (args.all_namespaces || !args.selector.is_empty() || !args.field_selector.is_empty())
    {
        bail!("names cannot be combined with -A, -l or --field-selector");
    }
    if args.at.is_some() {
        return past::fetch_objects(session, args, arg, missing).await;
    }
    if arg.names.is_empty() {
        let params = ListParams {
            label_selector: args.selector.clone(),
            field_selector: args.field_selector.clone(),
            ..ListParams::default()
        };
        let namespace = request_namespace(session, args, arg.resource);
        return Ok(session.client.list(arg.resource, namespace, &params).await?.items);
    }

    let mut found = Vec::new();
    for name in &arg.names {
        match session.client.get(arg.resource, session.namespace_for(arg.resource), name).await {
            Ok(object) => found.push(object),
            Err(error) if error.reason == xebec_client::Reason::NotFound => {
                if !args.ignore_not_found {
                    missing.push(error_hints::format_api_error(&error));
                }
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(found)
}

fn request_namespace<'a>(session: &'a Session, args: &GetArgs, resource: &Resource) -> &'a str {
    if args.all_namespaces { "" } else { session.namespace_for(resource) }
}
