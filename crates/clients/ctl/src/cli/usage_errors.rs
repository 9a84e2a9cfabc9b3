//! Formats an invalid command line as one line, with the alternative to a feature that only kubectl has.

/// kubectl features that this program does not have, as clap quotes them, with their alternatives.
const KUBECTL_ALTERNATIVES: &[(&str, &str)] = &[
    ("argument '-k'", KUSTOMIZE),
    ("argument '--kustomize'", KUSTOMIZE),
    (
        "argument '--record'",
        "omit it, and record the cause with `xctl annotate TYPE/NAME kubernetes.io/change-cause=TEXT`",
    ),
    ("argument '--server-side'", "only `xctl apply` supports it"),
    ("argument '--template'", "only `xctl get` supports it; try -o go-template=…"),
    (
        "argument '--raw'",
        "use curl with the kubeconfig's certificate: see `With curl` in docs/reference/api.md",
    ),
    ("argument '--validate'", "omit it: the server always validates objects"),
    ("subcommand 'kustomize'", KUSTOMIZE),
    (
        "subcommand 'proxy'",
        "use `xctl port-forward` to reach a pod, or `kubectl proxy` with the same kubeconfig to reach the \
         API",
    ),
];

const KUSTOMIZE: &str = "pipe the output of `kubectl kustomize DIR` into `xctl apply -f -`";

/// Formats an error of clap without the usage text, and refers to `--help`.
pub(crate) fn format_usage_error(text: &str) -> String {
    let message = text.split("\n\nUsage:").next().unwrap_or_default();
    let message = message.split("\n\nFor more information").next().unwrap_or_default();
    let words: Vec<&str> = message.trim_start_matches("error: ").split_whitespace().collect();
    let command = text.split("Usage: xctl ").nth(1).and_then(|usage| usage.split_whitespace().next());
    let command = command.filter(|word| word.chars().all(|c| c.is_ascii_lowercase() || c == '-'));
    if let Some(alternative) = alternative_for(message, command.unwrap_or_default()) {
        let first = message.lines().next().unwrap_or_default().trim_start_matches("error: ");
        return format!("{first}: {alternative}");
    }
    let command = command.map(|command| format!("{command} ")).unwrap_or_default();
    format!("{}; see `xctl {command}--help`", words.join(" "))
}

fn alternative_for(text: &str, command: &str) -> Option<&'static str> {
    let alternative_entry = KUBECTL_ALTERNATIVES.iter().find(|(quoted, _)| text.contains(quoted));
    let argument = text.split("unexpected argument '").nth(1).filter(|word| !word.starts_with('-'));
    match (alternative_entry, argument, command) {
        (Some((_, alternative)), ..) => Some(*alternative),
        (None, Some(_), "exec" | "run") => Some("put the command after --, as in `xctl exec web -- ls`"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_usage_errors_as_one_line() {
        use clap::Parser as _;
        let cases = [
            (
                "get",
                "the following required arguments were not provided: <RESOURCE>...; see `xctl get --help`",
            ),
            (
                "delte",
                "unrecognized subcommand 'delte' tip: some similar subcommands exist: 'create', 'delete'; \
                 see `xctl --help`",
            ),
            (
                "get pods -o 5",
                "invalid value '5' for '--output <OUTPUT>': the supported formats are wide, json, yaml, \
                 name, jsonpath='{.items[*].metadata.name}', go-template='{{.metadata.name}}', \
                 custom-columns=NAME:.metadata.name; see `xctl --help`",
            ),
        ];
        for (words, output) in [
            (
                "exec web ls",
                "unexpected argument 'ls' found: put the command after --, as in `xctl exec web -- ls`",
            ),
            (
                "apply -k .",
                "unexpected argument '-k' found: pipe the output of `kubectl kustomize DIR` into `xctl \
                 apply -f -`",
            ),
            (
                "proxy",
                "unrecognized subcommand 'proxy': use `xctl port-forward` to reach a pod, or `kubectl \
                 proxy` with the same kubeconfig to reach the API",
            ),
        ]
        .into_iter()
        .chain(cases)
        {
            let words = std::iter::once("xctl").chain(words.split(' '));
            let error = crate::cli::Cli::try_parse_from(words).err().expect("invalid command line");
            assert_eq!(format_usage_error(&error.to_string()), output);
        }
    }
}
