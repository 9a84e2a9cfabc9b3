//! An agent finds the devices that release 0.4.0 has made, because they outlive an upgrade.

use std::path::Path;

use super::{ReplicatedDevices, STATE_FOLDER};
use crate::tests::released_node::{MOVED_COPY, ReleasedNode, TWIN};

#[test]
fn released_devices_are_found_with_their_links() {
    let node = ReleasedNode::unpack("n2");
    let root = Path::new("/node/local-path");
    let devices = ReplicatedDevices::load_from(&node.locate(STATE_FOLDER), root);
    assert_eq!(devices.list().len(), 2);
    for (volume, number, epoch) in [(TWIN, 17000, 2), (MOVED_COPY, 17001, 1)] {
        let device = devices.get(volume).expect("it is found");
        assert_eq!(device.folder, root.join(volume));
        assert!(device.is_attached && device.is_open);
        let link = device.link.expect("it was connected");
        assert_eq!(format!("{} {}", link.own, link.peer), format!("10.0.2.12:{number} 10.0.2.11:{number}"));
        let identity = device.identity;
        assert_eq!(
            (identity.number, identity.epoch, identity.peer_node.as_str(), identity.earlier_bytes),
            (number, epoch, "n1", None)
        );
    }
}
