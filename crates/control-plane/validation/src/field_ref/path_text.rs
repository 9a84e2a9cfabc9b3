//! The path of a field, such as `spec.containers[0].image`. Validation visits hundreds of fields and reports few, so a
//! path of the usual length allocates nothing.

use std::fmt;

use smallvec::SmallVec;

const INLINE_BYTES: usize = 96;

/// The text of a path.
#[derive(Clone, Default)]
pub(crate) struct PathText(SmallVec<u8, INLINE_BYTES>);

impl PathText {
    /// The path of a field below this one. `keys` lead to it.
    pub(crate) fn field(&self, keys: &[&str]) -> Self {
        let mut path = self.followed_by([]);
        for key in keys {
            if !path.0.is_empty() {
                path.0.push(b'.');
            }
            path.0.extend_from_slice_copy(key.as_bytes());
        }
        path
    }

    /// The path of an entry of this map.
    pub(crate) fn entry(&self, key: &str) -> Self {
        self.followed_by(["[", key, "]"])
    }

    /// The path of an item of this list.
    pub(crate) fn item(&self, index: usize) -> Self {
        self.entry(itoa::Buffer::new().format(index))
    }

    fn followed_by<const N: usize>(&self, parts: [&str; N]) -> Self {
        let mut bytes = SmallVec::from(self.0.as_slice());
        parts.iter().for_each(|part| bytes.extend_from_slice_copy(part.as_bytes()));
        Self(bytes)
    }
}

impl fmt::Display for PathText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(str::from_utf8(&self.0).expect("a path consists of whole strings"))
    }
}

impl From<String> for PathText {
    fn from(text: String) -> Self {
        Self(text.into_bytes().into())
    }
}

impl From<&PathText> for String {
    fn from(path: &PathText) -> Self {
        path.to_string()
    }
}
