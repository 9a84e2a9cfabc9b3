//! Backups of three masters, and the clusters that are restored from them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::ensure;
use expect_test::expect;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::{permission_bits, write_private};
use xebec_tests::s3_server::S3Server;
use xebec_tests::terminal::Terminal;
use xebec_tests::xctl::Xctl;
use xebec_tests::{programs, suite, test_cases};

const PASSPHRASE: &str = "three masts";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        || Some(Masters::three()),
        test_cases![
            folder_keeps_the_newest_backups,
            bucket_keeps_the_newest_backups,
            verify_reads_a_backup_without_a_cluster,
            passphrase_file_is_read_as_text,
            refused_backup_changes_nothing,
            refused_restore_changes_nothing,
            terminal_asks_for_the_passphrase,
            restored_cluster_has_the_objects_and_keys_of_the_backup,
            interrupted_restore_is_repeated_at_later_revisions
        ],
    )
}

fn folder_keeps_the_newest_backups(masters: &Masters) {
    let folder = masters.dir().join("daily");
    let report = run(masters, &masters.xctl(), "backup daily/ --keep 2").expect("a backup");
    let first = folder.join(&file_names(&folder)[0]);
    assert_eq!((permission_bits(&folder), permission_bits(&first)), (0o700, 0o600));
    let hash = Command::new("sha256sum").arg(&first).output().expect("sha256sum runs").stdout;
    assert!(report.ends_with(&format!("sha256 {}\n", String::from_utf8_lossy(&hash[..64]))), "{report}");

    let older = ["manual.backup", "xebec-2020-01-01T000000Z.backup", "xebec-2020-01-02T000000Z.backup"];
    older.iter().for_each(|name| fs::hard_link(&first, folder.join(name)).expect("the file is linked"));
    fs::remove_file(first).expect("the file is removed");
    run(masters, &masters.xctl(), "backup daily --keep 2").expect("a backup");
    let names = file_names(&folder);
    assert_eq!(names[..names.len() - 1], [older[0], older[2]]);
}

fn bucket_keeps_the_newest_backups(masters: &Masters) {
    let server = S3Server::start("hold");
    let settings = [
        ("AWS_ENDPOINT_URL", server.url.as_str()),
        ("AWS_ACCESS_KEY_ID", "key"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
    ];
    let run = |words: &str| run_with(masters, &masters.xctl(), words, &settings);
    let curl = |key: &str, args: &[&str]| {
        expect_success(Command::new("curl").arg("-sf").args(args).arg(format!("{}/hold/{key}", server.url)))
    };
    let foreign = ["a%20b/notes", "a%20b/old/xebec-2020-01-01T000000Z.backup"];
    for key in foreign.into_iter().chain(["a%20b/xebec-2020-01-01T000000Z.backup"]) {
        curl(key, &["-XPUT", "-HContent-Type: text/plain", "-dtext"]);
    }
    // More than one part.
    fs::write(masters.dir().join("value"), "x".repeat(1_000_000)).expect("the file is written");
    let from_file = format!("--from-file={}", masters.dir().join("value").display());
    for number in 0..9 {
        masters
            .xctl()
            .run(&["create", "configmap", &format!("large-{number}"), &from_file])
            .expect("created");
    }
    let report = run("backup s3://hold/a+b/ --keep 1").expect("a backup");
    assert!(report.ends_with("\nremoved s3://hold/a b/xebec-2020-01-01T000000Z.backup\n"), "{report}");
    foreign.iter().for_each(|key| assert_eq!(curl(key, &[]), "text"));
    let (saved, summary) = report["saved ".len()..].split_once(": ").expect("a name");
    let verdict = run("backup verify s3://hold/a+b/").expect("intact");
    assert!(
        verdict
            .starts_with(&format!("{saved} is intact: {}", &summary[..summary.find(',').expect("a size")]))
    );
    run("restore s3://hold/a+b/ --data-dir from-bucket").expect("restored");

    let errors = [
        "backup s3://hold/a+b/notes",
        "backup s3://keel/x",
        "backup verify s3://hold/x",
        "backup s3://hold/../x",
    ];
    expect![[r#"
        error: s3://hold/a b/notes exists and is not a backup: choose another name
        error: cannot back up to s3://keel/x: the storage answers NoSuchBucket (The specified bucket does not exist): create the bucket
        error: s3://hold/x: the storage answers NoSuchKey: check the name
        error: s3://hold/../x has a folder named . or ..: leave it out
    "#]]
    .assert_eq(&errors.map(|words| run(words).expect_err(words)).concat());
}

fn verify_reads_a_backup_without_a_cluster(masters: &Masters) {
    let before = file_names(masters.dir());
    for words in ["backup verify", "backup one verify", "backup --keep 1 verify"] {
        let error = run(masters, &masters.xctl(), words).expect_err(words);
        assert!(error.contains("required arguments were not provided: <FILE>"), "{words}: {error}");
    }
    assert_eq!(file_names(masters.dir()), before);
    run(masters, &masters.xctl(), "backup ./verify").expect("a backup");
    let nobody = Xctl::new(&masters.dir().join("no-kubeconfig"));
    assert!(run(masters, &nobody, "backup verify verify").expect("intact").starts_with("verify is intact: "));
    let error = run(masters, &nobody, "backup verify verify --passphrase-file admin.kubeconfig");
    assert!(error.is_err_and(|error| error.contains("passphrase")));
    for words in ["backup one verify two", "backup --keep 1 verify two"] {
        assert!(run(masters, &masters.xctl(), words).is_err_and(|error| error.contains("takes one file")));
    }
}

fn passphrase_file_is_read_as_text(masters: &Masters) {
    let marked = format!("\u{feff}{PASSPHRASE}\r\n");
    let utf16 = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_be_bytes));
    for (name, content) in [("marked", marked.as_bytes()), ("utf16", &utf16)] {
        fs::write(masters.dir().join(name), content).expect("the file is written");
    }
    run(masters, &masters.xctl(), "backup from-windows --passphrase-file utf16").expect("a backup");
    for words in ["backup verify from-windows", "backup verify from-windows --passphrase-file marked"] {
        run(masters, &masters.xctl(), words).expect(words);
    }
}

fn refused_backup_changes_nothing(masters: &Masters) {
    let admin = masters.xctl();
    let account = service_account(masters);
    let before = file_names(masters.dir());
    let errors = [
        (&account, "backup stolen"),
        (&admin, "backup admin.kubeconfig"),
        (&admin, "backup missing/file"),
        (&admin, "backup file --keep 7"),
        (&admin, "backup folder/ --keep 0"),
    ]
    .map(|(xctl, words)| run(masters, xctl, words).expect_err(words));
    expect![[r#"
        error: cannot back up to stolen: User "system:serviceaccount:default:default" may not take backups: only members of system:masters may; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: admin.kubeconfig exists and is not a backup: choose another name
        error: cannot back up to missing/file: there is no folder missing: create it
        error: --keep needs a folder: end file with a slash
        error: invalid value '0' for '--keep <COUNT>': expected a number of 1 or more; see `xctl --help`
    "#]].assert_eq(&errors.concat());
    assert_eq!(file_names(masters.dir()), before);
}

fn refused_restore_changes_nothing(masters: &Masters) {
    run(masters, &masters.xctl(), "backup intact").expect("a backup");
    let mut bytes = fs::read(masters.dir().join("intact")).expect("the file is readable");
    bytes[100] ^= 1;
    fs::create_dir(masters.dir().join("used")).expect("the folder is created");
    for (name, content) in [("cut", &bytes[..100]), ("damaged", &bytes), ("used/meta.json", b"{}")] {
        fs::write(masters.dir().join(name), content).expect("the file is written");
    }
    let errors = [
        "intact --data-dir new --passphrase-file used/meta.json",
        "cut --data-dir new",
        "damaged --data-dir new",
        "admin.kubeconfig --data-dir new",
        "intact --data-dir used",
    ]
    .map(|words| restore(masters, words).expect_err(words));
    expect![[r#"
        error: intact: wrong passphrase: use the one with which this backup was taken
        error: cut: the backup is cut off or damaged (it does not match its SHA-256): use another copy or an earlier backup
        error: damaged: the backup is cut off or damaged (it does not match its SHA-256): use another copy or an earlier backup
        error: admin.kubeconfig: not a backup: name a file that `xctl cluster backup` wrote
        error: --data-dir used: the folder contains "meta.json", and a restore never overwrites data: stop the master and move the folder aside, or name an empty folder
    "#]].assert_eq(&errors.concat());
    assert!(!masters.dir().join("new").exists());
    assert_eq!(file_names(&masters.dir().join("used")), ["meta.json"]);
}

fn terminal_asks_for_the_passphrase(masters: &Masters) {
    let mut command = Command::new(programs::xebec());
    command.args(["ctl", "cluster", "backup"]).arg(masters.dir().join("typed"));
    command.arg("--kubeconfig").arg(masters.kubeconfig());
    let without_terminal = command.output().expect("xctl starts").stderr;
    assert!(String::from_utf8_lossy(&without_terminal).contains("use --passphrase-file"));
    for (repeated, outcome) in [("\x03", "canceled"), ("a typo", "differ"), (PASSPHRASE, "sha256")] {
        let mut terminal = Terminal::run(&command, 24, 200);
        for (question, answer) in [("Passphrase: ", PASSPHRASE), ("Repeat it: ", repeated)] {
            terminal.wait_for_text(question);
            terminal.type_text(&format!("{answer}\r"));
        }
        terminal.wait_for_text(outcome);
        assert_eq!(terminal.wait_for_exit().success(), repeated == PASSPHRASE);
        assert!(terminal.has_original_settings() && !terminal.screen().contains(PASSPHRASE));
    }
    restore(masters, "typed --data-dir typed-data").expect("the passphrase's file opens the backup");
}

fn restored_cluster_has_the_objects_and_keys_of_the_backup(masters: &mut Masters) {
    let account = service_account(masters);
    create_secret(masters, "m1", "before");
    let history = masters.xctl().json(&["history", "secrets"]).expect("a history");
    assert_eq!(history["items"][0]["target"]["name"], "before");
    run(masters, &masters.xctl_for("m3"), "backup full").expect("a backup");
    let last_seen = create_secret(masters, "m1", "after");

    masters.kill("m2");
    restore_into(masters, "full", "m2");
    expect_refused_start(masters, "m2", "the restore would found a second cluster");
    masters.kill("m1");
    let stale = run(masters, &masters.xctl_for("m3"), "backup stale --request-timeout 1s");
    assert!(stale.is_err(), "a master without a majority may lack writes");
    masters.kill("m3");
    masters.start("m2");
    let restored = secrets(masters, "m2");
    assert_eq!(restored.iter().map(|secret| &secret["metadata"]["name"]).collect::<Vec<_>>(), ["before"]);
    assert!(revision(&restored[0]) > last_seen);
    account.run(&["cluster", "status"]).expect("the old token is valid");

    expect_refused_start(masters, "m3", "this master's cluster was replaced");
    masters.eventually("the old master to be refused", || {
        ensure!(masters.log("m2").contains("refused a master of another cluster"));
        Ok(())
    });
    join_with_empty_folders(masters, "m2");
    assert_eq!([secrets(masters, "m1"), secrets(masters, "m3")], [restored.clone(), restored]);
    masters.eventually("the history to follow the snapshot", || {
        let found = masters.xctl_for("m3").json(&["history", "secrets"])?;
        ensure!(found == history, "{found}");
        Ok(())
    });
    assert_watch_expired(masters, last_seen);
}

fn interrupted_restore_is_repeated_at_later_revisions(masters: &mut Masters) {
    masters.eventually("the list of masters", || {
        let list = masters.xctl().json(&["get", "configmap", "masters", "-n", "kube-system"])?;
        ensure!(list.to_string().contains(&masters.client_address("m2")), "{list}");
        Ok(())
    });
    run(masters, &masters.xctl(), "backup twice").expect("a backup");
    masters.kill("m1");
    let data = restore_into(masters, "twice", "m1");
    // Like that of `xebec up`, this master knows the others only from the backup.
    let config = masters.read_config("m1").replace("join = ", "# join = ");
    masters.write_config("m1", &config);
    expect_refused_start(masters, "m1", "the restore would found a second cluster");
    masters.kill("m2");
    masters.kill("m3");
    let staged = data.join("restore.archive");
    let archive = fs::read(&staged).expect("the file is readable");

    // xctl ended before its rename.
    fs::rename(&staged, data.join("restore.part")).expect("the file is renamed");
    expect_refused_start(masters, "m1", "run `xctl cluster restore` again");
    restore(masters, "twice --data-dir m1/data").expect("the restore is repeated");
    masters.start("m1");
    let last_seen = create_secret(masters, "m1", "since");
    let written = secrets(masters, "m1");

    // The master ended after it had stored its identity.
    masters.kill("m1");
    fs::write(&staged, &archive).expect("the file is written");
    masters.start("m1");
    assert_eq!(secrets(masters, "m1"), written);
    assert!(!staged.exists());

    // The master ended before that, so it restores the same backup again.
    masters.kill("m1");
    fs::write(&staged, &archive).expect("the file is written");
    fs::remove_file(data.join("meta.json")).expect("the file is removed");
    masters.start("m1");
    assert_eq!(secrets(masters, "m1").len(), written.len() - 1);
    assert_watch_expired(masters, last_seen);
}

/// Runs `xctl cluster …` in the cluster's folder, by default with the passphrase. Returns its output or error.
fn run(masters: &Masters, xctl: &Xctl, words: &str) -> Result<String, String> {
    run_with(masters, xctl, words, &[])
}

/// A plus in `words` stands for a space within a word.
fn run_with(
    masters: &Masters,
    xctl: &Xctl,
    words: &str,
    variables: &[(&str, &str)],
) -> Result<String, String> {
    let mut command = xctl.command(&["cluster"]);
    command.envs(variables.iter().copied());
    command.args(words.split(' ').map(|word| word.replace('+', " "))).current_dir(masters.dir());
    if !words.contains("--passphrase-file") {
        let path = masters.master_dir("m1").join("passphrase");
        write_private(&path, &format!("{PASSPHRASE}\n"));
        command.arg("--passphrase-file").arg(path);
    }
    let output = command.output().expect("xctl starts");
    let text = |bytes| String::from_utf8(bytes).expect("the output is text");
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn restore(masters: &Masters, words: &str) -> Result<String, String> {
    run(masters, &Xctl::new(Path::new("no-kubeconfig")), &format!("restore {words}"))
}

/// Replaces the data of a stopped master, and returns its data folder.
fn restore_into(masters: &Masters, file: &str, name: &str) -> PathBuf {
    let data = masters.data_dir(name);
    fs::remove_dir_all(&data).expect("the folder is removed");
    restore(masters, &format!("{file} --data-dir {name}/data")).expect("the backup is restored");
    data
}

fn expect_refused_start(masters: &mut Masters, name: &str, message: &str) {
    masters.start(name);
    assert!(!masters.wait_for_exit(name).success());
    assert!(masters.log(name).contains(message), "{}", masters.log(name));
}

fn join_with_empty_folders(masters: &mut Masters, founder: &str) {
    let xctl = masters.xctl_for(founder);
    for name in masters.names().into_iter().filter(|name| name != founder) {
        let token = xctl.run(&["token", "create", "--master"]).expect("a token is issued");
        write_private(&masters.master_dir(&name).join("token"), &token);
        fs::remove_dir_all(masters.data_dir(&name)).expect("the folder is removed");
        masters.start(&name);
        masters.wait_for_voter(&xctl, &name);
    }
}

/// A client with the token of the default ServiceAccount.
fn service_account(masters: &Masters) -> Xctl {
    let token = masters.eventually("a token", || masters.xctl().run(&["create", "token", "default"]));
    let mut config = masters.admin_config();
    config["users"][0]["user"] = json!({"token": token.trim()});
    config["clusters"][0]["cluster"]["server"] = format!("https://{}", masters.client_address("m2")).into();
    let path = masters.dir().join("account.kubeconfig");
    write_private(&path, &config.to_string());
    Xctl::new(&path)
}

/// Returns the revision of the new Secret.
fn create_secret(masters: &Masters, master: &str, name: &str) -> u64 {
    let xctl = masters.xctl_for(master);
    // An earlier attempt may have succeeded without an answer.
    let create =
        || xctl.json(&["create", "secret", "generic", name]).or_else(|_| xctl.json(&["get", "secret", name]));
    revision(&masters.eventually("a write", create))
}

fn secrets(masters: &Masters, master: &str) -> Vec<Value> {
    let list = masters.eventually("the Secrets", || masters.xctl_for(master).json(&["get", "secrets"]));
    list["items"].as_array().expect("the result is a list").clone()
}

fn revision(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok()).expect("a revision")
}

fn assert_watch_expired(masters: &Masters, revision: u64) {
    let path = format!("/api/v1/secrets?watch=true&timeoutSeconds=5&resourceVersion={revision}");
    let answer = masters.kubectl().run(&["get", "--raw", &path]).expect("the watch opens");
    assert!(answer.contains(r#""code":410"#), "{answer}");
}

fn file_names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("the folder is readable").flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}
