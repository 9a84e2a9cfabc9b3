//! The copies of release 0.4.0 keep their identity, and still fit the masters' record of them.

use std::fs;

use xebec_volume_records::replication::{CopySide, ReplicatedVolume};

use super::copy_folder::CopyFolder;
use super::{drbd, links};
use crate::pod::volumes::local_disk;
use crate::tests::released_node::{ReleasedNode, TWIN};

#[test]
fn released_copies_have_their_epochs_their_keys_and_their_metadata() {
    let mut secrets = Vec::new();
    for (name, side, epoch, peer_node) in
        [("n1", CopySide::First, 1, "n2"), ("n2", CopySide::Second, 2, "n1")]
    {
        let node = ReleasedNode::unpack(name);
        let volume = node.volume("twin");
        let stored = ReplicatedVolume::from_volume(&volume).expect("a record");
        let folder = CopyFolder { path: node.data_dir().local_path_root().join(TWIN) };

        let identity = folder.read_identity(TWIN).expect("read").expect("it is a copy of this volume");
        assert_eq!(
            (identity.number, identity.epoch, identity.peer_node.as_str(), identity.earlier_bytes),
            (17000, epoch, peer_node, None)
        );
        assert_eq!(links::public_key(&identity), stored.member(side).key);
        secrets
            .push(links::derive_secret(&identity, stored.member(side.peer())).expect("the peer has a key"));

        // DRBD looks for its metadata at the end of the image.
        let image_bytes = fs::metadata(folder.image()).expect("it exists").len();
        assert_eq!(image_bytes, drbd::image_bytes(local_disk::size_bytes(&volume)));
        assert!(!folder.is_blank().expect("read"));
    }
    assert_eq!(secrets[0], secrets[1]);
}
