//! `config`: shows and edits the kubeconfig. Fields that a command does not change are preserved.

#![allow(clippy::disallowed_methods, reason = "a kubeconfig is not in the schema")]

mod files;
mod set;
mod view;

use anyhow::{Result, anyhow, bail};
use clap::{Args, Subcommand};
use xebec_json::{Value, json};

use self::files::KubeconfigFiles;
use crate::cli::GlobalArgs;
use crate::cli::kubeconfig_paths::KubeconfigPaths;
use crate::commands::delete::NameFormat;
use crate::output::Output;

type Mapping = xebec_json::Map;

#[derive(Subcommand)]
pub(crate) enum ConfigCommand {
    /// List the contexts
    GetContexts(ContextsArgs),
    /// List the clusters
    GetClusters,
    /// List the users
    GetUsers,
    /// Print the name of the current context
    CurrentContext,
    /// Set the current context
    #[command(visible_alias = "use")]
    UseContext(NameArgs),
    /// Create or update a context: set-context --current --namespace shop
    SetContext(SetContextArgs),
    /// Create or update a cluster
    SetCluster(set::SetClusterArgs),
    /// Create or update a user
    SetCredentials(set::SetCredentialsArgs),
    /// Delete a context
    DeleteContext(NameArgs),
    /// Rename a context
    RenameContext(RenameArgs),
    /// Print the kubeconfig with credentials redacted
    View(view::ViewArgs),
}

#[derive(Args)]
pub(crate) struct ContextsArgs {
    /// List only this context
    pub(crate) name: Option<String>,
    /// Print only names
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<NameFormat>,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
}

#[derive(Args)]
pub(crate) struct RenameArgs {
    /// The context's name
    pub(crate) name: String,
    /// The new name
    pub(crate) to: String,
}

#[derive(Args)]
pub(crate) struct NameArgs {
    /// The context's name
    pub(crate) name: String,
}

#[derive(Args)]
pub(crate) struct SetContextArgs {
    /// The context's name
    #[arg(required_unless_present = "current")]
    pub(crate) name: Option<String>,
    /// Update the current context
    #[arg(long, conflicts_with = "name")]
    pub(crate) current: bool,
    /// The context's cluster
    #[arg(long)]
    pub(crate) cluster: Option<String>,
    /// The context's user
    #[arg(long)]
    pub(crate) user: Option<String>,
}

/// Runs a `config` subcommand. It does not contact the cluster.
pub(crate) fn run(global: &GlobalArgs, command: &ConfigCommand, out: &mut Output) -> Result<()> {
    run_on(&KubeconfigPaths::select(global), global, command, out)
}

fn run_on(
    paths: &KubeconfigPaths,
    global: &GlobalArgs,
    command: &ConfigCommand,
    out: &mut Output,
) -> Result<()> {
    let mut files = match command {
        ConfigCommand::SetContext(_) | ConfigCommand::SetCluster(_) | ConfigCommand::SetCredentials(_) => {
            KubeconfigFiles::read_or_create(paths)?
        }
        _ => KubeconfigFiles::read(paths)?,
    };
    let mut config = files.merged();
    match command {
        ConfigCommand::GetContexts(args) => get_contexts(&config, args, out)?,
        ConfigCommand::GetClusters => print_names(&config, "clusters", out)?,
        ConfigCommand::GetUsers => print_names(&config, "users", out)?,
        ConfigCommand::CurrentContext => match current_context(&config) {
            "" => bail!("current-context is not set"),
            name => out.line(name)?,
        },
        ConfigCommand::UseContext(args) => {
            context_mut(&mut config, &args.name)?;
            files.set_current_context(&args.name);
            files.save()?;
            out.line(format!("Switched to context {:?}.", args.name))?;
        }
        ConfigCommand::SetContext(args) => {
            let name = args.name.clone().unwrap_or_else(|| current_context(&config).to_owned());
            let changes =
                [("cluster", &args.cluster), ("user", &args.user), ("namespace", &global.namespace)];
            let is_new = !args.current && context_mut(&mut config, &name).is_err();
            let file = files.file_for("contexts", &name);
            if is_new {
                entries(&mut file.content, "contexts")?.push(new_entry(&name, "context"));
            }
            let entry = context_mut(&mut file.content, &name)?;
            for (key, value) in changes {
                if let Some(value) = value {
                    entry.insert(key, value.as_str().into());
                }
            }
            files.save()?;
            let action = if is_new { "created" } else { "modified" };
            out.line(format!("Context {name:?} {action}."))?;
        }
        ConfigCommand::SetCluster(args) => {
            set::cluster(&mut files.file_for("clusters", &args.name).content, args)?;
            files.save()?;
            out.line(format!("Cluster {:?} set.", args.name))?;
        }
        ConfigCommand::SetCredentials(args) => {
            set::credentials(&mut files.file_for("users", &args.name).content, args)?;
            files.save()?;
            out.line(format!("User {:?} set.", args.name))?;
        }
        ConfigCommand::DeleteContext(args) => {
            context_mut(&mut config, &args.name)?;
            let file = files.file_for("contexts", &args.name);
            let path = file.path.clone();
            entries(&mut file.content, "contexts")?.retain(|entry| !has_name(entry, &args.name));
            files.save()?;
            if current_context(&config) == args.name {
                let hint = "select another with `xctl config use-context`";
                out.note(format!("warning: this removed the current context: {hint}"))?;
            }
            out.line(format!("deleted context {} from {}", args.name, path.display()))?;
        }
        ConfigCommand::RenameContext(args) => {
            rename(&mut files, args)?;
            files.save()?;
            out.line(format!("Context {:?} renamed to {:?}.", args.name, args.to))?;
        }
        ConfigCommand::View(args) => view::run(global, args, config, out)?,
    }
    Ok(())
}

/// The names of the contexts, for shell completion.
pub(crate) fn context_names(global: &GlobalArgs) -> Result<Vec<String>> {
    let config = KubeconfigFiles::read(&KubeconfigPaths::select(global))?.merged();
    Ok(context_rows(&config).into_iter().map(|mut row| row.swap_remove(1)).collect())
}

fn get_contexts(config: &Mapping, args: &ContextsArgs, out: &mut Output) -> Result<()> {
    let mut rows = context_rows(config);
    if let Some(name) = &args.name {
        rows.retain(|row| row[1] == *name);
        if rows.is_empty() {
            bail!("no context exists with the name: {name:?}");
        }
    }
    if args.output == Some(NameFormat::Name) {
        return Ok(out.lines(rows.iter().map(|row| &row[1]))?);
    }
    let headers = ["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"];
    out.table(if args.no_headers { &[] } else { &headers }, &rows)?;
    Ok(())
}

fn print_names(config: &Mapping, section: &str, out: &mut Output) -> Result<()> {
    let all = config.get(section).and_then(Value::as_array).into_iter().flatten();
    let mut names: Vec<&str> = all.filter_map(|entry| entry.get("name")?.as_str()).collect();
    names.sort_unstable();
    out.line("NAME")?;
    Ok(out.lines(names)?)
}

/// The entries of a list such as `contexts`. A missing list is created.
fn entries<'a>(config: &'a mut Mapping, section: &str) -> Result<&'a mut Vec<Value>> {
    if config.get(section).is_none_or(Value::is_null) {
        config.insert(section, Value::Array(Vec::new()));
    }
    let list = config.get_mut(section).and_then(Value::as_array_mut);
    list.ok_or_else(|| anyhow!("{section}: expected a list"))
}

/// A new entry of a list, whose settings are in `field`.
fn new_entry(name: &str, field: &str) -> Value {
    json!({"name": name, field: {}})
}

fn has_name(entry: &Value, name: &str) -> bool {
    entry["name"] == name
}

fn rename(files: &mut KubeconfigFiles, args: &RenameArgs) -> Result<()> {
    let config = &mut files.merged();
    context_mut(config, &args.name)?;
    if context_mut(config, &args.to).is_ok() {
        bail!("context {:?} already exists", args.to);
    }
    for entry in entries(&mut files.file_for("contexts", &args.name).content, "contexts")? {
        if has_name(entry, &args.name) {
            entry["name"] = args.to.as_str().into();
        }
    }
    if current_context(config) == args.name {
        files.set_current_context(&args.to);
    }
    Ok(())
}

fn current_context(config: &Mapping) -> &str {
    config.get("current-context").and_then(Value::as_str).unwrap_or_default()
}

fn context_rows(config: &Mapping) -> Vec<Vec<String>> {
    let all = config.get("contexts").and_then(Value::as_array).into_iter().flatten();
    let mut rows: Vec<Vec<String>> = all
        .map(|entry| {
            let text = |value: Option<&Value>| value.and_then(Value::as_str).unwrap_or_default().to_owned();
            let settings = entry.get("context");
            let field = |key: &str| text(settings.and_then(|settings| settings.get(key)));
            let name = text(entry.get("name"));
            let mark = if name == current_context(config) { "*" } else { "" };
            vec![mark.to_owned(), name, field("cluster"), field("user"), field("namespace")]
        })
        .collect();
    rows.sort_by(|a, b| a[1].cmp(&b[1]));
    rows
}

fn context_mut<'a>(config: &'a mut Mapping, name: &str) -> Result<&'a mut Mapping> {
    let all = config.get_mut("contexts").and_then(Value::as_array_mut).into_iter().flatten();
    let mut found = all.filter(|entry| has_name(entry, name));
    let settings = found.next().and_then(|entry| entry.get_mut("context")?.as_object_mut());
    settings.ok_or_else(|| anyhow!("no context exists with the name: {name:?}"))
}

#[cfg(test)]
mod tests;
