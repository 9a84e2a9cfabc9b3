//! A server with a busy PostgreSQL is lost with its disk. One command brings it back from a bucket.

use std::fs;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::postgres::{self, pack_and_import_postgres};
use xebec_tests::s3_server::S3Server;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(90);
const TARGET: &str = "s3://hold/harbour/";
const WRITER: &str = "while psql -U postgres -qc 'insert into ledger default values'; do :; done";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(Demo::up_single, test_cases![a_restored_cluster_fills_its_claims])
}

fn query(demo: &Demo, sql: &str) -> String {
    let psql = ["exec", "pg-0", "--", "psql", "-U", "postgres", "-qAtc", sql];
    eventually(sql, TIMEOUT, || demo.xctl(&psql)).trim().to_owned()
}

fn count_rows(demo: &Demo) -> u64 {
    query(demo, "select count(*) from ledger").parse().expect("a number")
}

fn a_restored_cluster_fills_its_claims(demo: &Demo) {
    let server = S3Server::start("hold");
    let safe = tempfile::tempdir().expect("a folder");
    let passphrase = safe.path().join("passphrase");
    fs::write(&passphrase, "three masts\n").expect("written");
    let xctl = Xctl::new(&demo.kubeconfig());
    let run_with_bucket = |args: &[&str]| {
        let mut command = xctl.command(args);
        command.arg("--passphrase-file").arg(&passphrase).env("AWS_ENDPOINT_URL", &server.url);
        expect_success(command.env("AWS_ACCESS_KEY_ID", "key").env("AWS_SECRET_ACCESS_KEY", "secret"))
    };
    pack_and_import_postgres(demo);
    demo.apply(&postgres::stateful_set("pg", "local-path", "1Gi").to_string());
    query(demo, "create table ledger (id serial primary key)");
    let writer = xctl.spawn(&["exec", "pg-0", "--", "sh", "-c", WRITER]);
    let rows_before = eventually("the first rows", TIMEOUT, || {
        let rows = count_rows(demo);
        ensure!(rows > 0);
        Ok(rows)
    });

    run_with_bucket(&["backups", "enable", TARGET]);
    eventually("the claim and then the objects to be saved", TIMEOUT, || {
        let status = demo.xctl_json(&["backups", "status"])?;
        ensure!(status["dueClaims"] == 0 && status["objectsSavedAt"] != "", "{status:#}");
        assert_eq!(status["problems"], xebec_json::json!([]));
        Ok(())
    });
    drop(writer);

    demo.lose_all_hosts();
    let data = demo.dir().join("single/data");
    run_with_bucket(&[
        "cluster",
        "restore",
        TARGET,
        "--data-dir",
        &data.join("master").display().to_string(),
    ]);
    demo.run_up_script();
    // Images are in no backup.
    pack_and_import_postgres(demo);
    assert!(count_rows(demo) >= rows_before);
    assert_eq!(query(demo, "select count(*) = max(id) from ledger"), "t");
    demo.xctl(&["volume", "backup", "data-pg-0"]).expect("the backups go on");
}
