//! The files about volumes that the nodes of release 0.4.0 have written.
//!
//! `nodes-0.4.0/` is from two guests under QEMU that ran that release's binary, with the data folder `/node`. `n1/` was
//! copied while it had the primary of the claim `twin`, and `n2/` after `n1` had lost its power. `arriving-record` is what
//! `n2` recorded at the end of a move, and `volumes/` has what the API served. Images are compressed, and most files of
//! pods are left out. A sample is never edited: if a test fails, mend the reader.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use walkdir::WalkDir;
use xebec_apimachinery::object::Object;

use crate::data_dir::DataDir;

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/nodes-0.4.0");

pub(crate) const ARRIVING_RECORD: &[u8] = include_bytes!("nodes-0.4.0/arriving-record");

// The names of the volumes, by their claims.
pub(crate) const DISK: &str = "pvc-ca49af48-138b-409b-b45c-afc26e28e5ae";
pub(crate) const FOLDER: &str = "pvc-87cbb772-bca1-437f-8f29-17a4ba3a504c";
/// A restore of `disk` has filled it.
pub(crate) const FRESH: &str = "pvc-54bbca82-3070-497f-bbe5-fa6627629a2d";
pub(crate) const GONE: &str = "pvc-fe2085ed-74d7-4904-a04f-3d413cc2e06f";
/// It has moved from `n1` to `n2`, and there into [`MOVED_COPY`].
pub(crate) const MOVED: &str = "pvc-ed6e8784-bba3-4aa6-95d5-e7bb694785dc";
pub(crate) const MOVED_COPY: &str = "replicated-ed6e8784-bba3-4aa6-95d5-e7bb694785dc";
pub(crate) const RAW: &str = "pvc-566944f1-9ee7-4804-990f-f932174b67b2";
pub(crate) const TWIN: &str = "pvc-e6eec444-1ae4-4e68-b797-e7fb9622f695";
pub(crate) const UNDONE: &str = "pvc-e7f349f7-f327-4978-87db-aadce53f2f33";

/// A copy of one node's files, which a test may change.
pub(crate) struct ReleasedNode(TempDir);

impl ReleasedNode {
    /// `name` is `n1` or `n2`.
    pub(crate) fn unpack(name: &str) -> Self {
        let sample = Path::new(SAMPLES).join(name);
        let host = tempfile::tempdir().expect("a folder");
        for entry in WalkDir::new(&sample).min_depth(1) {
            let entry = entry.expect("listed");
            let copy = host.path().join(entry.path().strip_prefix(&sample).expect("it is below"));
            if entry.file_type().is_dir() {
                fs::create_dir(copy).expect("created");
            } else if copy.extension().is_some_and(|extension| extension == "zst") {
                let image = File::create(copy.with_extension("")).expect("created");
                zstd::stream::copy_decode(File::open(entry.path()).expect("opened"), image).expect("decoded");
            } else {
                fs::copy(entry.path(), copy).expect("copied");
            }
        }
        Self(host)
    }

    /// Where the copy has what the node had at this absolute path.
    pub(crate) fn locate(&self, path: &str) -> PathBuf {
        self.0.path().join(path.trim_start_matches('/'))
    }

    pub(crate) fn data_dir(&self) -> DataDir {
        DataDir::new(&self.locate("/node"))
    }

    /// The volume of the claim `gone` or `twin`, with paths that lead into the copy.
    pub(crate) fn volume(&self, claim: &str) -> Object {
        let json = fs::read_to_string(format!("{SAMPLES}/volumes/{claim}.json")).expect("read");
        let json = json.replace("\"/node/", &format!("\"{}/", self.locate("/node").display()));
        Object::from_json(json.as_bytes()).expect("an object")
    }
}
