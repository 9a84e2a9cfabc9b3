//! The room that local disks take, and that a node has for them.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::storage::capacity_bytes;
use xebec_volume_records::local_disk::{LOCAL_DISK_ROOM, is_local_disk};

const MEBIBYTE: i128 = 1 << 20;
/// The journal of ext4 alone takes a quarter of it.
const MIN_IMAGE_BYTES: i128 = 16 * MEBIBYTE;

/// The size of the image for a request: whole mebibytes, and enough for a file system.
#[must_use]
pub fn image_bytes(requested_bytes: i128) -> i128 {
    requested_bytes.max(MIN_IMAGE_BYTES).saturating_add(MEBIBYTE - 1) / MEBIBYTE * MEBIBYTE
}

/// The room that the local disks among some volumes take.
pub fn disk_bytes<'a>(volumes: impl IntoIterator<Item = &'a Object>) -> i128 {
    volumes.into_iter().filter(|volume| is_local_disk(volume)).map(capacity_bytes).sum()
}

/// The value of a Node's [`LOCAL_DISK_ROOM`].
#[must_use]
pub fn room_bytes(node: &Object) -> Option<i128> {
    Quantity::parse(node.annotation(LOCAL_DISK_ROOM)?).ok().map(|room| room.value())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_never_smaller_than_its_request() {
        let requests = [1, 16 << 20, (16 << 20) + 1, 1_000_000_000];
        assert_eq!(requests.map(|bytes| image_bytes(bytes) >> 20), [16, 16, 17, 954]);
    }
}
