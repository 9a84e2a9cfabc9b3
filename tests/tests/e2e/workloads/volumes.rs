//! PostgreSQL as a tutorial runs it: a StatefulSet with a claim of the default class.

use std::path::{Path, PathBuf};
use std::sync::Once;

use anyhow::ensure;
use xebec_json::Value;
use xebec_model::{persistent_volume_claim, pod};
use xebec_tests::demo::Demo;
use xebec_tests::postgres::{self, pack_and_import_postgres};
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_explanation, wait_for_object, xctl};

fn import_postgres(demo: &Demo) {
    static IMPORT: Once = Once::new();
    IMPORT.call_once(|| pack_and_import_postgres(demo));
}

/// Runs SQL as soon as the server answers. It may run more than once.
fn query(demo: &Demo, sql: &str) -> String {
    eventually(sql, TIMEOUT, || exec_shell(demo, "pg-0", &format!("psql -U postgres -qAtc '{sql}'")))
}

/// Evicts only the database, because the cluster is shared. Its new pod has to wait for the node.
fn drain_and_uncordon(demo: &Demo) {
    let node = xctl(demo, "get pod pg-0 -o jsonpath={.spec.nodeName}");
    let node = node.trim();
    xctl(demo, &format!("drain {node} --pod-selector=app=pg --timeout=60s"));
    wait_for_object(demo, pod::KIND, "pg-0", |pod| {
        pod["status"]["conditions"][0]["reason"] == "Unschedulable"
    });
    xctl(demo, &format!("uncordon {node}"));
}

pub(crate) fn stateful_set_says_why_its_claim_is_pending(demo: &Demo) {
    demo.apply(&postgres::stateful_set("lost", "fast", "1Gi").to_string());
    wait_for_explanation(demo, "sts/lost", "its StorageClass fast does not exist");
    xctl(demo, "delete sts/lost");
    xctl(demo, "delete pvc/data-lost-0");
}

pub(crate) fn database_keeps_its_data_until_its_claim_is_deleted(demo: &Demo) {
    import_postgres(demo);
    demo.apply(&postgres::stateful_set("pg", "local-path", "1Gi").to_string());
    query(demo, "create table if not exists steps (step int primary key)");
    let disruptions: [&dyn Fn(); 5] = [
        &|| drop(xctl(demo, "delete pod pg-0")),
        &|| drain_and_uncordon(demo),
        &|| {
            [&[][..], &["--resume"]]
                .iter()
                .for_each(|flags| demo.drain("single", flags).expect("the agent obeys"))
        },
        &|| {
            demo.kill_component("single");
            demo.run_up_script();
        },
        &|| {
            demo.cut_power("single");
            demo.run_up_script();
        },
    ];
    for (step, disrupt) in disruptions.iter().enumerate() {
        query(demo, &format!("insert into steps values ({step}) on conflict do nothing"));
        disrupt();
        assert_eq!(query(demo, "select count(*) from steps").trim(), (step + 1).to_string(), "step {step}");
    }

    let larger = r#"{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}"#;
    xctl(demo, &format!("patch pvc data-pg-0 -p {larger}"));
    let claim = wait_for_object(demo, persistent_volume_claim::KIND, "data-pg-0", |claim| {
        claim["status"]["capacity"]["storage"] == "2Gi"
    });
    let volume = claim["spec"]["volumeName"].as_str().expect("the claim is bound");
    let folder =
        PathBuf::from(xctl(demo, &format!("get pv {volume} -o jsonpath={{.spec.local.path}}")).trim());
    xctl(demo, "delete sts/pg");
    assert!(folder.join("PG_VERSION").exists(), "the data outlives the set");
    xctl(demo, "delete pvc/data-pg-0");
    eventually("the volume and its folder to go", TIMEOUT, || {
        ensure!(!folder.exists() && !demo.xctl(&["get", "pv", "-o", "name"])?.contains(volume));
        Ok(())
    });
}

/// The folders of the namespace `books`, once they have these states.
fn wait_for_folders(demo: &Demo, expected: &[&str]) -> Vec<Value> {
    eventually("the folders", TIMEOUT, || {
        let list: Value =
            serde_json::from_str(&demo.xctl(&["volume", "list", "-n", "books", "-o", "json"])?)?;
        let folders = list["folders"].as_array().cloned().unwrap_or_default();
        ensure!(Vec::from_iter(folders.iter().map(|folder| folder["state"].clone())) == expected, "{list}");
        Ok(folders)
    })
}

pub(crate) fn undo_brings_a_database_back_with_its_rows(demo: &Demo) {
    import_postgres(demo);
    let query = |sql: &str| {
        let command = ["exec", "-n", "books", "pg-0", "--", "psql", "-U", "postgres", "-qAtc", sql];
        eventually(sql, TIMEOUT, || demo.xctl(&command)).trim().to_owned()
    };
    // The set owns its claim.
    let mut database = postgres::stateful_set("pg", "local-path", "1Gi");
    database["metadata"]["namespace"] = "books".into();
    database["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] = "Delete".into();
    xctl(demo, "create namespace books");
    demo.apply(&database.to_string());
    query("create table if not exists books as select 'Kidnapped' as title");
    assert!(wait_for_folders(demo, &["Bound"])[0]["usedBytes"].as_u64() > Some(10 << 20));
    let revision = xctl(demo, "get -n books pod/pg-0 -o jsonpath={.metadata.resourceVersion}");

    xctl(demo, "delete namespace books");
    let plan = xctl(demo, &format!("undo -n books --yes --to {}", revision.trim()));
    assert!(plan.contains("its data comes back: node n1 has kept it"), "{plan}");
    assert_eq!(query("select title from books"), "Kidnapped");
    wait_for_folders(demo, &["Bound"]);

    xctl(demo, "delete -n books sts/pg");
    let kept = wait_for_folders(demo, &["Kept"]).remove(0);
    demo.apply(&database.to_string());
    assert_eq!(query("select count(*) from pg_tables where tablename = 'books'"), "0");
    let bound = wait_for_folders(demo, &["Bound", "Kept"]).remove(0);
    let purge = |folder: &Value| demo.xctl(&["volume", "purge", folder["volume"].as_str().expect("a name")]);
    assert!(format!("{:#}", purge(&bound).expect_err("refused")).contains("still exists"));
    purge(&kept).expect("purged");
    assert!(!Path::new(kept["path"].as_str().expect("a path")).exists());
    xctl(demo, "delete namespace books");
}
