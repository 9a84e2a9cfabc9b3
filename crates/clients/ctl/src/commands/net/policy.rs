//! `net policy`: prints what [`xebec_why::seen_policies`] writes. It applies nothing.

use anyhow::Result;
use clap::Args;
use xebec_ctl_core::printable::printable_yaml;
use xebec_ctl_core::why::write_seen_policies;

use crate::commands::top::traffic::parse_seconds;
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct PolicyArgs {
    /// The namespace to protect. By default, the current one
    #[arg(value_name = "NAMESPACE")]
    protected: Option<String>,
    /// How far to look back, up to 24h
    #[arg(long, value_name = "DURATION", value_parser = parse_seconds, default_value = "24h")]
    since: u32,
}

pub(super) async fn run(session: &Session, args: &PolicyArgs, out: &mut Output) -> Result<()> {
    let session = session.in_namespace(args.protected.as_ref().unwrap_or(&session.namespace));
    let seen = write_seen_policies(&session, args.since).await?;
    let documents = Vec::from_iter(seen.policies.iter().map(printable_yaml));
    out.data(&documents.join("---\n"))?;
    for note in &seen.notes {
        out.note(format!("Note: {note}"))?;
    }
    Ok(())
}
