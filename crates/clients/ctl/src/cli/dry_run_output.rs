//! The `--dry-run` and `-o` options of commands that change objects, and the output of these commands: a line
//! about the change, or the object itself.

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;

use crate::cli::dry_run::DryRunArgs;
use crate::commands::get::{OutputFormat, full_value};
use crate::output::Output;
use crate::session::reference;

/// The `--dry-run` and `-o` options.
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub(crate) struct DryRunOutputArgs {
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
    /// Print each object as json, yaml, name, jsonpath=TEMPLATE or go-template=TEMPLATE
    #[arg(short, long, value_parser = OutputFormat::parse_for_object)]
    pub(crate) output: Option<OutputFormat>,
}

impl DryRunOutputArgs {
    /// Returns these options. Options that are not set are taken from `other`.
    pub(crate) fn with_defaults(&self, other: &Self) -> Self {
        let dry_run = if self.dry_run == DryRunArgs::default() { other.dry_run } else { self.dry_run };
        Self { dry_run, output: self.output.as_ref().or(other.output.as_ref()).cloned() }
    }
}

/// Prints changed objects. It separates YAML documents by `---`.
#[derive(Default)]
pub(crate) struct ChangePrinter {
    documents: usize,
}

impl ChangePrinter {
    /// Prints one object, or a line about its change.
    pub(crate) fn print_change(
        &mut self,
        args: &DryRunOutputArgs,
        resource: &Resource,
        object: Object,
        action: &str,
        out: &mut Output,
    ) -> Result<()> {
        match &args.output {
            Some(OutputFormat::Name) => out.line(reference(resource, object.name()))?,
            Some(OutputFormat::Wide) | None => {
                out.line(format!(
                    "{} {action}{}",
                    reference(resource, object.name()),
                    args.dry_run.suffix()
                ))?;
            }
            Some(format) => {
                if *format == OutputFormat::Yaml && self.documents > 0 {
                    out.line("---")?;
                }
                out.data(&format.render(&full_value(resource, object))?)?;
            }
        }
        self.documents += 1;
        Ok(())
    }
}
