//! Walks over trees that are deep, have links, or change.

use std::cell::Cell;
use std::fs;
use std::os::unix::fs::symlink;

use xebec_tests::random_tree::create_nested_folders;

use super::*;
use crate::tests::new_folder;

/// Enters every folder. `meanwhile` gets the path of each entry.
fn list_steps(root: &Path, order: WalkOrder, meanwhile: impl Fn(&Path)) -> Vec<String> {
    let mut walk = TreeWalk::new(TreeEntry::open_root(root).expect("opened"), order);
    let mut steps = Vec::new();
    while let Some(step) = walk.next_step().expect("read") {
        let name = walk.name().display().to_string();
        match step {
            WalkStep::Entry(entry) => {
                steps.push(name);
                meanwhile(walk.path());
                if entry.metadata.is_dir() {
                    walk.enter(entry);
                }
            }
            WalkStep::Leave(Some(_)) => steps.push(format!("{name}/")),
            WalkStep::Leave(None) => steps.push(format!("lost {name}/")),
        }
    }
    steps
}

#[test]
fn a_walk_keeps_its_order_and_follows_no_link() {
    let outside = new_folder();
    fs::write(outside.path().join("secret"), "").expect("written");
    let root = new_folder();
    fs::create_dir(root.path().join("a")).and(fs::write(root.path().join("a/b"), "")).expect("created");
    symlink(outside.path(), root.path().join("link")).expect("linked");
    assert_eq!(list_steps(root.path(), WalkOrder::ByName, |_| ()), ["a", "b", "a/", "link", "/"]);
    assert_eq!(list_steps(root.path(), WalkOrder::FoldersLast, |_| ()), ["link", "a", "b", "a/", "/"]);

    symlink(outside.path(), root.path().join("a/link")).expect("linked");
    for name in ["link", "a"] {
        remove_tree(&root.path().join(name)).expect("removed");
    }
    assert_eq!(fs::read_dir(root.path()).expect("listed").count(), 0);
    assert!(outside.path().join("secret").exists());
    assert_eq!(remove_tree(&root.path().join("a")).expect_err("it is gone").kind(), io::ErrorKind::NotFound);
}

#[test]
fn a_deep_tree_takes_neither_stack_nor_descriptors() {
    const LEVELS: usize = 20_000;
    let parent = new_folder();
    let root = parent.path().join("volume");
    create_nested_folders(&root, LEVELS);
    let walk_and_remove = || {
        let visits = Cell::new(0);
        let count = |path: &Path| {
            // Descriptors get the lowest free number.
            let descriptor: u32 =
                path.file_name().and_then(|it| it.to_str()?.parse().ok()).expect("a number");
            assert!(descriptor < 500, "{descriptor} files are open");
            visits.set(visits.get() + 1);
            Ok(())
        };
        visit_tree(&root, &count).expect("visited");
        assert_eq!(visits.get(), LEVELS + 2);
        remove_tree(&root).expect("removed");
    };
    std::thread::scope(|scope| {
        std::thread::Builder::new()
            .stack_size(128 << 10)
            .spawn_scoped(scope, walk_and_remove)
            .expect("spawned");
    });
    assert!(!root.exists());
}

#[test]
fn a_walk_does_not_follow_a_moved_folder_out_of_its_tree() {
    for (is_parent_renamed, expected) in
        [(false, &["b/", "next", "a/", "last", "/"][..]), (true, &["b/", "lost a/", "last", "/"])]
    {
        let outside = new_folder();
        let root = new_folder();
        create_nested_folders(&root.path().join("a/b"), 40);
        for file in [root.path().join("a/next"), root.path().join("last"), outside.path().join("next")] {
            fs::write(file, "").expect("written");
        }
        let move_away = |path: &Path| {
            if path.ends_with("file") {
                fs::rename(root.path().join("a/b"), outside.path().join("b")).expect("moved");
                if is_parent_renamed {
                    fs::rename(root.path().join("a"), root.path().join("A")).expect("renamed");
                }
            }
        };
        let steps = list_steps(root.path(), WalkOrder::ByName, move_away);
        assert_eq!(steps[steps.len() - expected.len()..], *expected);
    }
}
