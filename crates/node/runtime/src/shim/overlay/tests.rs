//! Real overlays, each in a mount namespace of its own.

use expect_test::expect;
use xebec_tests::skips::root_or_skip;

use super::support::in_mount_namespace;
use super::*;

/// Runs a test in a folder whose name has the separators of mount options.
fn with_folder(test: impl FnOnce(&Path) + Send) {
    if root_or_skip("overlay mounts") {
        let dir = tempfile::Builder::new().prefix("a,b:c").tempdir_in("/var/tmp").expect("a folder");
        in_mount_namespace(|| test(dir.path())).expect("root may create namespaces");
    }
}

/// Each layer has a file of its own, and replaces the file `top`.
fn create_layers(dir: &Path, count: usize) -> Vec<PathBuf> {
    let create = |number: usize| {
        let layer = dir.join(format!("{number:064}"));
        fs::create_dir(&layer).expect("mkdir");
        fs::write(layer.join(number.to_string()), "").expect("writes");
        fs::write(layer.join("top"), number.to_string()).expect("writes");
        layer
    };
    (1..=count).map(create).collect()
}

#[test]
fn both_mount_calls_take_127_layers() {
    for mount in [OverlayRoot::mount, OverlayRoot::mount_by_string] {
        with_folder(|dir| {
            let root = OverlayRoot::new(dir);
            root.create_folders().expect("mkdir");
            mount(&root, &create_layers(dir, 127), false).expect("mounts");
            assert_eq!(fs::read_dir(&root.merged).expect("reads").count(), 128);
            assert_eq!(fs::read_to_string(root.merged.join("top")).expect("reads"), "127");
            fs::write(root.merged.join("1"), "changed").expect("writes");
            assert_eq!(fs::read_to_string(root.upper.join("1")).expect("reads"), "changed");
            root.unmount();
        });
    }
}

#[test]
fn data_folder_on_an_overlay_is_refused() {
    with_folder(|dir| {
        check_overlay_support(dir).expect("a disk is accepted");
        let root = OverlayRoot::new(dir);
        root.mount(&create_layers(dir, 1), false).expect("mounts");
        let error = check_overlay_support(&root.merged).expect_err("overlays do not nest").to_string();
        expect![[r#"data_dir = "DIR/merged": overlayfs refuses this file system, so no container could start: choose a folder on ext4, XFS or Btrfs; inside a container, mount a volume there"#]]
            .assert_eq(&error.replace(&*dir.to_string_lossy(), "DIR"));
        for data_dir in [dir, &root.merged] {
            assert_eq!(fs::read_dir(data_dir.join("pods")).expect("reads").count(), 0);
        }
        root.unmount();
    });
}
