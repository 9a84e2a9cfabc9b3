//! The history of changes on three real masters: every master has it, and it outlives each of them.

use std::fs;
use std::process::{Command, ExitCode};

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_tests::folder_content::contains;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::write_private;
use xebec_tests::terminal::Terminal;
use xebec_tests::{programs, suite, test_cases};

const KEYS: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [aesgcm: {keys: [{name: a, secret: AAAAAAAAAAAAAAAAAAAAAA==}]}]}]";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        || Some(Masters::three_with_settings("[cluster]\nhistory_size = \"16Mi\"\n")),
        test_cases![
            rest_names_the_user_and_the_client,
            empty_arguments_widen_no_command,
            deleted_namespace_comes_back_after_a_question,
            history_outlives_kills_damage_and_encryption,
            busy_object_leaves_the_others_their_history,
            history_can_be_switched_off
        ],
    )
}

fn xctl(masters: &Masters, words: &str) -> String {
    masters.xctl().run(&words.split(' ').collect::<Vec<_>>()).expect(words)
}

fn rest_names_the_user_and_the_client(masters: &Masters) {
    let kubectl = |words: &str| masters.kubectl().run(&words.split(' ').collect::<Vec<_>>()).expect(words);
    xctl(masters, "create configmap paint --from-literal color=red");
    kubectl(r#"patch configmap paint --as ann --as-group system:masters -p {"data":{"color":"blue"}}"#);
    let ask = |question: &str, more: &str| {
        let path =
            format!("/apis/history.xebec.io/v1/namespaces/default/{question}?resource=configmaps&name=paint");
        serde_json::from_str::<Value>(&kubectl(&format!("get --raw {path}{more}"))).expect("JSON")
    };
    let newest = ask("changes", "&limit=1");
    let change = &newest["items"][0];
    let creation = &ask("changes", &format!("&continue={}", newest["continue"]))["items"][0];
    let author = |it: &Value| {
        json!([it["user"], it["impersonator"], it["client"].as_str().and_then(|it| it.split('/').next())])
    };
    assert_eq!(
        [change, creation].map(author),
        [json!(["ann", "xebec-admin", "kubectl"]), json!(["xebec-admin", null, "xctl"])]
    );
    assert_eq!(change["diff"]["fields"], json!([{"path": "data.color", "before": "red", "after": "blue"}]));
    assert_eq!(ask("objects", &format!("&at={}", creation["revision"]))["items"][0]["data"]["color"], "red");
    let body = ask("undo", "")["steps"][0]["object"].to_string();
    masters
        .kubectl()
        .run_with_input(&["replace", "--validate=false", "-f", "-"], &body)
        .expect("an ordinary write");
    assert_eq!(xctl(masters, "get configmap paint -o jsonpath={.data.color}"), "red");
}

fn empty_arguments_widen_no_command(masters: &Masters) {
    xctl(masters, "create secret generic bystander -n kube-public");
    let manifest = xctl(masters, "get secret/bystander -n kube-public -o json");
    let selector = "--field-selector=metadata.name=bystander";
    masters.xctl().run(&["delete", "secrets", selector, "-n", ""]).expect("nothing to delete");
    let file = masters.dir().join("bystander.json");
    std::fs::write(&file, &manifest).expect("the file is written");
    xctl(masters, &format!("delete -l app=other -f {}", file.display()));
    for query in ["--all", "-lapp!=other"] {
        let refusal = masters.xctl().expect_failure(&["delete", "secrets", "-A", query, "--field-selector="]);
        assert!(refusal.contains("--field-selector is empty"), "{refusal}");
    }
    assert_eq!(xctl(masters, "get secret/bystander -n kube-public -o json"), manifest);
    xctl(masters, "delete secret/bystander -n kube-public --field-selector=");
    let refusal = masters.xctl().expect_failure(&["undo", "configmap", "", "--to", "1s", "--yes"]);
    assert!(refusal.contains("an argument is empty"), "{refusal}");
}

fn deleted_namespace_comes_back_after_a_question(masters: &Masters) {
    xctl(masters, "create namespace shop");
    for object in [
        "deployment web --image web:1",
        "service nodeport web --tcp 80",
        "secret generic db --from-literal key=hunter",
    ] {
        xctl(masters, &format!("create -n shop {object}"));
    }
    let specs =
        || xctl(masters, "get deploy,svc,secrets -n shop -o jsonpath={.items[*].spec}{.items[*].data}");
    let before = specs();
    let revision = xctl(masters, "get secret/db -n shop -o jsonpath={.metadata.resourceVersion}");
    xctl(masters, "delete namespace shop");
    let mut undo = Command::new(programs::xebec());
    undo.args(["ctl", "undo", "-n", "shop", "--to", &revision, "--kubeconfig"]).arg(masters.kubeconfig());
    for answer in ["\n", "y\n"] {
        let mut terminal = Terminal::run(&undo, 40, 200);
        terminal.wait_for_text("[y/N]");
        let plan = terminal.screen();
        assert!(plan.contains("create namespace/shop") && plan.contains("create secret/db"), "{plan}");
        terminal.type_text(answer);
        assert_eq!(terminal.wait_for_exit().success(), answer == "y\n", "{}", terminal.screen());
    }
    assert_eq!(specs(), before);
    assert!(before.contains("aHVudGVy"), "{before}");

    // Each master opens what another has sealed, and none has it in plain text in its history.
    for (deleter, undoer) in [("m1", "m2"), ("m2", "m3"), ("m3", "m1")] {
        masters.xctl_for(deleter).run(&["delete", "-n", "shop", "secret/db"]).expect("deleted");
        masters.xctl_for(undoer).run(&["undo", "-n", "shop", "secret/db"]).expect("undone");
        let history = masters.data_dir(undoer).join("state/history");
        assert!(contains(&history, "(old value)") && !contains(&history, "aHVudGVy"));
    }
    assert_eq!(specs(), before);
}

fn await_everywhere(masters: &Masters, object: &str, expected: &Value) {
    for name in masters.names() {
        masters.eventually("the same history", || {
            let found = masters.xctl_for(&name).json(&["history", object])?;
            ensure!(found == *expected, "{name}: {found}");
            Ok(())
        });
    }
}

fn history_outlives_kills_damage_and_encryption(masters: &mut Masters) {
    xctl(masters, "create configmap sail --from-literal cloth=lateen");
    xctl(masters, "delete configmap sail");
    let expected = masters.xctl().json(&["history", "cm/sail"]).expect("a history");
    assert_eq!((&expected["items"][1]["action"], &expected["notes"]), (&json!("create"), &json!([])));
    masters.names().iter().for_each(|name| masters.kill(name));
    masters.names().iter().for_each(|name| masters.start(name));
    await_everywhere(masters, "cm/sail", &expected);

    masters.terminate("m2");
    fs::remove_dir_all(masters.data_dir("m2").join("state/history")).expect("the folder is removed");
    masters.start("m2");
    await_everywhere(masters, "cm/sail", &expected);
    assert!(contains(&masters.data_dir("m2").join("state/history"), "lateen"));

    let keys = masters.dir().join("keys.yaml");
    write_private(&keys, KEYS);
    masters
        .restart_with("m2", &format!("encryption_provider_config = {keys:?}\n{}", masters.read_config("m2")));
    await_everywhere(masters, "cm/sail", &expected);
    masters.terminate("m2");
    assert!(!contains(&masters.data_dir("m2"), "lateen"));
    masters.start("m2");
    await_everywhere(masters, "cm/sail", &expected);
}

fn busy_object_leaves_the_others_their_history(masters: &mut Masters) {
    xctl(masters, "create configmap quiet");
    let expected = masters.xctl().json(&["history", "cm/quiet"]).expect("a history");
    let value = masters.dir().join("value");
    fs::write(&value, "x".repeat(500_000)).expect("the file is written");
    xctl(masters, &format!("create configmap busy --from-file={}", value.display()));
    (0..20).for_each(|number| drop(xctl(masters, &format!("label configmap busy n={number} --overwrite"))));
    masters.eventually("the oldest changes to go", || {
        let notes =
            masters.xctl_for("m1").json(&["history", "cm/busy", "--limit", "99"])?["notes"].to_string();
        let files = fs::read_dir(masters.data_dir("m1").join("state/history"))?;
        let bytes = files.map(|file| Ok(file?.metadata()?.len())).sum::<anyhow::Result<u64>>()?;
        ensure!(bytes <= 16 << 20 && notes.contains("lacks changes of configmaps/busy"), "{bytes} {notes}");
        Ok(())
    });
    await_everywhere(masters, "cm/quiet", &expected);
}

fn history_can_be_switched_off(masters: &mut Masters) {
    masters.restart_with("m3", &format!("{}[cluster]\nhistory_days = 0\n", masters.read_config("m3")));
    masters.eventually("a write", || {
        masters.xctl_for("m3").run(&["annotate", "namespace", "default", "a=b", "--overwrite"])
    });
    assert!(masters.xctl_for("m3").expect_failure(&["history"]).contains("switched off"));
    assert!(!masters.data_dir("m3").join("state/history").exists());
}
