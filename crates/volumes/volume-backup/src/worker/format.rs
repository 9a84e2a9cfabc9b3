//! The files of a restic repository, as bytes.
//!
//! rustic reads and writes them too, but gives up at the first damaged one, and exports no way to write an index.

mod cipher;
mod index_file;
mod pack_file;

use ring::digest::{SHA256, digest};
use rustic_core::Id;

pub(super) use self::cipher::RepositoryCipher;
pub(super) use self::index_file::{BLOBS_PER_INDEX_FILE, IndexFile, IndexedPack, PackedBlob};
pub(super) use self::pack_file::{NewPack, TRAILER_BYTES, header_bytes, pack_bytes, read_header};

/// The name of a file or a blob with this content.
pub(super) fn hash(content: &[u8]) -> Id {
    Id::new(digest(&SHA256, content).as_ref().try_into().expect("SHA-256 has 32 bytes"))
}
