//! `why`: explains in one paragraph why an object is not in the desired state. This module gathers
//! the facts and prints the result. [`xebec_why`] finds the explanation.

mod facts_query;
mod kind_suggestion;

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use serde_json::Value;
use xebec_api::resource::Resource;
use xebec_client::{ApiError, Reason};
use xebec_why::{ClusterFacts, Explanation};

use crate::commands::get::{StructuredFormat, print_value};
use crate::output::printable::printable;
use crate::output::{Output, wrap};
use crate::selection::resource_arg;
use crate::session::Session;

/// The maximum number of logs to read for one object. A second log may be needed if the cause is in
/// another pod.
const MAX_LOGS: usize = 3;

/// The arguments of `why`.
#[derive(Args)]
pub(crate) struct WhyArgs {
    /// TYPE/NAME or TYPE NAME, such as pod/web or service web
    #[arg(required = true)]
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
    fn from(form: DataFormat) -> Self {
        match form {
            DataFormat::Json => Self::Json,
            DataFormat::Yaml => Self::Yaml,
        }
    }
}

/// Explains each object.
pub(crate) async fn run(session: &Session, args: &WhyArgs, out: &mut Output) -> Result<ExitCode> {
    let mut answers = Vec::new();
    kind_suggestion::check_words(session, &args.words).await?;
    for (row, name) in resource_arg::parse_named_objects(&args.words)? {
        answers.push(explain_object(session, row, &name).await?);
    }
    let Some(form) = args.output else {
        let columns = out.columns();
        for answer in &answers {
            out.line(wrap::wrap_text(&printable(&answer.paragraph()), columns))?;
        }
        return Ok(ExitCode::SUCCESS);
    };
    let mut values: Vec<Value> = answers.iter().map(Explanation::to_json).collect();
    let value = if values.len() == 1 { values.remove(0) } else { Value::Array(values) };
    print_value(&value, Some(form.into()), out)?;
    Ok(ExitCode::SUCCESS)
}

async fn explain_object(session: &Session, row: &'static Resource, name: &str) -> Result<Explanation> {
    let namespace = session.namespace_of(row);
    let object = match session.client.get(row, namespace, name).await {
        Ok(object) => object,
        Err(error) if error.reason == Reason::NotFound => {
            return explain_missing(session, row, name, error).await;
        }
        Err(error) => return Err(error.into()),
    };
    let mut facts = new_facts(session);
    facts_query::add_related(session, &object, &mut facts).await?;
    let mut answer = xebec_why::explain(&facts, &object);
    for _ in 0..MAX_LOGS {
        let Some(wanted) = answer.missing_log.clone() else { break };
        // If the node cannot be reached, the explanation is complete without the log.
        let Ok(lines) = facts_query::log_tail(session, &wanted).await else { break };
        facts.add_log(wanted, lines);
        answer = xebec_why::explain(&facts, &object);
    }
    Ok(answer)
}

/// Facts without objects: the current time, and the default namespace. With `-n`, the default
/// namespace is unknown.
fn new_facts(session: &Session) -> ClusterFacts {
    let own = (!session.namespace_is_forced).then(|| session.namespace.clone());
    ClusterFacts::new((session.now)(), own)
}

async fn explain_missing(
    session: &Session,
    row: &'static Resource,
    name: &str,
    error: ApiError,
) -> Result<Explanation> {
    let mut facts = new_facts(session);
    let namespace = session.namespace_of(row);
    facts_query::add_similar(session, row, namespace, &mut facts).await?;
    let hints = xebec_why::explain_missing(&facts, row.kind, namespace, name);
    if hints.is_empty() {
        return Err(error.into());
    }
    bail!("{error}. {}", hints.join(" "))
}
