//! The candidates at each position.

use super::*;

fn candidates(line: &str) -> Candidates {
    let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
    candidates_for(&words)
}

fn words(line: &str) -> Vec<String> {
    match candidates(line) {
        Candidates::Words(words) => words,
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn completes_object_names_after_kinds() {
    assert_eq!(candidates("get pods we"), names_of_kind("pods", ""));
    assert_eq!(candidates("get -n shop -o wide deploy "), names_of_kind("deploy", ""));
    assert_eq!(candidates("why deployment/"), names_of_kind("deployment", "deployment/"));
    assert_eq!(candidates("delete pod/a svc/b"), names_of_kind("svc", "svc/"));
    assert_eq!(candidates("rollout status deploy we"), names_of_kind("deploy", ""));
    assert_eq!(candidates("set image deployment/w"), names_of_kind("deployment", "deployment/"));
    assert_eq!(candidates("logs we"), names_of_kind("pods", ""));
    assert_eq!(candidates("exec deploy/"), names_of_kind("deploy", "deploy/"));
    assert_eq!(candidates("drain n"), names_of_kind("nodes", ""));
    assert_eq!(candidates("get -n "), names_of_kind("namespaces", ""));
    assert_eq!(candidates("get --namespace=de"), names_of_kind("namespaces", "--namespace="));
    assert_eq!(candidates("logs web -c "), Candidates::Containers { pod: "web".into() });
    assert_eq!(candidates("config use-context "), Candidates::Contexts);
}

#[test]
fn completes_commands_kinds_and_options() {
    let commands = words("");
    assert!(["get", "why", "rollout", "completion"].iter().all(|it| commands.iter().any(|word| word == it)));
    assert!(!commands.iter().any(|word| word == "__complete"), "{commands:?}");
    assert!(words("rollout ").contains(&"undo".to_owned()));
    assert_eq!(candidates("get po"), Candidates::Kinds { prefix: String::new() });
    assert_eq!(candidates("get pods,se"), Candidates::Kinds { prefix: "pods,".into() });
    assert!(words("get --").contains(&"--all-namespaces".to_owned()));
    assert!(words("get --").contains(&"--namespace".to_owned()));
    assert!(words("patch pod web --type ").contains(&"json".to_owned()));
    assert!(words("patch pod web --type=").contains(&"--type=merge".to_owned()));
    assert_eq!(words("completion "), ["bash", "zsh", "fish"]);
    assert_eq!(candidates("apply -f "), Candidates::ShellDefault);
    assert_eq!(candidates("exec web -- l"), Candidates::ShellDefault);
}

#[test]
fn completion_uses_the_namespace_option() {
    let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(namespace_option(&words("get -n shop pods ")), Some("shop".to_owned()));
    assert_eq!(namespace_option(&words("get --namespace=shop pods ")), Some("shop".to_owned()));
    assert_eq!(namespace_option(&words("get pods -n")), None);
}

#[test]
fn completion_scripts_call_this_program() {
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        let script = shell.script("/opt/xebec tools/xctl");
        assert!(script.contains("'/opt/xebec tools/xctl' __complete -- "), "{script}");
        assert!(!script.contains("PROGRAM"), "{script}");
    }
    assert!(Shell::Bash.script("xctl").contains("$(xctl __complete -- "));
}
