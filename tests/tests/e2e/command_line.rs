//! `xctl` together with other programs: completion in bash, zsh and fish, `edit` with an editor, and
//! `diff`. Also the usage texts of the scripts.

use std::path::PathBuf;
use std::process::{Command, ExitCode};

use xebec_tests::masters::Masters;
use xebec_tests::terminal::Terminal;
use xebec_tests::{independent_tests, programs, suite};

/// Runs the completion function on a line and prints what it offers.
const BASH_COMPLETION_DRIVER: &str = r#"
set -u
source <("$XCTL" completion bash)
IFS=' ' read -r -a COMP_WORDS <<<"xctl $1"
if [[ $1 == *' ' || -z $1 ]]; then COMP_WORDS+=(""); fi
COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
COMPREPLY=()
_xctl
printf '%s\n' "${COMPREPLY[@]}"
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        bash_completes_commands_kinds_and_object_names,
        fish_completes_commands_and_object_names,
        scripts_print_their_usage,
        zsh_completes_commands_kinds_and_object_names,
        edit_applies_valid_changes_and_saves_invalid_ones,
        diff_shows_changes_until_they_are_applied,
    ])
}

fn bash_completes_commands_kinds_and_object_names() {
    let masters = master_with_sample_objects();
    let completions = |line: &str| bash_completions(&masters, line);
    assert_eq!(completions("wh"), ["why"]);
    assert_eq!(completions("rollout un"), ["undo"]);
    assert_eq!(completions("get deploym"), ["deployments"]);
    assert_eq!(completions("get configmaps pa"), ["paint", "paper"]);
    assert_eq!(completions("why configmap/pai"), ["configmap/paint"]);
    assert_eq!(completions("get -n sh"), ["shop"]);
    assert_eq!(completions("get -n shop configmaps pa"), [""], "the namespace has no such ConfigMap");
    assert_eq!(completions("patch cm paint --type js"), ["json"]);
    assert_eq!(completions("apply --file"), ["--filename"]);
}

fn fish_completes_commands_and_object_names() {
    let masters = master_with_sample_objects();
    let completions = |line: &str| {
        let mut command = Command::new("fish");
        let script = format!(
            "source ({} completion fish | psub); complete -C {line:?}",
            xctl_symlink(&masters).display()
        );
        command.args(["--no-config", "-c", &script]).env("KUBECONFIG", masters.kubeconfig());
        let output = command.output().expect("fish starts (packages: fish)");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let text = String::from_utf8(output.stdout).expect("the output is UTF-8");
        text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(completions("xctl wh"), ["why"]);
    assert_eq!(completions("xctl rollout un"), ["undo"]);
    assert_eq!(completions("xctl get configmaps pa"), ["paint", "paper"]);
    assert_eq!(completions("xctl why configmap/pai"), ["configmap/paint"]);
    assert_eq!(completions("xctl get -n sh"), ["shop"]);
    assert_eq!(completions("xctl apply --file"), ["--filename"]);
}

/// `--help` or a mistyped option must not boot or remove a cluster.
fn scripts_print_their_usage() {
    let run = |script: &str, option: &str| {
        let path = format!("{}/../scripts/{script}", env!("CARGO_MANIFEST_DIR"));
        let output = Command::new("bash").arg(path).arg(option).output().expect("bash starts");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("the output is UTF-8");
        (output.status.success(), text)
    };
    let (succeeded, text) = run("up.sh", "--help");
    assert!(succeeded && text.starts_with("Boots a whole cluster") && text.contains("--single"), "{text}");
    let (succeeded, text) = run("up.sh", "--singel");
    assert_eq!(
        (succeeded, text.as_str()),
        (false, "error: unexpected argument --singel: the only option is --single\n")
    );
    let (succeeded, text) = run("down.sh", "--help");
    assert!(succeeded && text.starts_with("Stops the demo cluster of up.sh."), "{text}");
}

/// Presses Tab at an interactive prompt.
fn zsh_completes_commands_kinds_and_object_names() {
    let masters = master_with_sample_objects();
    let mut command = Command::new("zsh");
    command.args(["-f", "-i"]).env("KUBECONFIG", masters.kubeconfig()).env("TERM", "dumb");
    let mut terminal = Terminal::run(&command, 24, 200);
    let program = xctl_symlink(&masters).display().to_string();
    // The completion script calls the binary by its path, so a shell function named `xctl` can print the
    // completed arguments.
    terminal.type_text(&format!(
        "autoload -U compinit && compinit -u -D; source <({program} completion zsh); xctl() {{ print \"got:$*.\" }}; \
         print rea''dy\n"
    ));
    terminal.wait_for_text("ready");
    for (typed, expected) in [
        ("wh\t", "why"),
        ("rollout un\tweb", "rollout undo web"),
        ("get deploym\t", "get deployments"),
        ("why configmap/pai\t", "why configmap/paint"),
        ("get -n sh\tpods", "get -n shop pods"),
        ("apply --filen\tx", "apply --filename x"),
    ] {
        terminal.type_text(&format!("xctl {typed}\n"));
        terminal.wait_for_text(&format!("got:{expected}."));
    }
    terminal.type_text("exit 0\n");
    assert!(terminal.wait_for_exit().success(), "{}", terminal.screen());
}

/// Starts a master with objects whose names can be completed.
fn master_with_sample_objects() -> Masters {
    let masters = Masters::one();
    for name in ["paint", "paper"] {
        masters.xctl().run(&["create", "configmap", name]).expect("the create succeeds");
    }
    masters.xctl().run(&["create", "namespace", "shop"]).expect("the create succeeds");
    masters
}

/// Returns a symlink named `xctl` to the binary, creating it if needed.
fn xctl_symlink(masters: &Masters) -> PathBuf {
    let link = masters.dir().join("xctl");
    if !link.exists() {
        std::os::unix::fs::symlink(programs::xctl().get_program(), &link).expect("the symlink is created");
    }
    link
}

fn edit_applies_valid_changes_and_saves_invalid_ones() {
    let masters = Masters::one();
    masters
        .xctl()
        .run(&["create", "configmap", "paint", "--from-literal", "color=red"])
        .expect("the create succeeds");
    let edit = |editor: &str| {
        let mut command = programs::xctl();
        command.arg("--kubeconfig").arg(masters.kubeconfig()).args(["edit", "cm", "paint"]);
        let output = command.env("KUBE_EDITOR", editor).output().expect("xctl starts");
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    assert_eq!(edit("sed -i s/red/blue/"), "configmap/paint edited\n");
    assert_eq!(edit("true"), "Edit cancelled, no changes made.\n");
    let error = edit("sed -i s/^data:/dta:/");
    assert!(error.contains("dta: unknown field (did you mean \"data\"?)"), "{error}");
    let saved_path =
        error.trim_end().rsplit_once("your changes are saved in ").expect("the error names the saved file").1;
    assert!(
        std::fs::read_to_string(saved_path).expect("the file is accessible").contains("\ndta:"),
        "{error}"
    );
    std::fs::remove_dir_all(std::path::Path::new(saved_path).parent().expect("the directory is accessible"))
        .expect("the directory is removed");
    assert!(edit("false").contains("nothing was changed"));
}

fn diff_shows_changes_until_they_are_applied() {
    let masters = Masters::one();
    masters
        .xctl()
        .run(&["create", "configmap", "paint", "--from-literal", "color=blue"])
        .expect("the create succeeds");
    let manifest = masters.dir().join("paint.yaml");
    let text = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: paint}\ndata: {color: green}\n";
    std::fs::write(&manifest, text).expect("the write succeeds");
    let file = manifest.display().to_string();
    let diff = masters.xctl().output(&["diff", "-f", &file]).expect("the command succeeds");
    let stdout = String::from_utf8_lossy(&diff.stdout).into_owned();
    assert_eq!(diff.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("-  color: blue\n+  color: green\n"), "{stdout}");
    masters.xctl().run(&["apply", "-f", &file]).expect("the manifest is applied");
    let diff = masters.xctl().output(&["diff", "-f", &file]).expect("the command succeeds");
    assert_eq!((diff.status.code(), diff.stdout.as_slice()), (Some(0), &b""[..]));
}

fn bash_completions(masters: &Masters, line: &str) -> Vec<String> {
    let mut command = Command::new("bash");
    command.args(["--norc", "-c", BASH_COMPLETION_DRIVER, "bash", line]).env("XCTL", xctl_symlink(masters));
    let output = command.env("KUBECONFIG", masters.kubeconfig()).output().expect("bash starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the output is UTF-8").lines().map(str::to_owned).collect()
}
