//! A restore in place makes two renames. strace kills the agent before, between and after them.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, thread};

use anyhow::{Context as _, ensure};
use xebec_tests::child_process::KillOnDrop;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::backups::{back_up_ledger, count_lines};
use super::{TIMEOUT, run_in, try_xctl, xctl};

/// Returns the strace that ends with the process, at its first such call on `path`.
fn kill_at(pid: i32, call: &str, path: &Path) -> KillOnDrop {
    let mut strace = Command::new("strace");
    strace.args(["--follow-forks", "--detach-on=execve", &format!("--attach={pid}")]);
    strace.args([format!("--trace=/^{call}"), format!("--inject=/^{call}:signal=KILL")]);
    strace.arg("--trace-path").arg(path).stderr(Stdio::null());
    let strace = KillOnDrop(strace.spawn().expect("it starts (package: strace)"));
    eventually("strace to attach", TIMEOUT, || {
        for task in fs::read_dir(format!("/proc/{pid}/task"))? {
            ensure!(!fs::read_to_string(task?.path().join("status"))?.contains("TracerPid:\t0\n"));
        }
        Ok(())
    });
    strace
}

pub(crate) fn a_restore_ends_with_both_copies_wherever_its_agent_is_killed(demo: &Demo) {
    back_up_ledger(demo);
    let node = xctl(demo, "get pod/ledger-0 -o jsonpath={.spec.nodeName}");
    let volume = xctl(demo, "get pvc/folder-ledger-0 -o jsonpath={.spec.volumeName}");
    let folder = PathBuf::from(xctl(demo, &format!("get pv/{volume} -o jsonpath={{.spec.local.path}}")));
    let root = folder.parent().expect("it has one");
    let kept = root.join(".kept");
    // The mark is a file that no backup has. At the kill, the volume's folder has it, lacks it, or is gone.
    for (mark, call, path, expected) in [
        ("before-the-renames", "rename", folder.as_path(), Some(true)),
        ("between-the-renames", "fsync", &kept, None),
        ("after-the-renames", "fsync", root, Some(false)),
    ] {
        run_in(demo, "ledger-0", &format!("echo >/folder/{mark}"));
        let mut strace = kill_at(demo.pid(&node).expect("it runs"), call, path);
        thread::scope(|scope| {
            let restore = scope.spawn(|| try_xctl(demo, "volume restore folder-ledger-0 --alone"));
            eventually("the agent's death", TIMEOUT, || strace.0.try_wait()?.context("it runs"));
            let has_mark = folder.exists().then(|| folder.join(mark).exists());
            demo.run_up_script();
            assert_eq!(has_mark, expected, "{mark}");
            restore.join().expect("no panic").expect("restored");
        });
        assert!(!run_in(demo, "ledger-0", "busybox ls /folder").contains(mark));
        assert!(count_lines(demo, "ledger-0", "folder") > 0);
        let replaced = fs::read_dir(&kept).expect("listed").flatten();
        assert_eq!(replaced.filter(|entry| entry.path().join(mark).exists()).count(), 1, "{mark}");
    }
}
