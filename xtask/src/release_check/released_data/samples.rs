//! Has the binary of a release write each format that it knows.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::trial_master::{ENCRYPTED, NAMESPACE, TrialMaster};
use super::{DELETED_OBJECT, EarlierRelease};
use crate::commands::run_checked;

/// Fills `dir` with the files of `inputs`, and with data folders and a backup that have their objects.
pub(super) fn write(release: &EarlierRelease, binary: &Path, inputs: &Path, dir: &Path) -> Result<()> {
    run_checked(Command::new("cp").arg("--recursive").arg(inputs.join(".")).arg(dir))?;
    if !release.has_more_formats {
        fs::remove_file(dir.join("more-objects.yaml"))?;
    }
    let path = |name: &str| dir.join(name).display().to_string();
    let start_with_objects = |name: &str| -> Result<TrialMaster> {
        fs::create_dir(dir.join(name))?;
        let master = TrialMaster::start(binary, &dir.join(name))?;
        master.xctl(&["apply", "--filename", &path("objects.yaml")])?;
        master.xctl(&["set", "image", NAMESPACE, "deployment/crane", "main=xebec.local/busybox:2"])?;
        // Otherwise each binary that opens the folder would create this ReplicaSet itself, with another UID.
        master.await_output(&["get", "replicasets", NAMESPACE, "--output=json"], "busybox:2")?;
        if release.has_more_formats {
            master.xctl(&["wait", "crd/boats.sea.example", "--for=condition=Established"])?;
            master.xctl(&[
                "apply",
                "--server-side",
                "--force-conflicts",
                "--filename",
                &path("more-objects.yaml"),
            ])?;
        }
        if release.has_history {
            master.xctl(&["create", "configmap", DELETED_OBJECT, NAMESPACE])?;
            master.xctl(&["delete", "configmap", DELETED_OBJECT, NAMESPACE])?;
        }
        Ok(master)
    };
    start_with_objects("stopped")?.end_and_save("TERM", &dir.join("stopped"))?;
    start_with_objects("killed")?.end_and_save("KILL", &dir.join("killed"))?;
    if release.has_more_formats {
        let master = start_with_objects(ENCRYPTED)?;
        master.xctl(&[
            "cluster",
            "backup",
            &path("cluster.backup"),
            "--passphrase-file",
            &path("backup.passphrase"),
        ])?;
        master.end_and_save("TERM", &dir.join(ENCRYPTED))?;
    }
    Ok(())
}
