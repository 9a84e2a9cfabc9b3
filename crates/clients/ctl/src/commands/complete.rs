//! `completion` prints a shell's completion script. The script calls the hidden command `__complete`, which
//! prints candidates for the last word.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use xebec_kinds::resource_table;
use xebec_model::{container, pod};

use crate::cli::GlobalArgs;
use crate::cli::completion::{self, Candidates, Shell};
use crate::output::Output;
use crate::selection::pod_lookup;
use crate::selection::resource_arg::distinct_plural;
use crate::session::{Session, connection};

/// Completion gives up after this time, so that the shell does not hang.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// After this time, only the built-in kinds are offered.
const DISCOVERY_TIMEOUT: Duration = Duration::from_millis(750);
/// Maximum number of candidates.
const MAX_CANDIDATES: usize = 1000;

#[derive(Args)]
pub(crate) struct CompleteArgs {
    /// The arguments after the program name; the last one is completed
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGS")]
    pub(crate) words: Vec<String>,
}

#[derive(Args)]
pub(crate) struct CompletionArgs {
    /// The shell to print the script for
    #[arg(value_enum)]
    pub(crate) shell: Shell,
}

/// Prints the completion script of a shell.
pub(crate) fn print_script(args: &CompletionArgs, out: &mut Output) -> Result<()> {
    out.write_bytes(args.shell.script(&program_name()).as_bytes())?;
    Ok(())
}

/// The command by which the script calls this program. A name without a path is left to the shell's search
/// path.
#[allow(clippy::disallowed_methods, reason = "the script must call this program as the user did")]
fn program_name() -> String {
    let word = std::env::args().next().unwrap_or_default();
    match std::fs::canonicalize(&word) {
        // The path is made absolute, but links are kept: the name of the link selects the program's mode.
        Ok(_) if word.contains('/') => {
            std::path::absolute(&word).map_or(word, |path| path.display().to_string())
        }
        _ => "xctl".to_owned(),
    }
}

/// Prints the candidates for the last word. Prints nothing if the cluster does not answer.
pub(crate) async fn run(global: &GlobalArgs, args: &CompleteArgs, out: &mut Output) -> Result<()> {
    let last = args.words.last().cloned().unwrap_or_default();
    let candidates = tokio::time::timeout(RESPONSE_TIMEOUT, list_candidates(global, &args.words)).await;
    let candidates = candidates.unwrap_or_else(|_| Ok(Vec::new())).unwrap_or_default();
    out.lines(candidates.iter().filter(|word| word.starts_with(&last)).take(MAX_CANDIDATES))?;
    Ok(())
}

async fn list_candidates(global: &GlobalArgs, words: &[String]) -> Result<Vec<String>> {
    let candidates = completion::candidates_for(words);
    match candidates {
        Candidates::Words(words) => Ok(words),
        Candidates::ShellDefault => Ok(Vec::new()),
        Candidates::Contexts => crate::commands::config::context_names(global),
        Candidates::Kinds { prefix } => {
            let names = kind_names(open_session(global, words).ok(), DISCOVERY_TIMEOUT).await;
            Ok(names.iter().map(|name| format!("{prefix}{name}")).collect())
        }
        Candidates::Names { kind, prefix } => {
            let session = open_session(global, words)?;
            let resource = session.resolve_kind(&kind).await?;
            let objects = session.list(resource, session.namespace_for(resource)).await?;
            Ok(objects.iter().map(|object| format!("{prefix}{}", object.name())).collect())
        }
        Candidates::Containers { pod } => {
            let pod = pod_lookup::find_pod(&open_session(global, words)?, &pod).await?;
            let names: BTreeSet<&str> =
                pod::regular_containers(&pod).map(|it| container::NAME.get(it)).collect();
            Ok(names.into_iter().map(str::to_owned).collect())
        }
    }
}

/// The plurals of the built-in kinds, and of the custom ones if the cluster answers in time.
pub(crate) async fn kind_names(session: Option<Session>, timeout: Duration) -> BTreeSet<String> {
    let mut names: BTreeSet<_> = resource_table::all().iter().map(|row| row.plural().to_owned()).collect();
    if let Some(session) = session
        && let Ok(Ok(custom)) = tokio::time::timeout(timeout, session.custom_rows()).await
    {
        names.extend(custom.into_iter().map(distinct_plural));
    }
    names
}

fn open_session(global: &GlobalArgs, words: &[String]) -> Result<Session> {
    let mut session = connection::open_session(global)?;
    if let Some(namespace) = completion::namespace_option(words) {
        session.namespace = namespace;
    }
    Ok(session)
}
