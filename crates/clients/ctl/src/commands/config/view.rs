//! `config view`: prints the kubeconfig, or only the part that the current context uses.

use anyhow::Result;
use clap::Args;
use xebec_json::Value;

use super::{Mapping, context_mut, current_context, has_name};
use crate::cli::GlobalArgs;
use crate::commands::get::OutputFormat;
use crate::output::Output;

#[derive(Args)]
pub(crate) struct ViewArgs {
    /// Print only the current context with its cluster and user
    #[arg(long)]
    pub(crate) minify: bool,
    /// Include credentials
    #[arg(long)]
    pub(crate) raw: bool,
    /// Output format: yaml, json, jsonpath=TEMPLATE or go-template=TEMPLATE
    #[arg(short, long)]
    pub(crate) output: Option<OutputFormat>,
}

/// Prints the kubeconfig.
pub(super) fn run(global: &GlobalArgs, args: &ViewArgs, mut config: Mapping, out: &mut Output) -> Result<()> {
    if let Some(name) = &global.context {
        config.insert("current-context", name.as_str().into());
    }
    if args.minify {
        keep_current_context(&mut config)?;
    }
    if !args.raw {
        redact_credentials(&mut config);
    }
    let format = args.output.as_ref().unwrap_or(&OutputFormat::Yaml);
    Ok(out.write_bytes(format.render(&config.into())?.as_bytes())?)
}

/// Removes everything except the current context, its cluster and its user.
fn keep_current_context(config: &mut Mapping) -> Result<()> {
    let name = current_context(config).to_owned();
    let used = context_mut(config, &name)?.clone();
    let referenced_name = |key: &str| used.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
    for (list, kept) in
        [("contexts", name), ("clusters", referenced_name("cluster")), ("users", referenced_name("user"))]
    {
        if let Some(entries) = config.get_mut(list).and_then(Value::as_array_mut) {
            entries.retain(|entry| has_name(entry, &kept));
        }
    }
    Ok(())
}

/// Replaces credentials by placeholders.
fn redact_credentials(config: &mut Mapping) {
    for (list, inner) in [("clusters", "cluster"), ("users", "user")] {
        let entries = config.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for entry in entries.filter_map(|entry| entry.get_mut(inner)?.as_object_mut()) {
            for (key, value) in entry.iter_mut() {
                if key.ends_with("-data") {
                    *value = "DATA+OMITTED".into();
                } else if matches!(key.as_str(), "token" | "password") {
                    *value = "REDACTED".into();
                }
            }
        }
    }
}
