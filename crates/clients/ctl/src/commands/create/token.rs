//! `create token`: requests a short-lived token of a ServiceAccount.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::token_request::{spec, status};
use xebec_model::{object, service_account};

use crate::cli::durations;
use crate::output::Output;
use crate::session::Session;

#[derive(Args)]
pub(crate) struct TokenArgs {
    /// The ServiceAccount
    pub(crate) name: String,
    /// The token's lifetime (default: chosen by the server)
    #[arg(long, value_parser = durations::parse)]
    pub(crate) duration: Option<Duration>,
    /// The token's audience (default: the API server)
    #[arg(long)]
    pub(crate) audience: Vec<String>,
}

/// Prints the token.
pub(super) async fn run(session: &Session, args: &TokenArgs, out: &mut Output) -> Result<ExitCode> {
    let request = token_request(args);
    let namespace = &session.namespace;
    let created =
        session.client.create_subresource(service_account::KIND, namespace, &args.name, "token", &request);
    let created = created.await?;
    let token = status::TOKEN.find(&created);
    out.line(token.ok_or_else(|| anyhow!("the server returned no token"))?)?;
    Ok(ExitCode::SUCCESS)
}

fn token_request(args: &TokenArgs) -> Object {
    let mut request = Object::default();
    object::API_VERSION.set(&mut request, "authentication.k8s.io/v1");
    object::KIND.set(&mut request, "TokenRequest");
    spec::AUDIENCES.set(&mut request, json!(args.audience));
    if let Some(duration) = args.duration {
        spec::EXPIRATION_SECONDS.set(&mut request, duration.as_secs());
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_a_token_request() {
        let args = TokenArgs {
            name: "web".to_owned(),
            duration: Some(Duration::from_secs(600)),
            audience: vec!["vault".to_owned()],
        };
        let expected = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"audiences": ["vault"], "expirationSeconds": 600}});
        assert_eq!(token_request(&args).into_value(), expected);
    }
}
