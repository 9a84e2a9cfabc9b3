//! The package's purge, on a folder that stands for a host.

use std::fs;
use std::path::Path;
use std::process::Command;

use walkdir::WalkDir;

const HOOK: &str = include_str!("../../../packaging/hooks/postrm");

const DELETED: [&str; 8] = [
    "etc/xebec/admin.kubeconfig",
    "etc/xebec/backup.environment",
    "etc/xebec/xebec.toml",
    "var/lib/xebec/.hidden",
    "var/lib/xebec/master/meta.json",
    "var/lib/xebec/master.old/meta.json",
    "var/lib/xebec/node/local-path/.kept/old/file",
    "var/lib/xebec/node/pods/web/volumes/config",
];

/// Creates these files, runs the hook, and returns all that is left of Xebec, and the hook's messages.
fn run_hook(action: &str, files: &[&str]) -> (Vec<String>, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let root = folder.path().canonicalize().expect("a path").display().to_string();
    for file in files {
        let path = Path::new(&root).join(file);
        fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        fs::write(path, "content").expect("written");
    }
    // The root comes last, since its own path may have one of these folders.
    let script = ["/etc/", "/var/", "/run/"]
        .iter()
        .fold(HOOK.to_owned(), |script, folder| script.replace(folder, &format!("@ROOT@{folder}")));
    let script = script.replace("@ROOT@", &root);
    let output = Command::new("sh").args(["-c", &script, "postrm", action]).output().expect("sh runs");
    let messages = String::from_utf8_lossy(&output.stderr).replace(&root, "");
    assert!(output.status.success(), "{messages}");
    let is_leaf = |path: &Path| fs::read_dir(path).ok().is_none_or(|mut entries| entries.next().is_none());
    let paths =
        WalkDir::new(&root).min_depth(1).into_iter().map(|entry| entry.expect("readable").into_path());
    let mut left = Vec::from_iter(
        paths.filter(|path| is_leaf(path)).map(|path| path.display().to_string().split_off(root.len() + 1)),
    );
    left.retain(|path| path.contains("xebec"));
    left.sort();
    (left, messages)
}

#[test]
fn a_purge_keeps_backups_their_passphrase_and_the_files_of_claims() {
    let kept = [
        "etc/xebec/backup.passphrase",
        "var/lib/xebec/backups/any name",
        "var/lib/xebec/by-hand.backup",
        "var/lib/xebec/node/local-path/claim/file",
        "var/lib/xebec/other target/volumes/config",
        "var/lib/xebec/other target/volumes/keys/1",
    ];
    let (left, messages) = run_hook("purge", &[DELETED.as_slice(), &kept].concat());
    assert_eq!(left, kept);
    for place in ["/etc/xebec/backup.passphrase", "/var/lib/xebec/backups", "/var/lib/xebec/other target"] {
        assert!(messages.contains(place), "{messages}");
    }
}

#[test]
fn a_purge_leaves_nothing_else() {
    assert_eq!(run_hook("purge", &DELETED), (Vec::new(), String::new()));
    assert_eq!(run_hook("purge", &[]), (Vec::new(), String::new()));
}

#[test]
fn a_removal_deletes_nothing() {
    assert_eq!(run_hook("remove", &DELETED).0.len(), DELETED.len());
}
