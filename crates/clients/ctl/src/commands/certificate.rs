//! `certificate approve` and `certificate deny`: add the verdict to CertificateSigningRequests.

mod revocation;

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::{ConditionStatus, condition, object};

use crate::commands::get::FormatArgs;
use crate::manifest::ManifestArgs;
use crate::output::Output;
use crate::selection::object_selector::{ObjectSelector, fetch_objects};
use crate::session::{Session, reference};

/// The subcommands of `certificate`.
#[derive(Subcommand)]
pub(crate) enum CertificateCommand {
    /// Let the signer issue the certificate; check first whom it names
    Approve(VerdictArgs),
    /// Refuse the certificate
    Deny(VerdictArgs),
    /// End a user's certificate before it expires
    Revoke(revocation::RevokeArgs),
    /// List the revoked certificates
    Revocations(FormatArgs),
}

/// Selects the requests.
#[derive(Args)]
pub(crate) struct VerdictArgs {
    /// NAME or csr/NAME of each CertificateSigningRequest
    #[arg(required_unless_present = "filename", conflicts_with = "filename", value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    files: ManifestArgs,
}

/// Approves or denies each request. A conflict is not retried: the name may now belong to another request.
pub(crate) async fn run(session: &Session, command: &CertificateCommand, out: &mut Output) -> Result<()> {
    let (args, verdict, reason) = match command {
        CertificateCommand::Approve(args) => (args, "Approved", "XctlApprove"),
        CertificateCommand::Deny(args) => (args, "Denied", "XctlDeny"),
        CertificateCommand::Revoke(args) => return revocation::revoke(session, args, out).await,
        CertificateCommand::Revocations(args) => return revocation::list(session, args, out).await,
    };
    let with_kind = |name: &String| if name.contains('/') { name.clone() } else { format!("csr/{name}") };
    let words: Vec<String> = args.names.iter().map(with_kind).collect();
    let selector = ObjectSelector { files: args.files.clone(), ..ObjectSelector::default() };
    let requests = fetch_objects(session, &words, &selector).await?;
    if let Some((row, other)) = requests.iter().find(|(row, _)| !row.has_subresource("approval")) {
        bail!(
            "{} is not a CertificateSigningRequest: `xctl get csr` lists them",
            reference(row, other.name())
        );
    }
    for (row, mut request) in requests {
        if condition::find(&request, verdict).is_none() {
            add_verdict(&mut request, verdict, reason);
            session.client.update_subresource(row, "approval", &request).await?;
        }
        out.line(format!("{} {}", reference(row, request.name()), verdict.to_lowercase()))?;
    }
    Ok(())
}

fn add_verdict(request: &mut Object, verdict: &str, reason: &str) {
    let message = format!("{verdict} with xctl certificate.");
    let added =
        json!({"type": verdict, "status": ConditionStatus::True, "reason": reason, "message": message});
    object::status::CONDITIONS.push(request, added);
}
