//! Revocation of certificates, and rotation of the CA and the token key, on three real masters.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::write_private;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::xctl::Xctl;
use xebec_tests::{independent_tests, suite};

const READ: [&str; 3] = ["get", "namespace", "default"];

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        revoked_certificate_is_refused_and_its_owner_gets_a_new_one,
        restore_takes_revocations_and_locks_from_the_old_folder,
        rotation_fails_no_request_and_ends_old_credentials,
        master_that_is_down_holds_a_rotation_and_is_not_locked_out,
    ])
}

/// A copy of a master's admin kubeconfig, as a thief has it.
fn leak(masters: &Masters, name: &str) -> PathBuf {
    let copy = masters.dir().join(format!("leaked-{name}"));
    masters.eventually("a kubeconfig", || Ok(fs::copy(masters.local_kubeconfig(name), &copy)?));
    Xctl::new(&copy).run(&READ).expect("the copy works");
    copy
}

fn with_change(kubeconfig: &Path, change: impl Fn(&mut Value)) -> Xctl {
    let mut config = serde_json::from_slice(&fs::read(kubeconfig).expect("readable")).expect("JSON");
    change(&mut config);
    write_private(&kubeconfig.with_extension("changed"), &config.to_string());
    Xctl::new(&kubeconfig.with_extension("changed"))
}

fn expect_refusal_by_all(masters: &Masters, kubeconfig: &Path, text: &str) {
    for name in masters.names() {
        let xctl = with_change(kubeconfig, |config| masters.point_to(&name, config));
        masters.eventually("a refusal", || {
            let answer = format!("{:?}", xctl.run(&READ));
            ensure!(answer.contains(text), "{answer}");
            Ok(())
        });
    }
}

fn revoked_certificate_is_refused_and_its_owner_gets_a_new_one() {
    let mut masters = Masters::three();
    let leaked = leak(&masters, "m2");
    let other = leak(&masters, "m3");
    masters.xctl().run(&["certificate", "revoke", &leaked.to_string_lossy()]).expect("revoked");
    expect_refusal_by_all(&masters, &leaked, "revoked");
    Xctl::new(&other).run(&READ).expect("another certificate of the user stays valid");
    masters.eventually("a new kubeconfig", || Xctl::new(&masters.local_kubeconfig("m2")).run(&READ));

    let users = masters.xctl().run(&["certificate", "revocations", "-o", "name"]).expect("listed");
    masters.xctl().run(&["certificate", "revoke", "--user", users.trim()]).expect("revoked");
    masters.names().iter().for_each(|name| masters.kill(name));
    masters.names().iter().for_each(|name| masters.start(name));
    expect_refusal_by_all(&masters, &other, "revoked");
    masters.eventually("a new kubeconfig", || masters.xctl().run(&READ));
}

fn restore_takes_revocations_and_locks_from_the_old_folder() {
    let mut masters = Masters::one();
    let leaked = leak(&masters, "m1");
    let data = masters.data_dir("m1");
    let [backup, passphrase] =
        ["backup", "passphrase"].map(|name| masters.dir().join(name).display().to_string());
    write_private(Path::new(&passphrase), "three masts");
    let with_passphrase = |masters: &Masters, words: &[&str]| {
        masters
            .xctl()
            .run(&[&["cluster"], words, &["--passphrase-file", &passphrase]].concat())
            .expect("it works")
    };
    with_passphrase(&masters, &["backup", &backup]);
    masters.xctl().run(&["node", "lock", "stolen"]).expect("locked");
    masters.xctl().run(&["certificate", "revoke", &leaked.to_string_lossy()]).expect("revoked");
    masters.kill("m1");
    fs::rename(&data, data.with_extension("old")).expect("moved aside");
    with_passphrase(&masters, &["restore", &backup, "--data-dir", &data.to_string_lossy()]);
    masters.start("m1");
    expect_refusal_by_all(&masters, &leaked, "revoked");
    let locks = masters.eventually("a new kubeconfig", || masters.xctl().run(&["node", "locks"]));
    assert!(locks.contains("stolen"), "{locks}");
}

fn rotation_fails_no_request_and_ends_old_credentials() {
    let mut masters = Masters::three();
    let leaked = leak(&masters, "m1");
    let token = masters.eventually("a token", || masters.xctl().run(&["create", "token", "default"]));
    let with_token = |token: &str| {
        let log_in = |config: &mut Value| config["users"][0]["user"] = json!({"token": token.trim()});
        with_change(&masters.kubeconfig(), log_in).run(&["auth", "whoami"])
    };
    with_token(&token).expect("the token is valid");
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| {
            for number in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                masters.xctl().run(&["create", "configmap", &format!("w-{number}")]).expect("no write fails");
            }
        });
        expect_success(&mut masters.command("m2", &["rotate-keys", "--overlap=2s"]));
    });
    expect_refusal_by_all(&masters, &leaked, "replaced");
    with_token(&token).expect_err("the old key signed it");
    with_token(&masters.xctl().run(&["create", "token", "default"]).expect("issued")).expect("it is valid");

    expect_success(&mut masters.command("m3", &["rotate-keys", "--retire-old-ca"]));
    masters.names().iter().for_each(|name| masters.kill(name));
    masters.names().iter().for_each(|name| masters.start(name));
    masters.eventually("a healthy cluster", || masters.xctl().run(&["cluster", "status"]));
    masters.kill("m3");
    masters.eventually("the removal", || masters.xctl().run(&["cluster", "remove-master", "m3"]));
    masters.rejoin("m3");
    masters.eventually("m3 to serve", || masters.xctl_for("m3").run(&READ));
}

fn master_that_is_down_holds_a_rotation_and_is_not_locked_out() {
    let mut masters = Masters::three();
    let leaked = Xctl::new(&leak(&masters, "m1"));
    let mut rotation = masters.command("m1", &["rotate-keys", "--overlap=3s"]);
    let mut rotation = rotation.stdout(Stdio::piped()).spawn().expect("xebec starts");
    let mut progress = BufReader::new(rotation.stdout.take().expect("piped")).lines();
    progress.next().expect("the rotation has begun").expect("text");
    masters.kill("m3");
    assert!(progress.any(|line| line.is_ok_and(|line| line.ends_with(" m3"))), "it waits for m3");
    masters.eventually("the old keys to work", || leaked.run(&READ));
    masters.start("m3");
    assert!(rotation.wait().expect("it ends").success());
    masters.eventually("a healthy cluster", || masters.xctl_for("m3").run(&["cluster", "status"]));
}
