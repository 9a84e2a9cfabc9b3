//! Decides which candidates complete the last word of a command line. Pure: the caller fetches the names of
//! kinds and objects.

mod shells;

use clap::{Arg, Command, CommandFactory as _};

use crate::cli::Cli;

pub(crate) use shells::Shell;

/// The candidates for the last word.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Candidates {
    /// These words.
    Words(Vec<String>),
    /// The names of kinds, each with a prefix such as `pods,`.
    Kinds { prefix: String },
    /// The names of objects of this kind, each with a prefix such as `pod/`.
    Names { kind: String, prefix: String },
    /// The containers of this pod, or of the first pod of this TYPE/NAME.
    Containers { pod: String },
    /// The contexts of the kubeconfig.
    Contexts,
    /// No candidates: the shell completes files.
    ShellDefault,
}

/// The parsed words before the last one.
struct CommandLine<'a> {
    command: Command,
    /// The names of the subcommands, such as `rollout status`.
    path: Vec<String>,
    positionals: Vec<&'a str>,
    /// The option whose value is being completed.
    option: Option<Arg>,
    /// The value of `-n`.
    namespace: Option<&'a str>,
}

/// Returns the candidates for the last word. `words` excludes the program's name.
pub(crate) fn candidates_for(words: &[String]) -> Candidates {
    let (last, before) =
        words.split_last().map_or(("", &[] as &[String]), |(last, rest)| (last.as_str(), rest));
    let line = parse_line(before);
    if let Some(option) = &line.option {
        return option_values(option, &line);
    }
    if last.starts_with("--")
        && let Some((option, _)) = last.split_once('=')
    {
        return match find_option(&line.command, option) {
            Some(arg) => with_prefix(&format!("{option}="), option_values(&arg, &line)),
            None => Candidates::ShellDefault,
        };
    }
    if last.starts_with('-') {
        return Candidates::Words(option_names(&line.command));
    }
    positional_values(&line, last)
}

/// The namespace on the command line, for requests to the cluster.
pub(crate) fn namespace_option(words: &[String]) -> Option<String> {
    let (_, before) = words.split_last()?;
    parse_line(before).namespace.map(str::to_owned)
}

fn parse_line(words: &[String]) -> CommandLine<'_> {
    let mut line = CommandLine {
        command: Cli::command(),
        path: Vec::new(),
        positionals: Vec::new(),
        option: None,
        namespace: None,
    };
    line.command.build();
    for word in words {
        if let Some(option) = line.option.take() {
            if option.get_id() == "namespace" {
                line.namespace = Some(word);
            }
        } else if word.starts_with('-') {
            let (name, value) =
                word.split_once('=').map_or((word.as_str(), None), |(name, value)| (name, Some(value)));
            let found = find_option(&line.command, name);
            match (&found, value) {
                (Some(arg), Some(value)) if arg.get_id() == "namespace" => line.namespace = Some(value),
                (Some(arg), None) if takes_value(arg) => line.option = found,
                _ => {}
            }
        } else if let Some(next) = line.command.find_subcommand(word).cloned() {
            line.path.push(next.get_name().to_owned());
            line.command = next;
        } else {
            line.positionals.push(word);
        }
    }
    line
}

/// Finds an option by `--name` or `-n`, without its value.
pub(crate) fn find_option(command: &Command, name: &str) -> Option<Arg> {
    let is_named = |arg: &&Arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long),
        None => name
            .strip_prefix('-')
            .is_some_and(|short| arg.get_short().is_some_and(|it| short == it.to_string())),
    };
    command.get_arguments().find(is_named).cloned()
}

/// Returns whether the next word is the option's value.
pub(crate) fn takes_value(arg: &Arg) -> bool {
    arg.get_action().takes_values() && !arg.is_require_equals_set()
}

fn option_names(command: &Command) -> Vec<String> {
    let visible = command.get_arguments().filter(|arg| !arg.is_hide_set());
    visible.filter_map(|arg| Some(format!("--{}", arg.get_long()?))).collect()
}

fn option_values(option: &Arg, line: &CommandLine<'_>) -> Candidates {
    let known = option.get_possible_values();
    if !known.is_empty() {
        return Candidates::Words(known.iter().map(|value| value.get_name().to_owned()).collect());
    }
    match option.get_id().as_str() {
        "namespace" => names_of_kind("namespaces", ""),
        "context" => Candidates::Contexts,
        "container" | "containers" => line
            .positionals
            .first()
            .map_or(Candidates::ShellDefault, |pod| Candidates::Containers { pod: (*pod).to_owned() }),
        "output" => Candidates::Words(
            [
                "json",
                "yaml",
                "name",
                "wide",
                "jsonpath=",
                "jsonpath-as-json=",
                "go-template=",
                "custom-columns=",
            ]
            .map(str::to_owned)
            .to_vec(),
        ),
        _ => Candidates::ShellDefault,
    }
}

/// Adds a prefix to every candidate.
fn with_prefix(prefix: &str, candidates: Candidates) -> Candidates {
    match candidates {
        Candidates::Words(words) => {
            Candidates::Words(words.into_iter().map(|word| format!("{prefix}{word}")).collect())
        }
        Candidates::Names { kind, .. } => Candidates::Names { kind, prefix: prefix.to_owned() },
        other => other,
    }
}

fn names_of_kind(kind: &str, prefix: &str) -> Candidates {
    Candidates::Names { kind: kind.to_owned(), prefix: prefix.to_owned() }
}

fn positional_values(line: &CommandLine<'_>, last: &str) -> Candidates {
    let commands: Vec<String> = line
        .command
        .get_subcommands()
        .filter(|it| !it.is_hide_set())
        .map(|it| it.get_name().to_owned())
        .collect();
    if !commands.is_empty() && line.positionals.is_empty() {
        return Candidates::Words(commands);
    }
    let path: Vec<&str> = line.path.iter().map(String::as_str).collect();
    match path.as_slice() {
        ["cordon" | "uncordon" | "drain"] => names_of_kind("nodes", ""),
        ["config", "use-context" | "set-context" | "delete-context" | "rename-context"] => {
            Candidates::Contexts
        }
        ["completion"] => Candidates::Words(Shell::NAMES.map(str::to_owned).to_vec()),
        ["certificate", _] => names_of_kind("csr", ""),
        ["top", "pods"] => names_of_kind("pods", ""),
        ["top", "nodes"] => names_of_kind("nodes", ""),
        ["explain"] if line.positionals.is_empty() => kind_names(last),
        ["logs" | "exec" | "attach" | "debug" | "port-forward"] if line.positionals.is_empty() => {
            if last.contains('/') { kind_and_name(last) } else { names_of_kind("pods", "") }
        }
        [
            "get" | "describe" | "why" | "history" | "undo" | "delete" | "edit" | "patch" | "label"
            | "annotate" | "wait" | "scale" | "autoscale" | "expose" | "taint",
        ]
        | ["rollout" | "set", _] => object_args(line, last),
        _ => Candidates::ShellDefault,
    }
}

/// Completes `TYPE NAME…` or `TYPE/NAME…`.
fn object_args(line: &CommandLine<'_>, last: &str) -> Candidates {
    match line.positionals.first() {
        Some(kind) if !kind.contains('/') => match kind.contains(',') {
            true => Candidates::ShellDefault,
            false => names_of_kind(kind, ""),
        },
        _ => kind_and_name(last),
    }
}

fn kind_and_name(last: &str) -> Candidates {
    match last.split_once('/') {
        Some((kind, _)) => names_of_kind(kind, &format!("{kind}/")),
        None => kind_names(last),
    }
}

/// Resource kinds, also after a comma.
fn kind_names(last: &str) -> Candidates {
    Candidates::Kinds { prefix: last.trim_end_matches(|letter| letter != ',').to_owned() }
}

#[cfg(test)]
mod tests;
