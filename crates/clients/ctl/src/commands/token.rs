//! `token`: manages the tokens by which nodes and masters join. The secret part is shown only at creation.

#![allow(clippy::disallowed_methods, reason = "a join token is not a Kubernetes object")]

use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use xebec_ctl_core::diagnosis::fetch_status;
use xebec_json::{Value, json};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{
    CreateTokenRequest, DeleteTokenRequest, JoinToken, ListTokensRequest, create_token_request::Use,
};

use crate::cli::durations;
use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum TokenCommand {
    /// Create a join token and print it with the command to join; it cannot be shown again
    Create(CreateTokenArgs),
    /// List the valid tokens
    #[command(visible_alias = "list")]
    Ls(FormatArgs),
    /// Revoke tokens
    #[command(visible_alias = "delete")]
    Rm(RemoveTokensArgs),
}

#[derive(Args)]
pub(crate) struct CreateTokenArgs {
    /// Create a token for a master instead of a node
    #[arg(long)]
    pub(crate) master: bool,
    /// The token's lifetime
    #[arg(long, value_parser = durations::parse, default_value = "24h")]
    pub(crate) ttl: Duration,
    /// How many times the token can be used (default: once for a master, unlimited for nodes)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) uses: Option<u32>,
    /// A description of the token's purpose
    #[arg(long, default_value = "")]
    pub(crate) description: String,
    /// Print the command to join instead of the token, also if the output is not a terminal
    #[arg(long)]
    pub(crate) print_join_command: bool,
}

#[derive(Args)]
pub(crate) struct RemoveTokensArgs {
    /// Token IDs as shown by `token ls`, or whole tokens
    #[arg(required = true, value_name = "ID")]
    pub(crate) tokens: Vec<String>,
}

/// Runs a `token` subcommand.
pub(crate) async fn run(session: &Session, command: &TokenCommand, out: &mut Output) -> Result<()> {
    match command {
        TokenCommand::Create(args) => create(session, args, out).await,
        TokenCommand::Ls(args) => list(session, args, out).await,
        TokenCommand::Rm(args) => remove(session, args, out).await,
    }
}

async fn create(session: &Session, args: &CreateTokenArgs, out: &mut Output) -> Result<()> {
    let request = CreateTokenRequest {
        r#use: if args.master { Use::Master } else { Use::Node }.into(),
        ttl_seconds: u32::try_from(args.ttl.as_secs()).context("--ttl must not exceed 136 years")?,
        description: args.description.clone(),
        uses: args.uses.unwrap_or_default(),
    };
    // Safe to retry: an unused duplicate token expires.
    let response = session.client.call_service(true, |channel| {
        let request = request.clone();
        async move { Ok(ClusterClient::new(channel).create_token(request).await?.into_inner()) }
    });
    let token = response.await?.token;
    if args.print_join_command {
        return Ok(out.line(join_command(session, args, &token).await?)?);
    }
    out.line(&token)?;
    // A script reads only the token, and its log must not get a copy.
    if std::io::stdout().is_terminal() {
        let command = join_command(session, args, &token).await?;
        out.note(format!("\nInstall Xebec on the new host, and run there as root:\n\n  {command}\n"))?;
    }
    Ok(())
}

/// Uses the addresses that the masters advertise. The kubeconfig may name a tunnel or loopback.
async fn join_command(session: &Session, args: &CreateTokenArgs, token: &str) -> Result<String> {
    let masters = fetch_status(session).await?.masters;
    let addresses: Vec<String> = masters.into_iter().map(|master| master.client_address).collect();
    let role = if args.master { " --master" } else { "" };
    Ok(format!("xebec join{role} {} --token {token}", addresses.join(" ")))
}

async fn list(session: &Session, args: &FormatArgs, out: &mut Output) -> Result<()> {
    let response = session.client.call_service(true, |channel| async move {
        Ok(ClusterClient::new(channel).list_tokens(ListTokensRequest {}).await?.into_inner())
    });
    let tokens = response.await?.tokens;
    match args.output {
        Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            let tokens: Vec<Value> = tokens.iter().map(to_json).collect();
            // Unchecked keys: the output of this command.
            return print_value(&json!({"tokens": tokens}), args.output, out);
        }
        Some(StructuredFormat::Name) => return Ok(out.lines(tokens.iter().map(|token| &token.id))?),
        Some(StructuredFormat::Wide) | None => {}
    }
    if tokens.is_empty() {
        return Ok(out.note("No tokens found. Create one with `xctl token create`.")?);
    }
    let rows: Vec<Vec<String>> = tokens.iter().map(table_row).collect();
    out.table(&["ID", "FOR", "USED", "EXPIRES", "DESCRIPTION"], &rows)?;
    Ok(())
}

async fn remove(session: &Session, args: &RemoveTokensArgs, out: &mut Output) -> Result<()> {
    for token in &args.tokens {
        let id = token_id(token);
        let removed = session.client.call_service(false, |channel| async move {
            ClusterClient::new(channel).delete_token(DeleteTokenRequest { id: id.to_owned() }).await
        });
        removed.await?;
        out.line(format!("token {id} revoked"))?;
    }
    Ok(())
}

/// The id of a token. The user may pass the whole token; its secret part is not sent.
fn token_id(token: &str) -> &str {
    token.split('.').nth(1).unwrap_or(token)
}

fn joining_role(token: &JoinToken) -> &'static str {
    if token.r#use() == Use::Master { "master" } else { "node" }
}

fn table_row(token: &JoinToken) -> Vec<String> {
    // Tokens without a use limit do not count their uses.
    let used = if token.uses == 0 { "-".to_owned() } else { format!("{}/{}", token.used, token.uses) };
    vec![
        token.id.clone(),
        joining_role(token).to_owned(),
        used,
        token.expires_at.clone(),
        token.description.clone(),
    ]
}

fn to_json(token: &JoinToken) -> Value {
    // Unchecked keys: the output of this command.
    let mut value = json!({
        "id": token.id, "for": joining_role(token), "expiresAt": token.expires_at, "description": token.description,
    });
    if token.uses > 0 {
        value["uses"] = token.uses.into();
        value["used"] = token.used.into();
    }
    value
}
