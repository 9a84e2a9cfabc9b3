//! What the manual promises for a full disk, a restored copy and lost masters, on three real masters. Every
//! acknowledged write is recorded, and must still be there at the end.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, Result, ensure};
use xebec_client::Client;
use xebec_json::{Value, json};
use xebec_rpc::v1::ClusterStatusRequest;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_tests::child_process::{expect_failure, expect_success};
use xebec_tests::folder_content::read_files;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::write_private;
use xebec_tests::skips::skip;
use xebec_tests::xctl::Xctl;
use xebec_tests::{independent_tests, programs, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        three_full_disks_stop_only_growth,
        quota_refuses_growth_until_objects_are_deleted,
        restored_copy_of_a_master_has_no_vote_until_it_has_caught_up,
        last_master_goes_on_alone,
        small_files_heal_from_the_others,
        alert_rules_pass_their_tests,
    ])
}

/// Creates ConfigMaps, and remembers those that were acknowledged.
#[derive(Default)]
struct RecordingWriter {
    attempts: usize,
    acknowledged: Vec<String>,
}

impl RecordingWriter {
    fn try_write(&mut self, masters: &Masters, bytes: usize) -> Result<()> {
        self.attempts += 1;
        let name = format!("w-{}", self.attempts);
        let file = masters.dir().join("value");
        fs::write(&file, "x".repeat(bytes))?;
        masters.xctl().run(&["create", "configmap", &name, &format!("--from-file={}", file.display())])?;
        self.acknowledged.push(name);
        Ok(())
    }

    fn write(&mut self, masters: &Masters) {
        masters.eventually("a write", || self.try_write(masters, 10));
    }

    /// Writes until the cluster refuses, and returns its message.
    fn write_until_full(&mut self, masters: &Masters, bytes: usize) -> String {
        masters.eventually("a refusal", || match self.try_write(masters, bytes) {
            Err(error) if format!("{error:#}").contains("is full") => Ok(format!("{error:#}")),
            outcome => anyhow::bail!("{outcome:?}"),
        })
    }

    fn delete_one(&mut self, masters: &Masters) {
        let name = self.acknowledged.pop().expect("there is one");
        masters.eventually("a deletion", || {
            masters.xctl().run(&["delete", "configmap", &name, "--ignore-not-found"])
        });
    }

    fn assert_all_on(&self, masters: &Masters, name: &str) {
        let list =
            masters.eventually("a list", || masters.xctl_for(name).run(&["get", "configmaps", "-o", "name"]));
        let is_lost = |written: &&String| !list.lines().any(|line| line == format!("configmap/{written}"));
        assert_eq!(
            Vec::from_iter(self.acknowledged.iter().filter(is_lost)),
            Vec::<&String>::new(),
            "on {name}"
        );
    }

    fn assert_healthy(&self, masters: &Masters) {
        masters.eventually("a healthy cluster", || masters.xctl().run(&["cluster", "status"]));
        masters.names().iter().for_each(|name| self.assert_all_on(masters, name));
    }
}

fn copy_folder(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().expect("cp runs").success());
}

fn back_up(masters: &Masters) {
    let [backup, passphrase] =
        ["backup", "passphrase"].map(|name| masters.dir().join(name).display().to_string());
    write_private(passphrase.as_ref(), "three masts");
    masters.eventually("a backup", || {
        masters.xctl().run(&["cluster", "backup", &backup, "--passphrase-file", &passphrase])
    });
}

/// Waits until `xctl why cluster` has this text.
fn wait_for_explanation(masters: &Masters, xctl: &Xctl, text: &str) {
    masters.eventually(text, || {
        let explanation = xctl.json(&["why", "cluster"])?.to_string();
        ensure!(explanation.contains(text), "{explanation}");
        Ok(())
    });
}

fn three_full_disks_stop_only_growth() {
    let Some(mut masters) = Masters::on_hosts_with_disks(3, &programs::xebec()) else { return };
    let names = masters.names();
    let mut writer = RecordingWriter::default();
    names.iter().for_each(|_| writer.write(&masters));
    writer.assert_healthy(&masters);
    names.iter().for_each(|name| masters.disk(name).fill(0));
    let refusal = writer.write_until_full(&masters, 10);
    assert!(refusal.contains("of free disk") && refusal.contains("the largest namespaces are "), "{refusal}");
    // For a moment, the status may show only the problem of a single master.
    masters.eventually("a degraded cluster", || {
        let status = masters.xctl().output(&["cluster", "status"])?;
        ensure!(status.status.code() == Some(1), "{status:?}");
        Ok(())
    });
    writer.delete_one(&masters);
    names.iter().for_each(|name| masters.kill(name));
    names.iter().for_each(|name| masters.disk(name).fill(0));
    names.iter().for_each(|name| masters.start(name));
    writer.delete_one(&masters);
    back_up(&masters);
    names.iter().for_each(|name| masters.disk(name).free());
    writer.write(&masters);
    writer.assert_healthy(&masters);
}

fn quota_refuses_growth_until_objects_are_deleted() {
    let masters = Masters::three_with_settings("[cluster]\nstore_quota = \"16Mi\"\n");
    assert_no_alert_while_healthy(&masters);
    let mut writer = RecordingWriter::default();
    let count_stored =
        || anyhow::Ok(masters.xctl().run(&["get", "configmaps", "-o", "name"])?.matches("/w-").count());
    // A write whose answer is lost may be stored all the same.
    let store = |writer: &mut RecordingWriter, count: usize| {
        masters.eventually("a write", || {
            if count_stored()? < count {
                writer.try_write(&masters, 1_000_000)?;
            }
            Ok(())
        });
    };
    (1..=16).for_each(|count| store(&mut writer, count));
    let refusal = writer.write_until_full(&masters, 1_000_000);
    assert!(
        refusal.contains("its quota is 16.00 MiB")
            && refusal.contains("the largest kinds are configmaps (15."),
        "{refusal}"
    );
    writer.delete_one(&masters);
    assert_eq!(masters.eventually("a list", count_stored), 15);
    store(&mut writer, 16);
    let metrics = masters.kubectl().run(&["get", "--raw", "/metrics"]).expect("served");
    let rules = include_str!("../../../packaging/prometheus/alerts.yaml");
    for name in rules
        .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
        .filter(|word| word.starts_with("xebec_"))
    {
        // A family may have no member.
        let is_served =
            [format!("\n{name} "), format!("\n# TYPE {name} ")].iter().any(|line| metrics.contains(line));
        assert!(is_served, "an alert uses {name}, which no master serves");
    }
}

fn restored_copy_of_a_master_has_no_vote_until_it_has_caught_up() {
    let mut masters = Masters::three();
    let mut writer = RecordingWriter::default();
    let data = masters.data_dir("m2");
    let copy = masters.dir().join("copy");
    masters.kill("m2");
    copy_folder(&data, &copy);
    wait_for_explanation(
        &masters,
        &masters.xctl(),
        "has no master to spare, because master m2 does not answer",
    );
    masters.start("m2");
    writer.write(&masters);
    // A write through m2 and m1 alone is on the disk of m2.
    masters.kill("m3");
    writer.write(&masters);
    masters.start("m3");
    writer.assert_healthy(&masters);
    masters.xctl_for("m3").run(&["cluster", "status"]).expect("m3 hears how far m2 is");
    ["m1", "m2"].iter().for_each(|name| masters.kill(name));
    fs::remove_dir_all(&data).expect("removed");
    fs::rename(copy, data).expect("moved");
    masters.start("m2");
    wait_for_explanation(&masters, &masters.xctl_for("m3"), "master m2 rebuilds its data from the others");
    masters.start("m1");
    writer.write(&masters);
    writer.assert_healthy(&masters);
}

fn last_master_goes_on_alone() {
    let mut masters = Masters::three();
    let mut writer = RecordingWriter::default();
    writer.write(&masters);
    assert!(expect_failure(&mut masters.command("m3", &["recover"])).contains("locked by another process"));
    masters.kill("m3");
    assert!(
        expect_failure(&mut masters.command("m3", &["recover"]))
            .contains("a master of this cluster answers at")
    );
    masters.start("m3");
    masters.kill("m1");
    writer.write(&masters);
    ["m2", "m3"].iter().for_each(|name| masters.kill(name));

    write_private(&masters.dir().join("passphrase"), "three masts");
    expect_success(&mut masters.command("m3", &["backup", "saved", "--passphrase-file", "passphrase"]));
    let mut restore = Command::new(programs::xebec());
    restore.args([
        "ctl",
        "cluster",
        "restore",
        "saved",
        "--passphrase-file",
        "passphrase",
        "--data-dir",
        "restored",
    ]);
    let restored = expect_success(restore.current_dir(masters.dir()));
    let recovered = expect_success(&mut masters.command("m3", &["recover"]));
    let objects = restored.split(' ').nth(1).expect("a count");
    assert!(recovered.starts_with(&format!("master m3 keeps {objects} objects")), "{restored}{recovered}");
    masters.start("m3");
    writer.write(&masters);
    writer.assert_all_on(&masters, "m3");
    assert_eq!(masters.xctl().reader().voters().expect("served"), ["m3"]);
    assert_old_masters_yield_to_m3(&mut masters);
}

fn assert_old_masters_yield_to_m3(masters: &mut Masters) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    // Returns the name of the master that answers a restarted agent.
    let ask = |masters: &Masters, name: &str| -> Result<String> {
        let client =
            Client::from_kubeconfig(&masters.kubeconfig())?.with_epoch_file(masters.dir().join("epoch"));
        client.set_servers(vec![masters.client_address(name).parse()?]);
        runtime.block_on(async {
            let status = ClusterClient::new(client.channel().await?).status(ClusterStatusRequest {}).await?;
            Ok(status.into_inner().answered_by)
        })
    };
    let assert_replaced = |masters: &mut Masters, name: &str| {
        assert!(!masters.wait_for_exit(name).success());
        let log = masters.log(name);
        assert!(log.contains("cluster was replaced by the one that was restored or recovered"), "{log}");
    };
    assert_eq!(masters.eventually("the recovered master", || ask(masters, "m3")), "m3");

    masters.kill("m3");
    ["m1", "m2"].iter().for_each(|name| masters.start(name));
    masters.eventually("the old majority", || masters.xctl_for("m1").run(&["get", "configmaps"]));
    let refusal = ask(masters, "m1").expect_err("m1 was replaced").to_string();
    assert!(refusal.contains("recovered later than this master"), "{refusal}");
    masters.start("m3");
    ["m1", "m2"].iter().for_each(|name| assert_replaced(masters, name));
    masters.kill("m3");
    masters.start("m1");
    assert_replaced(masters, "m1");

    // An administrator chooses the older data after all.
    expect_success(&mut masters.command("m1", &["recover"]));
    masters.start("m1");
    assert_eq!(masters.eventually("the second recovery", || ask(masters, "m1")), "m1");
}

fn small_files_heal_from_the_others() {
    let mut masters = Masters::three();
    let mut writer = RecordingWriter::default();
    for file in ["meta.json", "sealing.key", "ca.crt"] {
        let files = read_files(&masters.data_dir("m2"));
        let (path, content) = files.iter().find(|(path, _)| path.ends_with(file)).expect(file);
        for damaged in [Some(&content[..content.len() / 2]), None] {
            masters.kill("m2");
            damaged.map_or_else(|| fs::remove_file(path), |half| fs::write(path, half)).expect("damaged");
            masters.start("m2");
            writer.write(&masters);
            writer.assert_healthy(&masters);
            assert_eq!(fs::read(path).expect(file), *content, "{file}");
        }
    }
}

fn alert_rules_pass_their_tests() {
    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/prometheus/alerts_test.yaml");
    let Ok(output) = Command::new("promtool").args(["test", "rules", tests]).output() else {
        return skip("promtool is not installed");
    };
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Has Prometheus evaluate the shipped rules on the masters' real metrics, which stand still. Nothing is even pending until
/// the next daily renewal and backup. After four days without either, exactly their alerts are.
fn assert_no_alert_while_healthy(masters: &Masters) {
    if Command::new("promtool").arg("--version").output().is_err() {
        return skip("promtool is not installed");
    }
    back_up(masters);
    let overdue = json!([
        {"labels": r#"{alertname="XebecCertificateExpires"}"#, "value": 2 * masters.names().len()},
        {"labels": r#"{alertname="XebecNoRecentBackup"}"#, "value": 1},
    ]);
    let checks = json!([
        {"expr": "count_over_time(ALERTS[2d])", "eval_time": "25h", "exp_samples": []},
        {"expr": "count by (alertname) (ALERTS)", "eval_time": "4d", "exp_samples": overdue},
    ]);
    masters.eventually("no alert", || {
        let test = json!({
            "rule_files": [concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/prometheus/alerts.yaml")],
            "evaluation_interval": "1h",
            "tests": [{"interval": "4m", "input_series": scrape(masters, 4 * 24 * 15)?, "promql_expr_test": checks}],
        });
        let path = masters.dir().join("alerts_test.json");
        fs::write(&path, test.to_string())?;
        let output = Command::new("promtool").args(["test", "rules"]).arg(path).output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(())
    });
}

/// The `xebec_*` metrics of all masters, as constant series for promtool. Its clock starts at 0, so times count from now.
fn scrape(masters: &Masters, samples: usize) -> Result<Vec<Value>> {
    let now = UNIX_EPOCH.elapsed()?.as_secs_f64();
    let mut all = Vec::new();
    for master in masters.names() {
        let server = format!("--server=https://{}", masters.client_address(&master));
        let page = masters.kubectl().run(&["get", "--raw", "/metrics", &server])?;
        for line in page.lines().filter(|line| line.starts_with("xebec_")) {
            let (series, value) = line.rsplit_once(' ').context("a sample has no value")?;
            let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
            let value = value.parse::<f64>()? - if name.ends_with("_timestamp_seconds") { now } else { 0.0 };
            let series = format!(r#"{name}{{job="xebec",instance="{master}",{labels}"#);
            all.push(json!({"series": series, "values": format!("{value}+0x{samples}")}));
        }
    }
    Ok(all)
}
