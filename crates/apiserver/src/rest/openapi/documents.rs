//! The encoded OpenAPI documents, one for each group and version.
//!
//! They are generated on the first request, hashed, and kept compressed, some 300 KiB in all.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::sync::LazyLock;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use xebec_kinds::openapi;

/// The Kubernetes release that the tables are generated from.
const RELEASE: &str = "v1.37";

static DOCUMENTS: LazyLock<BTreeMap<String, Document>> = LazyLock::new(|| {
    let all = openapi::group_versions().into_iter();
    all.map(|group_version| (group_version.path(), Document::new(&openapi::v3(group_version, RELEASE))))
        .collect()
});

/// An encoded document.
pub(super) struct Document {
    /// The hash of the text, in hexadecimal.
    pub(super) hash: String,
    gzip: Bytes,
}

/// All documents by path, such as `apis/apps/v1`. The first call generates them and is slow.
pub(super) fn all() -> &'static BTreeMap<String, Document> {
    &DOCUMENTS
}

impl Document {
    fn new(value: &Value) -> Self {
        let text = serde_json::to_vec(value).expect("a JSON value always serializes");
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&text).expect("writing to a Vec cannot fail");
        let gzip = encoder.finish().expect("writing to a Vec cannot fail");
        Self { hash: hex(digest(&SHA256, &text).as_ref()), gzip: gzip.into() }
    }

    /// The compressed document.
    pub(super) fn gzip(&self) -> Bytes {
        self.gzip.clone()
    }

    /// The uncompressed document, for clients that do not accept gzip.
    pub(super) fn plain(&self) -> Bytes {
        let mut text = Vec::new();
        GzDecoder::new(&self.gzip[..]).read_to_end(&mut text).expect("it was compressed above");
        text.into()
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02X}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_small_and_have_unique_hashes() {
        let documents = all();
        let hashes: std::collections::BTreeSet<&str> =
            documents.values().map(|document| document.hash.as_str()).collect();
        assert_eq!(hashes.len(), documents.len());
        let bytes: usize = documents.values().map(|document| document.gzip.len()).sum();
        assert!(bytes < 400 << 10, "{bytes} bytes");
        let apps = documents.get("apis/apps/v1").expect("apps");
        let value: Value = serde_json::from_slice(&apps.plain()).expect("JSON");
        assert_eq!(value["info"]["version"], RELEASE);
        assert_eq!(Document::new(&value).hash, apps.hash, "the same text has the same hash");
    }
}
