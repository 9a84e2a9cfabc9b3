//! The position in an object during decoding. The path is only formatted when it is needed.

/// The maximum length of a printed path. Its keys may be user-defined and have any length.
const MAX_PATH_BYTES: usize = 256;

/// A position in a JSON value: a linked list on the stack, from the leaf to the root.
#[derive(Clone, Copy, Debug)]
pub struct FieldPath<'a> {
    parent: Option<&'a FieldPath<'a>>,
    segment: PathSegment<'a>,
}

/// One segment of a path.
#[derive(Clone, Copy, Debug)]
pub enum PathSegment<'a> {
    /// A field of a type.
    Field(&'a str),
    /// A map entry with a user-defined key.
    Key(&'a str),
    /// An item of a list.
    Index(usize),
    /// The object itself.
    Root,
}

impl<'a> FieldPath<'a> {
    /// The object itself.
    pub const ROOT: Self = Self { parent: None, segment: PathSegment::Root };

    /// The path of a child value.
    #[must_use]
    pub fn child(&'a self, segment: PathSegment<'a>) -> Self {
        Self { parent: Some(self), segment }
    }

    /// The path in the form `spec.containers[0].resources.limits[cpu]`. A long path is truncated and
    /// ends in `…`.
    #[must_use]
    pub fn to_text(self) -> String {
        let mut path = String::new();
        self.write(&mut path);
        if path.len() > MAX_PATH_BYTES {
            path.truncate(path.floor_char_boundary(MAX_PATH_BYTES));
            path.push('…');
        }
        path
    }

    /// The fields and keys from the root on, without positions in lists.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        let mut names = self.parent.map(Self::names).unwrap_or_default();
        if let PathSegment::Field(name) | PathSegment::Key(name) = self.segment {
            names.push(name.to_owned());
        }
        names
    }

    /// Writes the path up to the maximum length, and at least one byte more if it is longer.
    fn write(&self, path: &mut String) {
        if let Some(parent) = self.parent {
            parent.write(path);
        }
        if path.len() > MAX_PATH_BYTES {
            return;
        }
        let truncated = |name: &'a str| &name[..name.ceil_char_boundary(MAX_PATH_BYTES + 1)];
        match self.segment {
            PathSegment::Root => {}
            PathSegment::Field(name) if path.is_empty() => path.push_str(truncated(name)),
            PathSegment::Field(name) => path.extend([".", truncated(name)]),
            PathSegment::Key(key) => path.extend(["[", truncated(key), "]"]),
            PathSegment::Index(index) => path.push_str(&format!("[{index}]")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_paths_are_truncated() {
        let root = FieldPath::ROOT;
        let spec = root.child(PathSegment::Field("spec"));
        let limits = spec.child(PathSegment::Index(7)).child(PathSegment::Key("cpu")).to_text();
        assert_eq!(limits, "spec[7][cpu]");
        let name = "x".repeat(MAX_PATH_BYTES - "spec.".len());
        assert_eq!(
            spec.child(PathSegment::Field(&name)).to_text(),
            format!("spec.{name}"),
            "the maximum length is not truncated"
        );
        for letter in ["x", "é", "🦀🦀"] {
            let key = letter.repeat(1 << 20);
            let long = spec.child(PathSegment::Key(&key));
            let path = long.child(PathSegment::Field(&key)).to_text();
            assert_eq!(path, long.to_text(), "segments after the limit are omitted");
            let truncated = path.strip_suffix('…').and_then(|path| path.strip_prefix("spec["));
            let truncated = truncated.unwrap_or_else(|| panic!("{path}"));
            assert!(key.starts_with(truncated) && path.len() <= MAX_PATH_BYTES + '…'.len_utf8(), "{path}");
        }
    }
}
