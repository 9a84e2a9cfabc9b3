//! The `config` subcommands on a temporary kubeconfig.

use std::path::Path;

use clap::Parser as _;
use expect_test::expect;

use super::*;
use crate::tests::CapturedOutput;

const CONFIG: &str = "
apiVersion: v1
kind: Config
current-context: here
clusters:
- name: here
  cluster: {server: 'https://10.0.0.1:6443', certificate-authority-data: YQ==}
contexts:
- name: here
  context: {cluster: here, user: me}
- name: there
  context: {cluster: there, user: me, namespace: shop}
users:
- name: me
  user: {token: secret, client-key-data: Yg==}
";

fn run_config(directory: &Path, words: &str) -> String {
    let path = directory.join("config");
    run_with_list("", &format!("--kubeconfig {} {words}", path.display()))
}

/// Runs a subcommand with `list` as the value of `KUBECONFIG`.
fn run_with_list(list: &str, words: &str) -> String {
    let words = format!("xctl config {words}");
    let cli = crate::cli::Cli::try_parse_from(words.split_whitespace()).expect("valid command line");
    let crate::cli::Command::Config(command) = cli.command else { panic!("config") };
    let sink = CapturedOutput::default();
    let mut out = Output::captured(Box::new(sink.clone()), Box::new(sink.clone()));
    let paths = KubeconfigPaths::new(cli.global.kubeconfig.as_deref(), list.as_ref());
    match run_on(&paths, &cli.global, &command, &mut out) {
        Ok(_) => sink.text(),
        Err(error) => format!("error: {error}\n"),
    }
}

#[test]
fn invisible_characters_are_shown_as_escapes() {
    let directory = tempfile::tempdir().expect("directory is created");
    std::fs::write(directory.path().join("config"), CONFIG.replace("shop", "a\u{202e}z"))
        .expect("file is written");
    let output = run_config(directory.path(), "view").to_lowercase();
    assert!(output.contains(r#"namespace: "a\u202ez""#), "{output}");
}

#[test]
fn shows_and_changes_contexts() {
    let directory = tempfile::tempdir().expect("directory is accessible");
    std::fs::write(directory.path().join("config"), CONFIG).expect("file is written");
    let run_config = |words: &str| run_config(directory.path(), words);
    expect![[r#"
        CURRENT   NAME    CLUSTER   AUTHINFO   NAMESPACE
        *         here    here      me         
                  there   there     me         shop
    "#]]
    .assert_eq(&run_config("get-contexts"));
    assert_eq!(run_config("use-context there"), "Switched to context \"there\".\n");
    assert_eq!(run_config("current-context"), "there\n");
    assert_eq!(run_config("use-context nowhere"), "error: no context exists with the name: \"nowhere\"\n");
    assert_eq!(run_config("set-context --current -n blue"), "Context \"there\" modified.\n");
    expect![[r#"
        apiVersion: v1
        clusters:
        - cluster:
            certificate-authority-data: DATA+OMITTED
            server: https://10.0.0.1:6443
          name: here
        contexts:
        - context:
            cluster: here
            user: me
          name: here
        - context:
            cluster: there
            namespace: blue
            user: me
          name: there
        current-context: there
        kind: Config
        users:
        - name: me
          user:
            client-key-data: DATA+OMITTED
            token: REDACTED
    "#]]
    .assert_eq(&run_config("view"));
    let lines = "
        get-contexts -o name
        get-contexts there --no-headers
        get-clusters
        get-users
        set-context blue --cluster here --user me -n sky
        rename-context blue azure
        rename-context azure here
        delete-context azure
        delete-context azure
        view --minify -o jsonpath={..namespace}
        view --minify --context here -o jsonpath={.users[0].user}
        view --raw -o jsonpath={.users[0].user.token}
        view -o name
        delete-context there
        view --minify
    ";
    let mut text = String::new();
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        text.push_str(&format!("$ {line}\n{}\n", run_config(line).trim_end()));
    }
    let file = directory.path().join("config").display().to_string();
    expect![[r#"
        $ get-contexts -o name
        here
        there
        $ get-contexts there --no-headers
        *   there   there   me   blue
        $ get-clusters
        NAME
        here
        $ get-users
        NAME
        me
        $ set-context blue --cluster here --user me -n sky
        Context "blue" created.
        $ rename-context blue azure
        Context "blue" renamed to "azure".
        $ rename-context azure here
        error: context "here" already exists
        $ delete-context azure
        deleted context azure from FILE
        $ delete-context azure
        error: no context exists with the name: "azure"
        $ view --minify -o jsonpath={..namespace}
        blue
        $ view --minify --context here -o jsonpath={.users[0].user}
        {"client-key-data":"DATA+OMITTED","token":"REDACTED"}
        $ view --raw -o jsonpath={.users[0].user.token}
        secret
        $ view -o name
        error: unsupported output format: use yaml, json, jsonpath=… or go-template=…
        $ delete-context there
        warning: this removed the current context: select another with `xctl config use-context`
        deleted context there from FILE
        $ view --minify
        error: no context exists with the name: "there"
    "#]]
    .assert_eq(&text.replace(&file, "FILE"));
}

#[test]
fn creates_and_updates_clusters_and_users() {
    let directory = tempfile::tempdir().expect("directory is accessible");
    std::fs::write(directory.path().join("config"), CONFIG).expect("file is written");
    std::fs::write(directory.path().join("ca.crt"), "ca").expect("file is written");
    let run_config = |words: &str| run_config(directory.path(), words);
    let ca = directory.path().join("ca.crt").display().to_string();
    assert_eq!(run_config("set-cluster dev --server https://10.0.0.9:6443"), "Cluster \"dev\" set.\n");
    assert_eq!(
        run_config(&format!("set-cluster dev --certificate-authority {ca} --embed-certs")),
        "Cluster \"dev\" set.\n"
    );
    assert_eq!(run_config("set-credentials ann --token first"), "User \"ann\" set.\n");
    assert_eq!(
        run_config(&format!("set-credentials ann --client-certificate {ca} --client-key {ca}")),
        "User \"ann\" set.\n"
    );
    assert_eq!(run_config("set-context dev --cluster dev --user ann"), "Context \"dev\" created.\n");
    assert_eq!(
        run_config("set-credentials ann --embed-certs"),
        "error: --embed-certs requires --client-certificate or --client-key\n"
    );
    expect![[r#"
        apiVersion: v1
        clusters:
        - cluster:
            certificate-authority-data: Y2E=
            server: https://10.0.0.9:6443
          name: dev
        contexts:
        - context:
            cluster: dev
            user: ann
          name: dev
        current-context: dev
        kind: Config
        users:
        - name: ann
          user:
            client-certificate: FOLDER/ca.crt
            client-key: FOLDER/ca.crt
    "#]]
    .assert_eq(
        &run_config("view --minify --raw --context dev")
            .replace(&directory.path().display().to_string(), "FOLDER"),
    );
}

#[test]
fn several_files_are_shown_as_one_and_changed_where_kubectl_changes_them() {
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = |name: &str| directory.path().join(name).display().to_string();
    std::fs::write(path("empty"), "").expect("file is written");
    std::fs::write(path("own"), "{users: null, contexts: [{name: there, context: {cluster: own}}]}")
        .expect("file is written");
    std::fs::write(path("team"), CONFIG).expect("file is written");
    let names = ["missing", "empty", "own", "team"];
    let list = names.map(path).join(":");
    let run = |words: &str| run_with_list(&list, words);
    let there = || run("view --minify --context there -o jsonpath={.contexts[0].context}");
    assert_eq!(run("current-context"), "here\n");
    assert_eq!(run("get-contexts -o name"), "here\nthere\n");
    assert_eq!(there(), r#"{"cluster":"own"}"#);

    let read = |name: &str| std::fs::read(path(name)).ok();
    for (words, expected) in [
        ("use-context here", ""),
        ("set-context --current -n blue", "team"),
        ("set-context there -n blue", "own"),
        ("set-context new", "empty"),
        ("set-cluster here --server https://m", "team"),
        ("set-cluster new", "empty"),
        ("set-credentials me --token other", "team"),
        ("rename-context here home", "empty team"),
        ("use-context there", "empty"),
        ("delete-context there", "own"),
    ] {
        let before = names.map(read);
        let output = run(words);
        let written = names.into_iter().zip(before).filter(|(name, before)| read(name) != *before);
        let written: Vec<&str> = written.map(|(name, _)| name).collect();
        assert_eq!(written.join(" "), expected, "{words}: {output}");
    }
    assert_eq!(there(), r#"{"cluster":"there","namespace":"shop","user":"me"}"#);
}

#[test]
fn the_last_file_is_created_if_none_exists() {
    let directory = tempfile::tempdir().expect("directory is accessible");
    let list = format!("{0}/first:{0}/new/config", directory.path().display());
    assert_eq!(run_with_list(&list, "set-cluster dev"), "Cluster \"dev\" set.\n");
    assert_eq!(run_config(&directory.path().join("new"), "get-clusters"), "NAME\ndev\n");
    assert!(!directory.path().join("first").exists());
}
