//! Cuts stored JSON down to the fields that a client asks for.
//!
//! Every node follows all Nodes and Services, and needs a tenth of their bytes and few of their changes.

use std::collections::BTreeMap;

use bytes::Bytes;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_model::object::{API_VERSION, KIND, metadata};
use xebec_state::ObjectEntry;
use xebec_state::json_scan::{skip_value, split_key};

use crate::store::codec;

/// The maximum length of all paths together.
const MAX_PATH_BYTES: usize = 1024;

/// The members of a JSON object to keep. Without any, the whole value is kept.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FieldProjection(BTreeMap<Vec<u8>, FieldProjection>);

impl FieldProjection {
    /// Keeps what identifies an object, and the fields at paths such as `spec.ports`. Without paths, keeps all.
    pub(crate) fn parse(paths: &[String]) -> Result<Self, ApiError> {
        let mut projection = Self::default();
        let bytes = paths.iter().map(String::len).sum::<usize>();
        if bytes > MAX_PATH_BYTES {
            return Err(bad_request(format!("fields: {bytes} bytes; the limit is {MAX_PATH_BYTES}")));
        }
        for text in paths {
            let path: Vec<&str> = text.split('.').collect();
            if !path.iter().all(|name| !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric()))
            {
                return Err(bad_request(format!("fields: {text:?}: expected a path such as \"spec.ports\"")));
            }
            projection.add(&path);
        }
        if !paths.is_empty() {
            projection.add_identity();
        }
        Ok(projection)
    }

    /// Keeps what identifies an object, and the fields at these paths.
    pub(crate) fn from_paths(paths: &[&[&str]]) -> Self {
        let mut projection = Self::default();
        paths.iter().for_each(|path| projection.add(path));
        projection.add_identity();
        projection
    }

    /// Decodes only the fields that are kept.
    pub(crate) fn decode(&self, entry: &ObjectEntry) -> Result<Object, ApiError> {
        codec::decode(&ObjectEntry { value: self.apply(&entry.value), revision: entry.revision })
    }

    fn add_identity(&mut self) {
        for field in [API_VERSION, KIND, metadata::NAME, metadata::NAMESPACE, metadata::UID] {
            self.add(field.path());
        }
    }

    fn add(&mut self, path: &[&str]) {
        let Some((name, rest)) = path.split_first() else { return self.0.clear() };
        if !self.0.get(name.as_bytes()).is_some_and(Self::keeps_all) {
            self.0.entry(name.as_bytes().to_vec()).or_default().add(rest);
        }
    }

    pub(crate) fn keeps_all(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether two versions of an object differ only in fields that are left out.
    pub(crate) fn hides_change(&self, before: &Bytes, after: &Bytes) -> bool {
        !self.keeps_all() && self.apply(before) == self.apply(after)
    }

    pub(crate) fn apply(&self, json: &Bytes) -> Bytes {
        if self.keeps_all() {
            return json.clone();
        }
        let mut kept = Vec::new();
        self.copy(json, &mut kept);
        kept.into()
    }

    /// Copies what is kept of the value that `json` starts with, and returns what follows it. A path that leads
    /// into an array applies to each item.
    fn copy<'a>(&self, json: &'a [u8], out: &mut Vec<u8>) -> &'a [u8] {
        if !self.keeps_all() && json.starts_with(b"[") {
            return self.copy_items(json, out);
        }
        if self.keeps_all() || split_key(json).is_none() {
            let rest = skip_value(json);
            out.extend_from_slice(&json[..json.len() - rest.len()]);
            return rest;
        }
        out.push(b'{');
        let mut rest = json;
        let empty_length = out.len();
        while let Some((key, value)) = split_key(rest) {
            let Some(inner) = self.0.get(key) else {
                rest = skip_value(value);
                continue;
            };
            out.extend((out.len() > empty_length).then_some(b','));
            out.extend_from_slice(&rest[1..rest.len() - value.len()]);
            rest = inner.copy(value, out);
        }
        out.push(b'}');
        rest.get(1..).unwrap_or_default()
    }

    fn copy_items<'a>(&self, mut json: &'a [u8], out: &mut Vec<u8>) -> &'a [u8] {
        while let [separator @ (b'[' | b','), item @ ..] = json {
            out.push(*separator);
            json = self.copy(item, out);
        }
        out.push(b']');
        json.get(1..).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn project(paths: &[&str]) -> String {
        let json = r#"{"kind":"A","metadata":{"labels":{},"name":"a"},"spec":{"a":{"b":1,"c":"}"},"d":[{"e":2},{"e":3,"f":4},[],5]},"z":{}}"#;
        let paths: Vec<String> = paths.iter().copied().map(str::to_owned).collect();
        match FieldProjection::parse(&paths) {
            Ok(projection) => {
                format!("{}\n", projection.apply(&json.into()).escape_ascii()).replace("\\\"", "")
            }
            Err(error) => format!("{error}\n"),
        }
    }

    #[test]
    fn keeps_the_named_fields_and_the_identity() {
        let long = "a".repeat(MAX_PATH_BYTES + 1);
        let cases: [&[&str]; 9] = [
            &[],
            &["spec.a.c", "z.y"],
            &["spec.a", "spec.a.b"],
            &["spec.a.b", "spec.a", "metadata"],
            &["spec.d.f", "status"],
            &["spec.x"],
            &["spec..a"],
            &["spec.d[0]"],
            &[&long],
        ];
        expect![[r#"
            {kind:A,metadata:{labels:{},name:a},spec:{a:{b:1,c:}},d:[{e:2},{e:3,f:4},[],5]},z:{}}
            {kind:A,metadata:{name:a},spec:{a:{c:}}},z:{}}
            {kind:A,metadata:{name:a},spec:{a:{b:1,c:}}}}
            {kind:A,metadata:{labels:{},name:a},spec:{a:{b:1,c:}}}}
            {kind:A,metadata:{name:a},spec:{d:[{},{f:4},[],5]}}
            {kind:A,metadata:{name:a},spec:{}}
            fields: "spec..a": expected a path such as "spec.ports"
            fields: "spec.d[0]": expected a path such as "spec.ports"
            fields: 1025 bytes; the limit is 1024
        "#]]
        .assert_eq(&cases.map(project).concat());
    }
}
