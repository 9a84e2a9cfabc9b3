//! The images of release 0.4.0 pass the check before a mount, and have the files of their pods.

use std::process::Command;

use xebec_tests::child_process::expect_success;
use xebec_volume_records::local_disk::IMAGE_FILE;

use super::{DATA_FOLDER, check_file_system, is_marked_sound};
use crate::tests::released_node::{DISK, FRESH, MOVED_COPY, ReleasedNode, TWIN};

#[tokio::test]
async fn released_images_are_sound_and_have_their_files() {
    let on_first = vec![(DISK, "disk\n"), (TWIN, "twin\n")];
    let on_second = vec![(FRESH, "disk\n"), (TWIN, "twin\n"), (MOVED_COPY, "moved\n")];
    for (name, notes) in [("n1", on_first), ("n2", on_second)] {
        let node = ReleasedNode::unpack(name);
        for (volume, note) in notes {
            let image = node.data_dir().local_path_root().join(volume).join(IMAGE_FILE);
            assert!(is_marked_sound(&image).await.expect("read"), "{volume} on {name}");
            check_file_system(&image, &image).await.expect("it needs no decision");
            let request = format!("cat /{DATA_FOLDER}/note");
            assert_eq!(expect_success(Command::new("debugfs").arg("-R").arg(request).arg(&image)), note);
        }
    }
}
