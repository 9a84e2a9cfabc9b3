//! `certificate revoke` and `certificate revocations`: end certificates before they expire, and list those.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use xebec_client::{Identity, Kubeconfig};
use xebec_files::pem;
use xebec_json::{Value, json};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::revoke_certificate_request::Subject;
use xebec_rpc::v1::{ListRevocationsRequest, Revocation, RevokeCertificateRequest};

use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

/// Selects the certificates.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct RevokeArgs {
    /// A kubeconfig, or a certificate in PEM
    file: Option<PathBuf>,
    /// Revoke all certificates that this user has now; later ones are valid
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
}

pub(super) async fn revoke(session: &Session, args: &RevokeArgs, out: &mut Output) -> Result<()> {
    let certificate = args.file.as_deref().map(read_certificate).transpose()?;
    let subject = &certificate.map(Subject::Certificate).or_else(|| args.user.clone().map(Subject::User));
    let response = session.client.call_service(true, |channel| async move {
        let request = RevokeCertificateRequest { subject: subject.clone() };
        ClusterClient::new(channel).revoke_certificate(request).await
    });
    let response = response.await?.into_inner();
    let Revocation { user, key, .. } = response.revocation.unwrap_or_default();
    Ok(out.line(if key.is_empty() {
        format!("revoked all present certificates of {user}")
    } else {
        format!("revoked the certificate of {user} with the key {key}")
    })?)
}

/// Returns only the certificate, also from a file that has its key.
fn read_certificate(path: &Path) -> Result<String> {
    let text = std::fs::read(path).with_context(|| path.display().to_string())?;
    let chain = match pem::certificates(&text) {
        Ok(chain) => chain,
        Err(_) => match Kubeconfig::read(path)?.credentials.identity {
            Identity::Certificate { certificate, .. } => pem::certificates(&certificate)?,
            _ => bail!(
                "{} has no certificate: to end a token, delete its Secret or ServiceAccount",
                path.display()
            ),
        },
    };
    let first = chain.first().with_context(|| format!("{} has no certificate", path.display()))?;
    Ok(::pem::encode(&::pem::Pem::new("CERTIFICATE", first.to_vec())))
}

pub(super) async fn list(session: &Session, args: &FormatArgs, out: &mut Output) -> Result<()> {
    let response = session.client.call_service(true, |channel| async move {
        Ok(ClusterClient::new(channel).list_revocations(ListRevocationsRequest {}).await?.into_inner())
    });
    let revocations = response.await?.revocations;
    match args.output {
        Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            let items: Value = revocations.iter().map(to_json).collect();
            // Unchecked keys: the output of this command.
            print_value(&json!({"revocations": items}), args.output, out)
        }
        Some(StructuredFormat::Name) => Ok(out.lines(revocations.iter().map(|revocation| &revocation.user))?),
        _ if revocations.is_empty() => Ok(out.note("No certificate is revoked.")?),
        Some(StructuredFormat::Wide) | None => {
            let row = |Revocation { user, key, revoked_at, revoked_by }| {
                vec![user, revoked_at, revoked_by, if key.is_empty() { "all".to_owned() } else { key }]
            };
            Ok(out.table(
                &["USER", "REVOKED", "BY", "KEY"],
                &Vec::from_iter(revocations.into_iter().map(row)),
            )?)
        }
    }
}

fn to_json(Revocation { user, key, revoked_at, revoked_by }: &Revocation) -> Value {
    // Unchecked keys: the output of this command.
    json!({"user": user, "key": key, "revokedAt": revoked_at, "revokedBy": revoked_by})
}
