//! Copies of generated trees. rsync judges whether they equal their source, and GNU tar reads the archives.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::process::Command;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tempfile::TempDir;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{FileAttributes, OpenFile, SpecialFile, TreeChange, TreeChanges, open_file};
use xebec_tests::random_tree::{assert_equal_trees, change_many, create_nested_folders};
use xebec_tests::skips::root_or_skip;

use crate::{OnChange, TreeCopy, TreeReceiver, TreeSender, compression, write_archive};

struct TestCopy {
    source: TempDir,
    scratch: TempDir,
    sender: TreeSender,
    receiver: TreeReceiver,
}

/// In memory, where the sync of a pass does not wait for the files of other tests.
pub(crate) fn new_folder() -> TempDir {
    tempfile::tempdir_in("/dev/shm").expect("a folder")
}

impl TestCopy {
    fn new() -> Self {
        let source = new_folder();
        let scratch = new_folder();
        let sender = TreeSender::new(source.path(), 0);
        let receiver = TreeReceiver::new(scratch.path()).expect("a receiver");
        Self { source, scratch, sender, receiver }
    }

    /// Returns how much content was sent. `meanwhile` is called between the parts of the pass.
    fn pass(&mut self, mut meanwhile: impl FnMut(&Path)) -> usize {
        let mut sent_bytes = 0;
        let mut send = |part: TreeChanges| {
            for change in compression::expand(part.changes.clone())? {
                if let Some(Change::Write(block)) = change.change {
                    sent_bytes += block.data.len();
                }
            }
            meanwhile(self.source.path());
            self.receiver.apply(part)
        };
        self.sender.send_pass(&mut send).expect("the pass succeeds");
        sent_bytes
    }

    /// Breaks a pass off after some of its changes. Then a new sender and a new receiver take over.
    fn interrupt(&mut self, mut changes: usize) {
        let mut send = |part: TreeChanges| {
            let mut arrived = compression::expand(part.changes)?;
            arrived.truncate(changes);
            changes -= arrived.len();
            self.receiver.apply(TreeChanges { changes: arrived, ..TreeChanges::default() })
        };
        self.sender.send_pass(&mut send).expect("what arrives is valid");
        self.sender = TreeSender::new(self.source.path(), 0);
        self.receiver = TreeReceiver::new(self.scratch.path()).expect("a receiver");
        self.receiver.send_inventory(0, &mut |part| self.sender.learn(part)).expect("listed");
    }
}

#[test]
fn a_pass_over_a_tree_at_rest_makes_the_copy_exact() {
    if !root_or_skip("files of other users") {
        return;
    }
    for seed in 0..30 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut copy = TestCopy::new();
        for _ in 0..4 {
            change_many(copy.source.path(), &mut rng, 40);
            copy.pass(|root| change_many(root, &mut rng, 5));
        }
        copy.pass(|_| ());
        assert_equal_trees(copy.source.path(), &copy.receiver.finish().expect("finished"), seed);
    }
}

#[test]
fn a_copy_that_is_interrupted_anywhere_becomes_exact() {
    if !root_or_skip("files of other users") {
        return;
    }
    for seed in 0..20 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut copy = TestCopy::new();
        for _ in 0..4 {
            change_many(copy.source.path(), &mut rng, 30);
            copy.interrupt(rng.random_range(0..50));
        }
        copy.pass(|_| ());
        assert_equal_trees(copy.source.path(), &copy.receiver.finish().expect("finished"), seed);
    }
}

#[test]
fn an_interrupted_copy_gets_only_what_it_lacks_or_has_lost() {
    let mut copy = TestCopy::new();
    fs::write(copy.source.path().join("notes"), [1; 8 << 10]).expect("written");
    fs::write(copy.source.path().join("table"), vec![2; 4 << 20]).expect("written");
    // The three changes of the first file, and the opening and 3 MiB of the second.
    copy.interrupt(3 + 1 + 24);
    assert_eq!(copy.pass(|_| ()), 1 << 20);

    let table = File::options().write(true).open(copy.receiver.root().join("table")).expect("copied");
    table.write_all_at(b"damage", 100_000).expect("written");
    copy.interrupt(0);
    assert_eq!(copy.pass(|_| ()), 8 << 10);
    assert_equal_trees(copy.source.path(), &copy.receiver.finish().expect("finished"), 0);
}

#[test]
fn a_copy_on_the_same_host_follows_its_tree_to_the_deepest_level() {
    let source = new_folder();
    let scratch = new_folder();
    create_nested_folders(source.path(), 256);
    let mut copy = TreeCopy::new(source.path(), 0, scratch.path()).expect("created");
    copy.sync().and_then(|()| copy.update(&|| Ok(()))).expect("copied");
    fs::write(source.path().join("d/later"), "text").expect("written");
    copy.update(&|| Ok(())).expect("copied");
    assert_equal_trees(source.path(), &copy.finish().expect("finished"), 0);
}

#[test]
fn a_later_pass_sends_only_changed_blocks_and_holes_stay_holes() {
    let mut copy = TestCopy::new();
    let file = File::create(copy.source.path().join("table")).expect("created");
    file.write_all_at(&vec![1; 1 << 20], 1 << 40).expect("written");
    assert_eq!(copy.pass(|_| ()), 1 << 20);
    file.write_all_at(&[2], (1 << 40) + 100_000).expect("written");
    assert_eq!(copy.pass(|_| ()), 8 << 10);
    // A block that turns to zeros lies between two that change.
    let changed = [[3; 8 << 10], [0; 8 << 10], [3; 8 << 10]];
    file.write_all_at(changed.as_flattened(), 1 << 40).expect("written");
    assert_eq!(copy.pass(|_| ()), 16 << 10);
    let mut copied = [[1; 8 << 10]; 3];
    let table = File::open(copy.receiver.root().join("table")).expect("copied");
    table.read_exact_at(copied.as_flattened_mut(), 1 << 40).expect("read");
    assert!(copied == changed);
    let copied = table.metadata().expect("a file");
    assert_eq!(copied.len(), (1 << 40) + (1 << 20));
    assert!(copied.blocks() * 512 <= 2 << 20);
}

#[test]
fn a_large_file_is_not_sent_again_under_a_new_name_and_goes_with_its_last_one() {
    let mut copy = TestCopy::new();
    let old = copy.source.path().join("old");
    let new = copy.source.path().join("new");
    fs::write(&old, vec![1; 1 << 20]).expect("written");
    assert_eq!(copy.pass(|_| ()), 1 << 20);
    fs::rename(&old, &new).expect("renamed");
    assert_eq!(copy.pass(|_| ()), 0);
    assert_equal_trees(copy.source.path(), &copy.receiver.root(), 0);
    fs::remove_file(&new).expect("removed");
    copy.pass(|_| ());
    for folder in fs::read_dir(copy.scratch.path()).expect("listed") {
        assert_eq!(fs::read_dir(folder.expect("an entry").path()).expect("listed").count(), 0);
    }
}

#[test]
fn no_change_reaches_outside_the_copy() {
    let outside = new_folder();
    let victim = outside.path().join("file");
    fs::write(&victim, "safe").expect("written");
    let owner = fs::metadata(&victim).expect("a file");
    let link = |target: &Path| {
        Change::CreateSpecial(SpecialFile {
            name: "link".into(),
            attributes: Some(FileAttributes {
                mode: 0o120_777,
                uid: owner.uid(),
                gid: owner.gid(),
                ..Default::default()
            }),
            link_target: target.as_os_str().as_bytes().to_vec().into(),
            device: 0,
        })
    };
    let open =
        |name: &'static str| Change::OpenFile(OpenFile { file: Some(open_file::File::Name(name.into())) });
    for (changes, expected) in [
        (vec![link(&victim), open("link")], "not a regular file"),
        (vec![link(outside.path()), Change::EnterFolder("link".into())], "not a folder"),
        (vec![link(outside.path()), Change::Remove("link/file".into())], "a path for a name"),
        (vec![Change::EnterFolder("..".into())], "a path for a name"),
    ] {
        let changes = changes.into_iter().map(|change| TreeChange { change: Some(change) }).collect();
        let error = TestCopy::new().receiver.apply(TreeChanges { changes, ..Default::default() });
        assert!(error.expect_err("refused").to_string().ends_with(expected), "{expected}");
        let found = fs::metadata(&victim).expect("it stays");
        assert_eq!([found.len(), found.mode().into()], [4, u64::from(owner.mode())]);
        assert_eq!(found.mtime(), owner.mtime());
    }
}

#[test]
fn gnu_tar_unpacks_an_archive_to_the_same_tree() {
    if !root_or_skip("files of other users") {
        return;
    }
    for seed in 0..20 {
        let source = new_folder();
        let copy = new_folder();
        let archive = tempfile::NamedTempFile::new().expect("a file");
        change_many(source.path(), &mut StdRng::seed_from_u64(seed), 80);
        // Otherwise a time that is lost would mostly be the right one.
        let mut find = Command::new("find");
        find.arg(source.path()).args(["-exec", "touch", "-h", "-d", "@1000000000", "{}", "+"]);
        assert!(find.status().expect("find is installed").success());
        write_archive(source.path(), OnChange::Fail, archive.as_file()).expect("archived");
        let mut tar = Command::new("tar");
        tar.args(["--xattrs", "--xattrs-include=*", "--numeric-owner", "-xpf"]).arg(archive.path());
        let output = tar.current_dir(copy.path()).output().expect("tar is installed");
        assert!(output.status.success(), "seed {seed}: {}", String::from_utf8_lossy(&output.stderr));
        assert_equal_trees(source.path(), copy.path(), seed);
    }
}

#[test]
fn a_tree_that_is_too_deep_is_refused_with_its_path() {
    let mut copy = TestCopy::new();
    create_nested_folders(copy.source.path(), 300);
    let end = "d/".repeat(75);
    let expected = format!(
        "\"{end}.../{}\": the volume has more than 256 levels of folders: remove the deeper ones",
        end.trim_end_matches('/')
    );
    assert_eq!(copy.sender.send_pass(&mut |_| Ok(())).expect_err("it is too deep").to_string(), expected);
    let mut archive = Vec::new();
    let error =
        write_archive(copy.source.path(), OnChange::Continue, &mut archive).expect_err("it is too deep");
    assert_eq!(error.to_string(), expected);
    assert!(!archive.ends_with(&[0; 512]));
}

/// Changes a file that the archive has already, as soon as it gets the next one.
struct MeddlingOutput<'a> {
    root: &'a Path,
    archive: Vec<u8>,
}

impl io::Write for MeddlingOutput<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.starts_with(b"second") {
            fs::write(self.root.join("first"), "longer")?;
        }
        self.archive.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn an_archive_of_one_instant_fails_if_its_tree_changes() {
    for (on_change, is_whole) in [(OnChange::Fail, false), (OnChange::Continue, true)] {
        let source = new_folder();
        for name in ["first", "second"] {
            fs::write(source.path().join(name), "1").expect("written");
        }
        let mut output = MeddlingOutput { root: source.path(), archive: Vec::new() };
        assert_eq!(write_archive(source.path(), on_change, &mut output).is_ok(), is_whole);
        assert_eq!(output.archive.ends_with(&[0; 1024]), is_whole);
    }
}
