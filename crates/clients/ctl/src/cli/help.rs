//! `xctl --help`: groups the commands by task and adds examples.

use std::fmt::Write as _;

use clap::{Command, CommandFactory as _};

use crate::cli::Cli;
use crate::output::{terminal, wrap};

/// The groups. Every command is in exactly one.
const COMMAND_GROUPS: &[(&str, &[&str])] = &[
    (
        "Inspect objects",
        &["get", "describe", "why", "history", "ui", "net", "events", "top", "logs", "diff", "wait"],
    ),
    (
        "Create and change objects",
        &[
            "apply",
            "create",
            "run",
            "expose",
            "set",
            "edit",
            "patch",
            "replace",
            "label",
            "annotate",
            "scale",
            "autoscale",
            "delete",
            "undo",
        ],
    ),
    ("Manage rollouts", &["rollout"]),
    ("Work inside pods", &["exec", "attach", "debug", "port-forward", "cp"]),
    ("Manage nodes", &["cordon", "uncordon", "drain", "taint", "image", "volume", "node"]),
    (
        "Manage the cluster",
        &[
            "cluster-info",
            "cluster",
            "backups",
            "token",
            "certificate",
            "version",
            "api-resources",
            "api-versions",
            "explain",
            "auth",
        ],
    ),
    ("Configure xctl", &["config", "completion"]),
];

const EXAMPLES: &str = "\
Examples:
  xctl apply -f examples/webshop       apply all manifests in a directory
  xctl get pods -o wide                list pods with their nodes
  xctl get -w deployments              watch for changes
  xctl why pod/web                     explain why it is not running
  xctl history --since 1h              see who changed what
  xctl logs -f deployment/web          stream its logs
  xctl rollout undo deployment/web     roll back to the previous revision

`xctl COMMAND --help` shows the options of a command. `xctl api-resources` lists all kinds.";

/// The examples of single commands.
const COMMAND_EXAMPLES: &[(&str, &str)] = &[
    (
        "history",
        "\
Examples:
  xctl history deployment/web        every change of one object
  xctl history -n shop --since 2h    the timeline of a namespace
  xctl history -A --since 14:00      the timeline of the cluster",
    ),
    (
        "undo",
        "\
Examples:
  xctl undo configmap/shop              take its last change back, or its deletion
  xctl undo deployment/web --to 4711    bring the version of that revision back
  xctl undo -n shop --to 14:00          plan the way back for a namespace, and ask",
    ),
    (
        "get",
        "\
Examples:
  xctl get pods                                    in the current namespace
  xctl get pods,services -A                        several kinds, in every namespace
  xctl get deployment/web -o yaml                  one object as YAML
  xctl get pods -l app=web --show-labels           by label
  xctl get pods --sort-by .metadata.creationTimestamp
  xctl get nodes -o jsonpath='{range .items[*]}{.metadata.name}{\"\\n\"}{end}'
  xctl get pods -o custom-columns=NAME:.metadata.name,NODE:.spec.nodeName",
    ),
    (
        "why",
        "\
Examples:
  xctl why pod/web               why it is Pending, restarts, or is not ready
  xctl why deployment web        why replicas are unavailable
  xctl why service/web           why it has no endpoints
  xctl why ingress/shop          which rule has no backend
  xctl why node/n1               why it accepts no pods
  xctl why configmap/web         which objects use it
  xctl why pod/web -o json       machine-readable output",
    ),
    (
        "create",
        "\
Examples:
  xctl create secret tls shop --cert shop.crt --key shop.key
  xctl create configmap web --from-literal COLOR=blue --from-file ./site
  xctl create deployment web --image example.com/web:1 --replicas 2 -- serve --port 80
  xctl create service nodeport web --tcp 80:8080
  xctl create ingress web --rule 'www.example.com/*=web:80,tls=web'
  xctl create job now --from cronjob/backup
  xctl create rolebinding readers --clusterrole view --serviceaccount default:web",
    ),
    (
        "patch",
        "\
Examples:
  xctl patch deployment web -p '{\"spec\": {\"replicas\": 3}}'
  xctl patch pod web --type json -p '[{\"op\": \"remove\", \"path\": \"/metadata/labels/old\"}]'",
    ),
    (
        "wait",
        "\
Examples:
  xctl wait pod/web --for condition=Ready --timeout 60s
  xctl wait deployment web --for jsonpath='{.status.readyReplicas}'=2
  xctl wait pods -l app=web --for delete",
    ),
    (
        "set",
        "\
Examples:
  xctl set image deployment/web web=example.com/web:2
  xctl set env deployment/web COLOR=blue OLD-
  xctl set resources deployment/web --requests cpu=100m --limits memory=128Mi",
    ),
    (
        "rollout",
        "\
Examples:
  xctl rollout status deployment/web
  xctl rollout history deployment/web --revision 2
  xctl rollout undo deployment/web --to-revision 1",
    ),
    (
        "expose",
        "\
Examples:
  xctl expose deployment web --port 80 --target-port 8080
  xctl expose deployment web --port 80 --type NodePort --name web-outside",
    ),
    (
        "cp",
        "\
Examples:
  xctl cp notes.txt web:/tmp/notes.txt         into a pod
  xctl cp web:/var/log ./log -c server         a directory from a specific container
  xctl cp ./site shop/web:/www                 a directory into a pod in namespace shop",
    ),
    (
        "drain",
        "\
Examples:
  xctl drain n1 --ignore-daemonsets --delete-emptydir-data
  xctl uncordon n1",
    ),
    (
        "completion",
        "\
Examples:
  source <(xctl completion bash)         in ~/.bashrc
  source <(xctl completion zsh)          in ~/.zshrc
  xctl completion fish | source          in ~/.config/fish/config.fish",
    ),
];

/// Returns the command-line definition with grouped help.
pub(crate) fn command() -> Command {
    let mut command = Cli::command();
    for (name, examples) in COMMAND_EXAMPLES {
        command = command.mut_subcommand(name, |command| command.after_help(*examples));
    }
    let columns = terminal::columns();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{}\nOptions:\n{{options}}\n\n{}",
        format_groups(&command, columns),
        wrap::wrap_text(EXAMPLES, columns),
    );
    // 0 disables wrapping if the output is not a terminal.
    command.term_width(columns.unwrap_or_default()).help_template(template)
}

fn format_groups(command: &Command, columns: Option<usize>) -> String {
    let width = command.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or_default();
    let mut text = String::new();
    for (heading, names) in COMMAND_GROUPS {
        // Writing to a String cannot fail.
        let _ = write!(text, "\n{heading}:\n");
        for name in *names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let line = format!("  {name:width$}  {about}");
            let _ = writeln!(text, "{}", wrap::wrap_indented(&line, width + 4, columns));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group_and_has_help() {
        let command = Cli::command();
        for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
            let name = subcommand.get_name();
            let groups = COMMAND_GROUPS.iter().filter(|(_, names)| names.contains(&name)).count();
            assert_eq!(groups, 1, "{name} is in {groups} groups");
            assert!(subcommand.get_about().is_some(), "{name} has no help text");
        }
        let narrow = format_groups(&command, Some(50));
        assert!(narrow.lines().all(|line| line.chars().count() <= 50), "{narrow}");
        assert!(narrow.contains("\n                 unhealthy and how to fix it\n"), "{narrow}");
        super::command().debug_assert();
        let help = super::command().render_help().to_string();
        assert!(help.contains("\nInspect objects:\n  get "), "{help}");
        assert!(help.contains("why it is not running") && !help.contains("__complete"), "{help}");
    }
}
