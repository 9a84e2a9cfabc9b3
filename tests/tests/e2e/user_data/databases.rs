//! PostgreSQL and SQLite never stop writing. Each of their backups must start, be sound, and have all earlier commits.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_tests::demo::Demo;
use xebec_tests::postgres::{self, pack_and_import_postgres};
use xebec_tests::program_image;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;

const CLASSES: [&str; 2] = ["local-path", "local-disk"];
const BACKUPS_PER_CLASS: usize = 25;
const CLAIM_SIZE: &str = "512Mi";
const TIMEOUT: Duration = Duration::from_secs(120);

/// With so little WAL, checkpoints fall into the backups too.
const PGBENCH_SETUP: &str =
    "psql -U postgres -c \"alter system set max_wal_size = '48MB'\" -c 'select pg_reload_conf()' &&
    pgbench -U postgres --initialize --scale 2 postgres";
const PGBENCH: &str = "exec pgbench -U postgres --client 4 --rate 1000 --time 86400 postgres";
/// Each transaction of pgbench adds one amount to all four.
const IS_BALANCED: &str = "select count(distinct total) = 1 from (select sum(delta) from pgbench_history
    union all select sum(abalance) from pgbench_accounts union all select sum(tbalance) from pgbench_tellers
    union all select sum(bbalance) from pgbench_branches) as sums (total)";

const SQLITE_SETUP: &str = "pragma journal_mode = wal;
    create table before as select 0 as commits; create table after as select 0 as commits;
    create table pages (id integer primary key, content); create index by_content on pages (content)";
const SQLITE_WRITER: &str = "/bin/busybox yes 'begin immediate; update before set commits = commits + 1;
    replace into pages values (abs(random()) % 20000, randomblob(300)); update after set commits = commits + 1; commit;' |
    sqlite3 -cmd '.timeout 60000' -cmd 'pragma mmap_size = 100000000' /notes/db";

/// A pod with a container for each database.
struct DatabasePod<'a> {
    demo: &'a Demo,
    name: String,
}

#[derive(Clone, Copy, Debug, Default)]
struct CommitCounts {
    postgres: u64,
    sqlite: u64,
}

impl DatabasePod<'_> {
    fn run(&self, container: &str, command: &[&str]) -> String {
        let exec = [&["exec", &self.name, "-c", container, "--"], command].concat();
        eventually(&command.join(" "), TIMEOUT, || self.demo.xctl(&exec)).trim().to_owned()
    }

    fn ask_postgres(&self, sql: &str) -> String {
        self.run("main", &["psql", "-U", "postgres", "-qAtc", sql])
    }

    fn ask_sqlite(&self, sql: &str) -> String {
        self.run("sqlite", &["sqlite3", "-cmd", ".timeout 60000", "/notes/db", sql])
    }

    fn count_commits(&self) -> CommitCounts {
        CommitCounts {
            postgres: self.ask_postgres("select count(*) from pgbench_history").parse().expect("a number"),
            sqlite: self.ask_sqlite("select commits from after").parse().expect("a number"),
        }
    }

    fn assert_sound(&self) {
        self.run(
            "main",
            &["pg_amcheck", "-U", "postgres", "--install-missing", "--heapallindexed", "postgres"],
        );
        assert_eq!(self.ask_postgres(IS_BALANCED), "t");
        assert_eq!(self.ask_sqlite("pragma integrity_check"), "ok");
        assert_eq!(self.ask_sqlite("select before.commits = after.commits from before, after"), "1");
    }
}

/// PostgreSQL with the claim `data`, and SQLite with `notes`.
fn both_databases(class: &str) -> Value {
    let mut set = postgres::stateful_set(class, class, CLAIM_SIZE);
    let claim = set["spec"]["volumeClaimTemplates"][0].clone();
    set["spec"]["volumeClaimTemplates"] =
        json!([claim, {"metadata": {"name": "notes"}, "spec": claim["spec"]}]);
    let pod = &mut set["spec"]["template"]["spec"];
    let sqlite = json!({"name": "sqlite", "image": "xebec.local/sqlite:1", "command": ["/bin/busybox", "sleep", "86400"],
        "resources": {"limits": {"cpu": "300m"}}, "volumeMounts": [{"name": "notes", "mountPath": "/notes"}]});
    pod["containers"] = json!([pod["containers"][0], sqlite]);
    pod["terminationGracePeriodSeconds"] = json!(1);
    set
}

/// The set's pod once more, on the newest backups of its claims.
fn restored_pod(set: &Value, source: &str, name: &str) -> Value {
    let volumes = ["data", "notes"].map(|volume| {
        let mut claim = set["spec"]["volumeClaimTemplates"][0]["spec"].clone();
        claim["dataSourceRef"] =
            json!({"apiGroup": "xebec.io", "kind": "VolumeBackup", "name": format!("{volume}-{source}")});
        json!({"name": volume, "ephemeral": {"volumeClaimTemplate": {"spec": claim}}})
    });
    let mut spec = set["spec"]["template"]["spec"].clone();
    spec["volumes"] = json!(volumes);
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
}

fn back_up_and_judge(demo: &Demo, class: &str) {
    let set = both_databases(class);
    demo.apply(&set.to_string());
    let busy = DatabasePod { demo, name: format!("{class}-0") };
    busy.run("main", &["sh", "-c", PGBENCH_SETUP]);
    busy.ask_sqlite(SQLITE_SETUP);
    let xctl = Xctl::new(&demo.kubeconfig());
    let _writers = [("main", PGBENCH), ("sqlite", SQLITE_WRITER)].map(|(container, script)| {
        xctl.spawn(&["exec", &busy.name, "-c", container, "--", "sh", "-c", script])
    });

    let mut saved = CommitCounts::default();
    for round in 0..BACKUPS_PER_CLASS {
        let before = eventually("both databases to go on writing", TIMEOUT, || {
            let counts = busy.count_commits();
            ensure!(counts.postgres > saved.postgres && counts.sqlite > saved.sqlite, "{counts:?}");
            Ok(counts)
        });
        xctl.run(&["volume", "backup", &format!("data-{}", busy.name)]).expect("it is that of one instant");
        let restored = DatabasePod { demo, name: format!("{class}-copy-{round}") };
        demo.apply(&restored_pod(&set, &busy.name, &restored.name).to_string());
        saved = restored.count_commits();
        println!("{class}, backup {round}: {before:?} before it, {saved:?} in it");
        assert!(saved.postgres >= before.postgres && saved.sqlite >= before.sqlite);
        restored.assert_sound();
        xctl.run(&["delete", "pod", &restored.name, "--wait=false"]).expect("deleted");
    }
    println!("{}", xctl.run(&["volume", "backups", &format!("data-{}", busy.name)]).expect("listed"));
    xctl.run(&["delete", "statefulset", class]).expect("deleted");
}

pub(crate) fn each_backup_of_a_busy_database_is_sound_and_has_all_earlier_commits() {
    let Some(demo) = Demo::up_single() else { return };
    pack_and_import_postgres(&demo);
    program_image::import("sqlite", Path::new("/usr/bin/sqlite3"), &demo.dir().join("single/data"))
        .expect("install the package sqlite3");
    let target = demo.dir().join("target").display().to_string();
    let passphrase = demo.dir().join("passphrase").display().to_string();
    std::fs::write(&passphrase, "three masts").expect("written");
    demo.xctl(&["backups", "enable", &target, "--passphrase-file", &passphrase]).expect("enabled");
    for class in CLASSES {
        back_up_and_judge(&demo, class);
    }
    demo.down();
}
