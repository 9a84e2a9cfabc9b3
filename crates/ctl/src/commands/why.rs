//! `why`: explains in one paragraph why an object is not in the desired state. This module gathers
//! the facts and prints the result. [`xebec_why`] finds the explanation.

pub(crate) mod facts_query;
mod kind_suggestion;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use serde_json::Value;
use xebec_api::object::Object;
use xebec_client::{ApiError, Reason};
use xebec_kinds::resource::Resource;
use xebec_why::{ClusterFacts, Explanation};

use crate::commands::cluster::diagnosis::diagnose;
use crate::commands::cluster::fetch_status;
use crate::commands::get::{StructuredFormat, print_value};
use crate::output::printable::printable;
use crate::output::{Output, wrap};
use crate::session::Session;

/// The maximum number of logs to read for one object. A second log may be needed if the cause is in
/// another pod.
const MAX_LOGS: usize = 3;

/// The arguments of `why`.
#[derive(Args)]
pub(crate) struct WhyArgs {
    /// TYPE/NAME or TYPE NAME, such as pod/web or service web. "cluster" explains the masters
    #[arg(required = true, value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    /// Print machine-readable output: {subject, healthy, reasons, fixes}
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<DataFormat>,
}

/// The output formats of `-o`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DataFormat {
    /// Print JSON
    Json,
    /// Print YAML
    Yaml,
}

impl From<DataFormat> for StructuredFormat {
    fn from(format: DataFormat) -> Self {
        match format {
            DataFormat::Json => Self::Json,
            DataFormat::Yaml => Self::Yaml,
        }
    }
}

/// Explains each object.
pub(crate) async fn run(session: &Session, args: &WhyArgs, out: &mut Output) -> Result<()> {
    let mut explanations = Vec::new();
    if args.words == ["cluster"] {
        explanations.push(diagnose(&fetch_status(session).await?).1);
    } else {
        kind_suggestion::reject_bare_name(session, &args.words).await?;
        for (resource, name) in session.named_objects(&args.words).await? {
            explanations.push(explain_object(session, resource, &name).await?);
        }
    }
    let Some(format) = args.output else {
        let columns = out.columns();
        for explanation in &explanations {
            out.line(wrap::wrap_text(&printable(&explanation.paragraph()), columns))?;
        }
        return Ok(());
    };
    let mut values: Vec<Value> = explanations.iter().map(Explanation::to_json).collect();
    let value = if values.len() == 1 { values.remove(0) } else { Value::Array(values) };
    print_value(&value, Some(format.into()), out)
}

pub(crate) async fn explain_object(
    session: &Session,
    resource: &'static Resource,
    name: &str,
) -> Result<Explanation> {
    let namespace = session.namespace_for(resource);
    let object = match session.client.get(resource, namespace, name).await {
        Ok(object) => object,
        Err(error) if error.reason == Reason::NotFound => {
            return explain_missing(session, resource, name, error).await;
        }
        Err(error) => return Err(error.into()),
    };
    let mut facts = new_facts(session);
    facts_query::add_related(session, resource, &object, &mut facts).await?;
    facts_query::add_changes(session, Some(resource), name, &mut facts).await;
    Ok(explain_with_logs(session, facts, &object).await)
}

/// Reads the logs that the explanation asks for.
pub(crate) async fn explain_with_logs(
    session: &Session,
    mut facts: ClusterFacts,
    object: &Object,
) -> Explanation {
    let mut explanation = xebec_why::explain(&facts, object);
    for _ in 0..MAX_LOGS {
        let Some(log_key) = explanation.missing_log.clone() else { break };
        // If the node cannot be reached, the explanation is complete without the log.
        let Ok(lines) = facts_query::log_tail(session, &log_key).await else { break };
        if lines.is_empty() {
            facts_query::resolve_names(&log_key, &mut facts).await;
        }
        facts.add_log(log_key, lines);
        explanation = xebec_why::explain(&facts, object);
    }
    explanation
}

/// Facts without objects: the current time, and the default namespace. With `-n`, the default
/// namespace is unknown.
fn new_facts(session: &Session) -> ClusterFacts {
    let default_namespace = (!session.namespace_is_forced).then(|| session.namespace.clone());
    ClusterFacts::new((session.now)(), default_namespace)
}

async fn explain_missing(
    session: &Session,
    resource: &'static Resource,
    name: &str,
    error: ApiError,
) -> Result<Explanation> {
    let mut facts = new_facts(session);
    let namespace = session.namespace_for(resource);
    facts_query::add_similar(session, resource, namespace, &mut facts).await?;
    facts_query::add_changes(session, Some(resource), name, &mut facts).await;
    let hints = xebec_why::explain_missing(&facts, resource.kind(), namespace, name);
    if hints.is_empty() {
        return Err(error.into());
    }
    bail!("{error}. {}", hints.join(" "))
}
