//! Checks that the data of every release opens whole. The release's own binary and the new one each open a
//! copy, and the new one must serve every object with the same identity and content. So must the previous release
//! afterwards, on the same folder.
//!
//! The release's binary writes the data first, from `tests/released/`. If the shared folder has
//! `released/COMMIT-data.tar.zst`, with the same layout, that data is opened too, and the claims of
//! `released/COMMIT-backups.tar.zst` are restored. Masters of the previous release also run together with new ones.

mod mixed_masters;
mod samples;
mod trial_master;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xebec_json::Value;

use self::trial_master::{NAMESPACE, TrialMaster};
use crate::checklist::Checklist;
use crate::commands::{WorkspaceDirs, read_output, run_checked};

struct EarlierRelease {
    commit: &'static str,
    /// Whether it has encryption, backups and custom resources, which need samples of their own.
    has_more_formats: bool,
    /// Whether its samples have [`DELETED_OBJECT`] in their history.
    has_history: bool,
}

/// From 0.1.0 on.
const RELEASES: [EarlierRelease; 4] = [
    EarlierRelease { commit: "2ec7fc9", has_more_formats: false, has_history: false },
    EarlierRelease { commit: "2b98a48", has_more_formats: true, has_history: false },
    EarlierRelease { commit: "e7593f2", has_more_formats: true, has_history: true },
    EarlierRelease { commit: "5434d73", has_more_formats: true, has_history: true },
];

/// The only release that runs beside the new binary, and to which a master can go back.
const PREVIOUS_RELEASE: &EarlierRelease = &RELEASES[RELEASES.len() - 1];

/// The name of a ConfigMap.
const DELETED_OBJECT: &str = "gone";

const ARCHIVE_SUFFIX: &str = "-data.tar.zst";
const BACKUPS_SUFFIX: &str = "-backups.tar.zst";

/// Kinds whose objects a running master replaces by itself.
const VOLATILE_KINDS: &[&str] = &["Endpoints", "EndpointSlice", "Event", "Lease", "Pod"];

/// Fields that change when controllers run.
const VOLATILE_FIELDS: &[&str] = &["status", "resourceVersion", "generation", "managedFields"];

/// Opens every data folder and backup of every release.
///
/// # Errors
/// Names those that do not open whole.
pub(super) fn check(dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    let mut checklist = Checklist::new("released data");
    let archives = dirs.shared().join("released");
    // An archive that nobody opens would pass for a checked one.
    for file in if archives.exists() { list_folder(&archives)? } else { Vec::new() } {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let commit = name.strip_suffix(ARCHIVE_SUFFIX).or_else(|| name.strip_suffix(BACKUPS_SUFFIX));
        let is_known = commit.is_none_or(|commit| RELEASES.iter().any(|release| release.commit == commit));
        ensure!(is_known, "{} is of an unknown release: add it to {}", file.display(), file!());
    }
    for release in &RELEASES {
        let commit = release.commit;
        let scratch = tempfile::tempdir()?;
        let released_binary = binary_of(dirs, release)?;
        let written = scratch.path().join("written");
        let archived = scratch.path().join("archived");
        samples::write(release, &released_binary, &dirs.root.join("tests/released"), &written)?;
        fs::create_dir(&archived)?;
        let archive = archives.join(format!("{commit}{ARCHIVE_SUFFIX}"));
        if archive.exists() {
            run_checked(Command::new("tar").args(["--zstd", "-xf"]).arg(archive).arg("-C").arg(&archived))?;
        }
        for data in [list_folder(&written)?, list_folder(&archived)?].concat() {
            if data.is_dir() || data.extension().is_some_and(|extension| extension == "backup") {
                let name = format!("{commit} {}", data.strip_prefix(scratch.path())?.display());
                checklist.run(&name, || compare_binaries(&data, &released_binary, binary, release));
            }
        }
        let backups = archives.join(format!("{commit}{BACKUPS_SUFFIX}"));
        if backups.exists() {
            let mut restore = dirs.sandboxed_command(&dirs.root.join("scripts/released-backups.sh"));
            restore.arg(binary).arg(backups);
            checklist.run(&format!("{commit} backups of volumes"), || run_checked(&mut restore));
        }
    }
    let previous_binary = previous_release(dirs)?;
    let name = format!("{} beside new masters", PREVIOUS_RELEASE.commit);
    checklist.run(&name, || mixed_masters::check(&previous_binary, binary));
    checklist.finish()
}

/// The binary of the last release.
pub(crate) fn previous_release(dirs: &WorkspaceDirs) -> Result<PathBuf> {
    binary_of(dirs, PREVIOUS_RELEASE)
}

fn binary_of(dirs: &WorkspaceDirs, release: &EarlierRelease) -> Result<PathBuf> {
    Ok(read_output(Command::new(dirs.root.join("scripts/released-binary.sh")).arg(release.commit))?.into())
}

fn list_folder(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn compare_binaries(
    data: &Path,
    released_binary: &Path,
    binary: &Path,
    release: &EarlierRelease,
) -> Result<()> {
    let expected = index_objects(TrialMaster::start(released_binary, data)?.list_objects()?);
    ensure!(!expected.is_empty(), "the release itself serves none of its objects");
    let mut master = TrialMaster::start(binary, data)?;
    check_served(&expected, &master)?;
    if release.has_history {
        master.xctl(&["undo", "configmap", DELETED_OBJECT, NAMESPACE, "--yes"])?;
        master.xctl(&["get", "configmap", DELETED_OBJECT, NAMESPACE]).context("after `xctl undo`")?;
    }
    if release.commit == PREVIOUS_RELEASE.commit {
        master.go_back(released_binary)?;
        check_served(&expected, &master).context("back on the release")?;
    }
    println!("{} objects are the same", expected.len());
    Ok(())
}

fn check_served(expected: &BTreeMap<String, Value>, master: &TrialMaster) -> Result<()> {
    let served = index_objects(master.list_objects()?);
    let losses: Vec<String> = expected
        .iter()
        .filter_map(|(name, old)| find_loss(old, served.get(name).unwrap_or(&Value::Null), name))
        .collect();
    ensure!(losses.is_empty(), "{}", losses.join("\n"));
    Ok(())
}

fn index_objects(objects: Vec<Value>) -> BTreeMap<String, Value> {
    let entry = |object: Value| {
        let kind = object["kind"].as_str()?;
        let name = object["metadata"]["name"].as_str()?;
        let key = (!VOLATILE_KINDS.contains(&kind)).then(|| format!("{kind}/{name}"))?;
        Some((key, object))
    };
    objects.into_iter().filter_map(entry).collect()
}

/// Describes the first value of `old` that `new` lacks. `new` may have more fields, such as new defaults.
fn find_loss(old: &Value, new: &Value, path: &str) -> Option<String> {
    match (old, new) {
        (Value::Object(fields), Value::Object(_)) => fields
            .iter()
            .filter(|(name, _)| !VOLATILE_FIELDS.contains(&name.as_str()))
            .find_map(|(name, value)| find_loss(value, &new[name], &format!("{path}.{name}"))),
        (Value::Array(items), Value::Array(_)) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| find_loss(item, &new[index], &format!("{path}[{index}]"))),
        _ => (old != new).then(|| format!("{path} was {old} and is {new}")),
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn additions_and_volatile_fields_are_no_loss() {
        let old = json!({"spec": {"ports": [{"port": 80}]}, "status": {"ready": 0}});
        let new = json!({"spec": {"ports": [{"port": 80, "protocol": "TCP"}]}, "status": {"ready": 1}});
        assert_eq!(find_loss(&old, &new, "a"), None);
    }

    #[test]
    fn changed_and_missing_values_are_losses() {
        let old = json!({"ports": [80, 443]});
        for (new, loss) in [
            (json!({"ports": [81, 443]}), "a.ports[0] was 80 and is 81"),
            (json!({"ports": [80]}), "a.ports[1] was 443 and is null"),
            (Value::Null, r#"a was {"ports":[80,443]} and is null"#),
        ] {
            assert_eq!(find_loss(&old, &new, "a").as_deref(), Some(loss));
        }
    }
}
