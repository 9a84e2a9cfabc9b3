//! The encoded OpenAPI documents. Each is generated on first use and kept compressed until one of its kinds
//! changes.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use ring::digest::{SHA256, digest};
use xebec_kinds::openapi;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_schema::openapi_schemas::v2_protobuf;

use crate::aggregation::RemoteDocument;

/// The version and encoding of a document.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DocumentFormat {
    V2Json,
    V2Protobuf,
    V3Json,
}

/// At most one document for each served group and version, and two of version 2.
#[derive(Default)]
pub(in crate::rest) struct DocumentCache {
    v2: BTreeMap<DocumentFormat, Document>,
    v3: BTreeMap<String, Document>,
}

impl DocumentCache {
    /// The one document of all kinds, with the schemas in the documents of aggregated APIs.
    pub(super) fn v2(
        &mut self,
        kinds: &KindRegistry,
        remote: &[RemoteDocument],
        format: DocumentFormat,
    ) -> Document {
        let rows: Vec<_> = openapi::resources_by_path(kinds).into_values().flatten().collect();
        let document = Document::refresh(self.v2.remove(&format), &rows, remote, format);
        self.v2.entry(format).or_insert(document).clone()
    }

    /// All documents by path, such as `apis/apps/v1`.
    pub(super) fn v3(&mut self, kinds: &KindRegistry) -> &BTreeMap<String, Document> {
        let mut cached = std::mem::take(&mut self.v3);
        for (path, rows) in openapi::resources_by_path(kinds) {
            let document = Document::refresh(cached.remove(&path), &rows, &[], DocumentFormat::V3Json);
            self.v3.insert(path, document);
        }
        &self.v3
    }
}

/// An encoded document.
#[derive(Clone)]
pub(super) struct Document {
    /// The hash of the content, in hexadecimal.
    pub(super) hash: String,
    pub(super) gzip: Bytes,
    /// The definitions of the custom kinds in it, and the documents of other servers.
    fingerprints: Vec<u64>,
}

impl Document {
    /// The cached document if it still describes these resources, otherwise a new one.
    fn refresh(
        cached: Option<Self>,
        rows: &[Arc<Resource>],
        remote: &[RemoteDocument],
        format: DocumentFormat,
    ) -> Self {
        let custom = rows.iter().filter_map(|row| row.custom.as_ref());
        let custom = custom.map(|custom| custom.definition.fingerprint);
        let fingerprints: Vec<u64> =
            custom.chain(remote.iter().map(|document| document.fingerprint)).collect();
        if let Some(current) = cached.filter(|cached| cached.fingerprints == fingerprints) {
            return current;
        }
        let remote: Vec<_> =
            remote.iter().filter_map(|document| serde_json::from_slice(&document.json).ok()).collect();
        let content = match format {
            DocumentFormat::V2Json => openapi::v2(rows, &remote).to_string().into_bytes(),
            DocumentFormat::V2Protobuf => v2_protobuf::encode(&openapi::v2(rows, &remote)),
            DocumentFormat::V3Json => openapi::v3(rows).to_string().into_bytes(),
        };
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&content).expect("writing to a Vec cannot fail");
        let gzip = encoder.finish().expect("writing to a Vec cannot fail").into();
        let hash = digest(&SHA256, &content).as_ref().iter().map(|byte| format!("{byte:02X}")).collect();
        Self { hash, gzip, fingerprints }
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
    use serde_json::{Value, json};
    use xebec_api::object::Object;
    use xebec_kinds::custom::CustomKind;

    use super::*;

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
            let schemas = &parse(&cache.v3(&kinds)["apis/example.com/v1"])["components"]["schemas"];
            assert_eq!(schemas["com.example.v1.Boat"]["description"], text);
            assert!(schemas["com.example.v1.Fleet"].is_object());
        }
        let built_in = cache.v3(&KindRegistry::default());
        assert!(!built_in.contains_key("apis/example.com/v1"));
        let bytes: usize = built_in.values().map(|document| document.gzip.len()).sum();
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
}
