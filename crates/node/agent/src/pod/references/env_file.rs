//! Reads a variable from a file in an `emptyDir`, for `fileKeyRef`. A container wrote the file, so it may be
//! anything: links do not lead out of the volume, and errors do not quote the content.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::path::Path;

use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use xebec_model::{FileKeySelector, file_key_selector, volume};

use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;

const MAX_FILE_BYTES: u64 = 1 << 20;
const BLANKS: [char; 2] = [' ', '\t'];

/// The value of the variable; `None` if it is optional and missing.
///
/// # Errors
/// What is wrong with the volume, the file or the key.
pub(super) fn read_variable(
    data_dir: &DataDir,
    bound: &BoundPod,
    selector: &FileKeySelector,
) -> Result<Option<String>, String> {
    let [volume_name, path, key] =
        [file_key_selector::VOLUME_NAME, file_key_selector::PATH, file_key_selector::KEY]
            .map(|field| field.get(selector));
    if !bound
        .volumes()
        .any(|volume| volume::NAME.get(volume) == volume_name && volume::EMPTY_DIR.is_set(volume))
    {
        return Err(format!("fileKeyRef: the pod has no emptyDir volume {volume_name:?}"));
    }
    let is_optional = file_key_selector::OPTIONAL.get(selector);
    let in_file = |cause: String| format!("fileKeyRef: file {path:?} of volume {volume_name:?}: {cause}");
    let text = match read_below(&data_dir.volume(bound.object.uid(), volume_name), path) {
        Err(error) if is_optional && error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text.map_err(|error| in_file(error.to_string()))?,
    };
    match find_value(&text, key).map_err(in_file)? {
        None if !is_optional => Err(in_file(format!("key {key:?} not found"))),
        value => Ok(value.map(str::to_owned)),
    }
}

fn read_below(volume: &Path, path: &str) -> io::Result<String> {
    // `O_PATH` finds the file without opening a device or a pipe.
    let how = OpenHow::new().flags(OFlag::O_PATH | OFlag::O_CLOEXEC).resolve(ResolveFlag::RESOLVE_IN_ROOT);
    let found = openat2(File::open(volume)?, path, how)?;
    read_regular_file(Path::new(&format!("/proc/self/fd/{}", found.as_raw_fd())))
}

fn read_regular_file(path: &Path) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > MAX_FILE_BYTES {
        return Err(io::Error::other("it must be a regular file of at most 1 MiB"));
    }
    let mut text = String::new();
    File::open(path)?.take(MAX_FILE_BYTES).read_to_string(&mut text)?;
    Ok(text.replace("\r\n", "\n"))
}

/// Finds the first assignment of a key. The format is that of Kubernetes, a subset of the shell's:
/// `KEY='value'` with anything but a single quote in the value, blank lines and comments.
fn find_value<'a>(text: &'a str, key: &str) -> Result<Option<&'a str>, String> {
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        if rest.starts_with('#') {
            rest = split_line(rest).1.trim_start();
            continue;
        }
        let line_number = || text[..text.len() - rest.len()].matches('\n').count() + 1;
        let (name, value, after) =
            parse_assignment(rest).ok_or_else(|| format!("line {} is not KEY='value'", line_number()))?;
        if name == key {
            return Ok(Some(value));
        }
        rest = after.trim_start();
    }
    Ok(None)
}

/// Returns the name, the value and the lines after them.
fn parse_assignment(text: &str) -> Option<(&str, &str, &str)> {
    let (name, after) = text.split_once('=')?;
    if name.is_empty() || name.contains('\n') || name.ends_with(BLANKS) {
        return None;
    }
    if after.starts_with(BLANKS) {
        // As in a shell, the variable is empty.
        return Some((name, "", split_line(after).1));
    }
    let (value, after) = after.strip_prefix('\'')?.split_once('\'')?;
    let (line_end, rest) = split_line(after.trim_start_matches(BLANKS));
    (line_end.is_empty() || line_end.starts_with('#')).then_some((name, value, rest))
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn values_are_literal_and_may_have_several_lines() {
        let text = "# A='no'\n\n  A='$x \\n' # why\nB='one\nC=two'\nD= 'lost'\nA='second'";
        let values = ["A", "B", "C", "D"].map(|key| find_value(text, key).expect("a valid file"));
        assert_eq!(values, [Some("$x \\n"), Some("one\nC=two"), None, Some("")]);
    }

    #[test]
    fn malformed_line_is_named_but_not_quoted() {
        for line in ["secret", "B=secret", "B ='secret'", "='secret'", "B='secret", "B='secret' more"] {
            let error = find_value(&format!("A='1'\n{line}\n"), "C").expect_err(line);
            assert_eq!(error, "line 2 is not KEY='value'");
        }
    }

    #[test]
    fn only_regular_files_of_the_volume_are_read() {
        let dir = tempfile::tempdir().expect("a folder");
        let volume = dir.path().join("volume");
        fs::create_dir(&volume).expect("a folder");
        fs::write(dir.path().join("outside"), "A='host'").expect("a file");
        fs::write(volume.join("env"), "A='1'\r\n").expect("a file");
        symlink("env", volume.join("near")).expect("a link");
        symlink(dir.path().join("outside"), volume.join("far")).expect("a link");
        nix::unistd::mkfifo(&volume.join("pipe"), nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
        let read = |path: &str| read_below(&volume, path).map_err(|error| error.kind());
        assert_eq!(read("near"), Ok("A='1'\n".to_owned()));
        assert_eq!([read("far"), read("../outside")], [const { Err(io::ErrorKind::NotFound) }; 2]);
        assert_eq!(read("pipe"), Err(io::ErrorKind::Other));
    }
}
