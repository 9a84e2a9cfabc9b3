//! Turns libcontainer's errors into short sentences. It formats structs and enums with `Debug`, in its log and in
//! the errors that pass between its processes.

use nix::errno::Errno;
use regex::{Captures, Regex};

/// Longer messages are cut.
const MAX_MESSAGE_CHARS: usize = 400;

/// Describes a failure by its first line. The lines are in the order in which they were logged: the cause, then
/// its context, which may have the system's error.
pub(super) fn describe(lines: &str) -> String {
    let first = lines.lines().next().unwrap_or_default();
    let (message, details) = first.split_once('\t').unwrap_or((first, ""));
    let cause = match find_errno(lines) {
        Some(errno) => errno.desc().to_lowercase(),
        None => remove_dumps(details),
    };
    let message = remove_dumps(message);
    let message = message.trim_end_matches(": syscall").trim_end_matches(": io error");
    let is_said = message.to_lowercase().contains(&cause);
    let text = if is_said { message.to_owned() } else { format!("{message}: {cause}") };
    text.chars().take(MAX_MESSAGE_CHARS).collect()
}

/// The first error number, as `nix` or `std` prints it.
fn find_errno(text: &str) -> Option<Errno> {
    let known = || (1..=libc::EHWPOISON).map(Errno::from_raw).filter(|errno| *errno != Errno::UnknownErrno);
    pattern(r"\bE[A-Z0-9]+\b|(?:Os \{ code:|os error) (\d+)").captures_iter(text).find_map(|found| {
        let number = found.get(1).and_then(|number| number.as_str().parse::<i32>().ok());
        known().find(|errno| number == Some(*errno as i32) || format!("{errno:?}") == found[0])
    })
}

/// Replaces a struct by its first text, such as a mount's target, and a variant by its name in words.
fn remove_dumps(text: &str) -> String {
    let text = pattern(r#"[A-Z]\w* \{[^"]*("[^"]*")?.*\}"#).replace_all(text, "$1");
    let text =
        pattern(r"\b(?:[A-Z]\w*\()*([A-Z]\w*)\(([^()]*)\)+").replace_all(&text, |found: &Captures<'_>| {
            let words = pattern("([a-z])([A-Z])").replace_all(&found[1], "$1 $2").to_lowercase();
            format!("{words} {}", &found[2])
        });
    text.trim().to_owned()
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn dumps_become_sentences() {
        let logs = [
            "failed to mount Mount { destination: \"/a/b\", typ: Some(\"bind\"), options: None }: syscall\t\n\
             failed to prepare rootfs\tMount(Syscall(Nix(EROFS)))",
            "failed to chdir\tENOENT",
            "failed to open\tIo(Os { code: 13, kind: PermissionDenied, message: \"Permission denied\" })",
            "failed to run create container hooks\tHooks(NonZeroExitCode(3))\n\
             failed to initialize container process: hook command exited with non-zero exit code: 3",
            "failed to write to /sys/fs/cgroup/x: Invalid argument (os error 22)",
        ];
        expect![[r#"
            failed to mount "/a/b": read-only file system
            failed to chdir: no such file or directory
            failed to open: permission denied
            failed to run create container hooks: non zero exit code 3
            failed to write to /sys/fs/cgroup/x: Invalid argument (os error 22)"#]]
        .assert_eq(&logs.map(describe).join("\n"));
    }
}
