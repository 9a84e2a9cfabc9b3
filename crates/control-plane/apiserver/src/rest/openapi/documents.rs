//! The encoded OpenAPI documents. Each is generated on first use and kept compressed until one of its kinds
//! changes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{Read as _, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use ring::digest::{SHA256, digest};
use serde_json::value::to_raw_value;
use xebec_json::Value;
use xebec_kinds::openapi;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_schema::openapi_schemas::v2_protobuf;

use crate::aggregation::RemoteDocument;

/// The encoding of version 2.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DocumentFormat {
    V2Json,
    V2Protobuf,
}

/// At most one document for each served group and version, and two of version 2.
#[derive(Default)]
pub(in crate::rest) struct DocumentCache {
    /// Each with the fingerprints of the other servers' documents in it.
    v2: BTreeMap<DocumentFormat, (Vec<u64>, Document)>,
    v3: BTreeMap<String, GroupDocument>,
}

/// The document of one group and version. The index needs the hashes of all, and clients read only a few.
struct GroupDocument {
    rows: Vec<Arc<Resource>>,
    hash: Option<String>,
    document: Option<Document>,
}

impl DocumentCache {
    /// Keeps only the documents that describe these kinds.
    pub(in crate::rest) fn drop_outdated(&mut self, kinds: &KindRegistry) {
        let current = openapi::resources_by_path(kinds);
        self.v3.retain(|path, group| match current.get(path) {
            Some(rows) if fingerprints(&group.rows).eq(fingerprints(rows)) => {
                // Rows of an earlier registry would keep their definitions in memory.
                group.rows.clone_from(rows);
                true
            }
            _ => {
                self.v2.clear();
                false
            }
        });
    }

    /// Makes the groups those of these kinds. A new group has no document yet.
    fn update_groups(&mut self, kinds: &KindRegistry) {
        self.drop_outdated(kinds);
        for (path, rows) in openapi::resources_by_path(kinds) {
            if let Entry::Vacant(missing) = self.v3.entry(path) {
                missing.insert(GroupDocument { rows, hash: None, document: None });
                self.v2.clear();
            }
        }
    }

    /// The one document of all kinds, with the schemas in the documents of aggregated APIs.
    pub(super) fn v2(
        &mut self,
        kinds: &KindRegistry,
        remote: &[RemoteDocument],
        format: DocumentFormat,
    ) -> Document {
        self.update_groups(kinds);
        let fingerprints: Vec<u64> = remote.iter().map(|document| document.fingerprint).collect();
        self.v2.retain(|_, (known, _)| *known == fingerprints);
        let (_, document) = self.v2.entry(format).or_insert_with(|| {
            let rows: Vec<_> = self.v3.values().flat_map(|group| &group.rows).cloned().collect();
            (fingerprints, Document::new(&encode_v2(&rows, remote, format)))
        });
        document.clone()
    }

    /// The document at a path such as `apis/apps/v1`.
    pub(super) fn v3(&mut self, kinds: &KindRegistry, path: &str) -> Option<Document> {
        self.update_groups(kinds);
        let GroupDocument { rows, document, .. } = self.v3.get_mut(path)?;
        Some(document.get_or_insert_with(|| Document::new(&encode_v3(rows))).clone())
    }

    /// The path and the hash of each document.
    pub(super) fn v3_hashes(&mut self, kinds: &KindRegistry) -> impl Iterator<Item = (&str, &str)> {
        self.update_groups(kinds);
        self.v3.iter_mut().map(|(path, GroupDocument { rows, hash, .. })| {
            (path.as_str(), hash.get_or_insert_with(|| hash_content(&encode_v3(rows))).as_str())
        })
    }
}

fn fingerprints(rows: &[Arc<Resource>]) -> impl Iterator<Item = u64> {
    rows.iter().filter_map(|row| Some(row.custom.as_ref()?.definition.fingerprint))
}

fn encode_v3(rows: &[Arc<Resource>]) -> Vec<u8> {
    serde_json::to_vec(&openapi::v3(rows)).expect("a tree is JSON")
}

fn encode_v2(rows: &[Arc<Resource>], remote: &[RemoteDocument], format: DocumentFormat) -> Vec<u8> {
    let remote = remote.iter().filter_map(|document| xebec_json::parse(&document.json).ok());
    match format {
        DocumentFormat::V2Json => {
            let to_text = |value: &Value| to_raw_value(value).expect("a tree is JSON");
            serde_json::to_vec(&openapi::v2(rows, remote, to_text, to_text)).expect("all keys are strings")
        }
        DocumentFormat::V2Protobuf => {
            let document = openapi::v2(rows, remote, v2_protobuf::encode_path, v2_protobuf::encode_schema);
            v2_protobuf::encode(&document.head, document.paths, document.definitions)
        }
    }
}

fn hash_content(content: &[u8]) -> String {
    digest(&SHA256, content).as_ref().iter().map(|byte| format!("{byte:02X}")).collect()
}

/// An encoded document.
#[derive(Clone)]
pub(super) struct Document {
    /// The hash of the content, in hexadecimal.
    pub(super) hash: String,
    pub(super) gzip: Bytes,
}

impl Document {
    fn new(content: &[u8]) -> Self {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(content).expect("writing to a Vec cannot fail");
        let gzip = encoder.finish().expect("writing to a Vec cannot fail").into();
        Self { hash: hash_content(content), gzip }
    }

    /// The uncompressed document, for clients that do not accept gzip.
    pub(super) fn plain(&self) -> Bytes {
        let mut content = Vec::new();
        GzDecoder::new(&self.gzip[..]).read_to_end(&mut content).expect("it was compressed above");
        content.into()
    }
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::object::Object;
    use xebec_json::json;
    use xebec_kinds::custom::CustomKind;

    use super::*;
    use crate::fake::FakeApiServer;
    use crate::rest::{RestApi, cache_expiry};

    fn boats(schema: &Value) -> KindRegistry {
        let names = json!({"plural": "boats", "singular": "boat", "kind": "Boat", "listKind": "Fleet"});
        let definition = json!({"metadata": {"name": "boats.example.com"},
            "spec": {"group": "example.com", "scope": "Cluster", "names": names, "versions": [
                {"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]},
            "status": {"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]}});
        CustomKind::from_definition(&Object::from_typed(&definition), None).into_iter().collect()
    }

    fn parse(document: &Document) -> Value {
        serde_json::from_slice(&document.plain()).expect("JSON")
    }

    #[test]
    fn documents_follow_the_definitions() {
        let mut cache = DocumentCache::default();
        for text in ["A boat.", "A ship."] {
            let kinds = boats(&json!({"type": "object", "description": text}));
            let document = cache.v3(&kinds, "apis/example.com/v1").expect("it is served");
            assert!(cache.v3_hashes(&kinds).any(|link| link == ("apis/example.com/v1", &document.hash)));
            let v2 = parse(&cache.v2(&kinds, &[], DocumentFormat::V2Json));
            assert_eq!(v2["definitions"]["com.example.v1.Boat"]["description"], text);
            let schemas = &parse(&document)["components"]["schemas"];
            assert_eq!(schemas["com.example.v1.Boat"]["description"], text);
            assert!(schemas["com.example.v1.Fleet"].is_object());
        }
        let built_in = KindRegistry::default();
        assert!(cache.v3(&built_in, "apis/example.com/v1").is_none() && cache.v2.is_empty());
        let paths = openapi::resources_by_path(&built_in).into_keys();
        let bytes: usize =
            paths.map(|path| cache.v3(&built_in, &path).expect("it is served").gzip.len()).sum();
        assert!(bytes < 400 << 10, "{bytes} bytes");
    }

    #[test]
    fn version_2_has_all_kinds_in_both_encodings() {
        let mut cache = DocumentCache::default();
        let kinds = boats(&json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true}));
        let document = parse(&cache.v2(&kinds, &[], DocumentFormat::V2Json));
        let kind = json!({"group": "example.com", "version": "v1", "kind": "Boat"});
        let expected = json!({"type": "object", "x-kubernetes-group-version-kind": [kind]});
        assert_eq!(document["definitions"]["com.example.v1.Boat"], expected);
        let spec = &document["definitions"]["io.k8s.api.core.v1.Pod"]["properties"]["spec"];
        assert_eq!(spec["$ref"], "#/definitions/io.k8s.api.core.v1.PodSpec");
        assert!(!document.to_string().contains("#/components"));

        #[derive(prost::Message)]
        struct GnosticDocument {
            #[prost(message, required, tag = "9")]
            definitions: NamedSchemas,
        }
        #[derive(prost::Message)]
        struct NamedSchemas {
            #[prost(btree_map = "string, bytes", tag = "1")]
            by_name: BTreeMap<String, Vec<u8>>,
        }
        let encoded = cache.v2(&kinds, &[], DocumentFormat::V2Protobuf).plain();
        let decoded: GnosticDocument = prost::Message::decode(encoded).expect("a message");
        assert!(
            decoded.definitions.by_name.keys().eq(document["definitions"].as_object().expect("a map").keys())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn documents_of_a_deleted_kind_expire_without_a_request() {
        let server = FakeApiServer::new().await.server;
        let api = Arc::new(RestApi {
            completions: Default::default(),
            server,
            proxy_pools: Default::default(),
            openapi: Arc::default(),
        });
        let expiry = tokio::spawn(cache_expiry::run(Arc::downgrade(&api)));
        let later_paths = async || {
            tokio::time::sleep(cache_expiry::EXPIRY_INTERVAL * 2).await;
            let cache = api.openapi.lock().await;
            ["api/v1", "apis/example.com/v1"].map(|path| cache.v3.contains_key(path))
        };
        assert_eq!(later_paths().await, [false, false], "an expiry adds nothing");
        let kinds = boats(&json!({"type": "object"}));
        api.openapi.lock().await.v3(&kinds, "apis/example.com/v1").expect("it is served");
        assert_eq!(later_paths().await, [true, false]);
        drop(api);
        expiry.await.expect("the task ends with the API");
    }
}
