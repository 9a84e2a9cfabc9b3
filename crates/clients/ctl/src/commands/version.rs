//! `version`: prints the versions of the client and the server.

#![allow(clippy::disallowed_methods, reason = "the printed versions are not a Kubernetes object")]

use anyhow::Result;
use clap::Args;
use xebec_json::json;

use crate::cli::GlobalArgs;
use crate::commands::get::print_value;
use crate::commands::why::DataFormat;
use crate::output::Output;
use crate::session::connection;

/// Arguments of `version`.
#[derive(Args)]
pub(crate) struct VersionArgs {
    /// Print only the client version, without contacting the cluster
    #[arg(long)]
    pub(crate) client: bool,
    /// Output format
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<DataFormat>,
}

/// Prints both versions. The client's version is printed even if no server answers.
pub(crate) async fn run(global: &GlobalArgs, args: &VersionArgs, out: &mut Output) -> Result<()> {
    let client = format!("v{}", env!("CARGO_PKG_VERSION"));
    if let Some(form) = args.output {
        let mut value = json!({"clientVersion": {"gitVersion": client}});
        if !args.client {
            let response = connection::open_session(global)?.client.discover().await?;
            value["serverVersion"] = json!({"gitVersion": format!("v{}", response.version)});
        }
        return print_value(&value, Some(form.into()), out);
    }
    out.line(format!("Client Version: {client}"))?;
    if !args.client {
        let response = connection::open_session(global)?.client.discover().await?;
        out.line(format!("Server Version: v{}", response.version))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Command;
    use crate::tests::CapturedOutput;

    #[tokio::test]
    async fn prints_the_client_version_as_json() {
        let words = ["xctl", "version", "--client", "-o", "json"].map(std::ffi::OsString::from);
        let cli = crate::parse(words).expect("valid command line");
        let Command::Version(args) = cli.command else { panic!("version") };
        let sink = CapturedOutput::default();
        let mut out = Output::captured(Box::new(sink.clone()), Box::new(sink.clone()));
        run(&cli.global, &args, &mut out).await.expect("command succeeds");
        let value: xebec_json::Value = serde_json::from_str(&sink.text()).expect("valid JSON");
        let expected = format!("v{}", env!("CARGO_PKG_VERSION"));
        assert_eq!(value, json!({"clientVersion": {"gitVersion": expected}}));
    }
}
