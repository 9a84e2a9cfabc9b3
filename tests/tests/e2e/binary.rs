//! The binary itself: static linking, name resolution, durability of acknowledged writes, and encryption.
//! `cargo xtask release-check` runs these tests again with the release binary.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use xebec_tests::skips::root_or_skip;
use xebec_tests::standalone_master::StandaloneMaster;
use xebec_tests::waiting::eventually;
use xebec_tests::{folder_content, independent_tests, programs, suite};

const WRITES: usize = 10;
const BOOTSTRAP_ATTEMPTS: usize = 5;
const TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        the_binary_is_static,
        names_resolve_without_the_modules_of_nsswitch_conf,
        the_master_syncs_before_it_answers,
        first_acknowledged_write_survives_a_kill,
        secret_leaves_the_disk_and_survives_every_change_of_keys,
    ])
}

fn the_binary_is_static() {
    let output = Command::new("ldd").arg(programs::xebec()).output().expect("ldd starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("statically linked") || text.contains("not a dynamic executable"), "{text}");
}

/// A module of the host's glibc would crash the static binary.
fn names_resolve_without_the_modules_of_nsswitch_conf() {
    const RUN_TRACED: &str = r#"mount --bind nsswitch.conf /etc/nsswitch.conf && mount --bind hosts /etc/hosts &&
        exec strace -f -o trace -e trace=openat,connect "$@""#;
    if !root_or_skip("namespaces") {
        return;
    }
    let dir = tempfile::tempdir().expect("a folder");
    let kubeconfig = "{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}],
        clusters: [{name: a, cluster: {server: 'https://far.test:6443', certificate-authority: ca.crt}}],
        users: [{name: a, user: {token: a}}]}";
    let ca = rcgen::generate_simple_self_signed([]).expect("a certificate").cert.pem();
    let files = [
        ("nsswitch.conf", "hosts: foreign files"),
        ("hosts", "127.77.5.1 far.test"),
        ("config", kubeconfig),
        ("ca.crt", &ca),
    ];
    for (name, text) in files {
        fs::write(dir.path().join(name), format!("{text}\n")).expect("the file is written");
    }
    for args in [
        "ctl --kubeconfig config get pods --request-timeout=1s",
        "ctl --kubeconfig config apply -f http://far.test/a.yaml",
    ] {
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "sh", "-c", RUN_TRACED, "sh"]).arg(programs::xebec());
        command.args(args.split(' ')).current_dir(&dir).env("NO_PROXY", "far.test");
        let output = command.output().expect("unshare starts");
        let trace = fs::read_to_string(dir.path().join("trace")).expect("strace ran");
        assert!(trace.contains("127.77.5.1"), "{args} did not resolve the name: {output:?}");
        assert!(!trace.contains("libnss_"), "{args} looked for a module");
    }
}

/// The log is synced between any two write responses. The master must never use libc's `sync_file_range`,
/// which sled calls but which does not guarantee durability.
fn the_master_syncs_before_it_answers() {
    let mut master = StandaloneMaster::new(&programs::xebec(), "127.77.1.1");
    master.start(&["-f", "-y", "-e", "trace=fdatasync,sync_file_range"]);
    let xctl = master.xctl();
    eventually("the first answer", TIMEOUT, || {
        xctl.run(&["get", "namespaces"]).with_context(|| master.log()).map(drop)
    });
    for write in 0..WRITES {
        let before = count_log_syncs(&master.trace());
        xctl.run(&["create", "configmap", &format!("w-{write}")]).expect("the create succeeds");
        let after = count_log_syncs(&master.trace());
        assert!(after > before, "write {write} was acknowledged before the log was synced");
    }
    let trace = master.trace();
    assert!(!trace.contains("sync_file_range("), "libc's sync_file_range was linked");
}

/// Counts the successful syncs of the log in the output of strace.
fn count_log_syncs(trace: &str) -> usize {
    let is_completed_sync = |line: &&str| {
        line.trim_end().ends_with("= 0") && (line.contains(".wal>)") || line.contains("fdatasync resumed"))
    };
    trace.lines().filter(is_completed_sync).count()
}

/// An interrupted bootstrap starts over, so the master must not acknowledge a write before the bootstrap
/// is complete.
fn first_acknowledged_write_survives_a_kill() {
    for attempt in 0..BOOTSTRAP_ATTEMPTS {
        let mut master = StandaloneMaster::new(&programs::xebec(), &format!("127.77.3.{}", attempt + 1));
        master.start(&[]);
        let xctl = master.xctl();
        eventually("the first write", TIMEOUT, || {
            let created = xctl.run(&["create", "configmap", "first", "--request-timeout=1s"]);
            // The write may have succeeded even if its response was lost.
            ensure!(created.is_ok() || xctl.run(&["get", "configmap", "first"]).is_ok(), "{}", master.log());
            Ok(())
        });
        master.kill();
        master.start(&[]);
        eventually("the write to be readable after the restart", TIMEOUT, || {
            xctl.run(&["get", "configmap", "first"]).with_context(|| master.log()).map(drop)
        });
    }
}

fn secret_leaves_the_disk_and_survives_every_change_of_keys() {
    // Valid base64, so that it is stored as it is.
    const MARKER: &str = "TheTreasureIsUnderTheThirdMast00";
    let mut master = StandaloneMaster::new(&programs::xebec(), "127.77.4.1");
    let [config, keys, secret, data] =
        ["master.toml", "keys.yaml", "secret.yaml", "data"].map(|name| master.dir().join(name));
    let write = |path: &PathBuf, text: String| fs::write(path, text).expect("the file is written");
    let settings = fs::read_to_string(&config).expect("the file is readable");
    write(&config, format!("{settings}encryption_provider_config = {keys:?}\n"));
    write(&secret, format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: map}}\ndata: {{x: {MARKER}}}"));
    let start = |master: &mut StandaloneMaster, providers: &[&str]| {
        let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration";
        write(
            &keys,
            format!("{head}\nresources: [{{resources: [secrets], providers: [{}]}}]", providers.join(",")),
        );
        master.start(&[]);
    };
    let [old, new] = ["A", "B"]
        .map(|name| format!("{{aesgcm: {{keys: [{{name: {name}, secret: {}}}]}}}}", name.repeat(32)));
    let identity = "{identity: {}}";
    let xctl = master.xctl();
    let is_plain_with = |master: &mut StandaloneMaster, providers: &[&str]| {
        start(master, providers);
        let read = || xctl.run(&["get", "secret", "map", "-o", "yaml"]).with_context(|| master.log());
        assert!(eventually("the Secret", TIMEOUT, read).contains(MARKER));
        master.kill();
        folder_content::contains(&data, MARKER)
    };

    start(&mut master, &[identity]);
    eventually("the first write", TIMEOUT, || xctl.run(&["apply", "-f", &secret.to_string_lossy()]));
    master.kill();
    assert!(folder_content::contains(&data, MARKER));
    assert!(!is_plain_with(&mut master, &[&old, identity]));

    let before = folder_content::read_files(&data);
    start(&mut master, &[&new]);
    eventually("the refusal", TIMEOUT, || {
        ensure!(master.log().contains("is encrypted with aesgcm key \"A\""), "{}", master.log());
        Ok(())
    });
    master.kill();
    assert!(folder_content::read_files(&data) == before, "a refused start changed the folder");

    assert!(!is_plain_with(&mut master, &[&new, &old]));
    assert!(is_plain_with(&mut master, &[identity, &new]));
}
