//! `why`: explains in one paragraph why an object is not in the desired state. This module only
//! prints what [`xebec_ctl_core::why`] finds.

mod kind_suggestion;

use anyhow::Result;
use clap::{Args, ValueEnum};
use xebec_ctl_core::diagnosis::{diagnose, fetch_status};
use xebec_ctl_core::why::explain_object;
use xebec_json::Value;
use xebec_why::Explanation;

use crate::commands::get::{StructuredFormat, print_value};
use crate::output::printable::printable;
use crate::output::{Output, wrap};
use crate::session::Session;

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
        explanations.push(diagnose(&fetch_status(session).await?).explanation);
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
