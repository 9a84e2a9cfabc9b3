//! Reads the names and shapes of the schema table.

use std::collections::BTreeMap;

use crate::names::{self, EMBEDDED_KINDS, ENUMS, KIND_GROUPS, UNLISTED_VALUES};

/// The types by their names in Rust.
pub(crate) struct Table {
    pub(crate) types: BTreeMap<String, TypeEntry>,
    /// The values of each enum, separated by `|`.
    pub(crate) enums: BTreeMap<&'static str, &'static str>,
}

#[derive(Default)]
pub(crate) struct TypeEntry {
    pub(crate) role: TypeRole,
    pub(crate) fields: BTreeMap<&'static str, FieldEntry>,
}

#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum TypeRole {
    /// A value inside an object.
    #[default]
    Part,
    /// A whole object of this `group/version/Kind`.
    Kind(&'static str),
    /// A whole object of one of several kinds.
    KindGroup,
    /// A value without fields.
    Scalar,
}

#[derive(Clone, PartialEq)]
pub(crate) struct FieldEntry {
    /// The lists and maps around the innermost type, such as `{[` for a map of lists.
    pub(crate) nesting: &'static str,
    /// The innermost type: a scalar of the table, or the name of a type in Rust.
    pub(crate) inner: String,
    /// The allowed values, separated by `|`.
    pub(crate) values: Option<&'static str>,
}

impl Table {
    pub(crate) fn parse(lines: impl Iterator<Item = &'static str>) -> Self {
        let mut table = Self { types: BTreeMap::new(), enums: BTreeMap::new() };
        let mut current = String::new();
        for line in lines.filter(|line| !line.starts_with('#')) {
            let words: Vec<&str> = line.split_whitespace().collect();
            if line.starts_with(' ') {
                table.add_field(&current, words[0], FieldEntry::parse(words[2], &words[3..]));
            } else {
                current = names::type_name(words[0]);
                table.types.entry(current.clone()).or_default().role = TypeRole::parse(words.get(1).copied());
            }
        }
        table.classify_kinds();
        table.name_enums();
        for (name, kinds) in KIND_GROUPS {
            table.add_group(name, kinds.iter().map(|kind| (*kind).to_owned()).collect(), TypeRole::KindGroup);
        }
        table
    }

    fn add_field(&mut self, owner: &str, name: &'static str, field: FieldEntry) {
        let fields = &mut self.types.get_mut(owner).expect("a field follows its type").fields;
        let known = fields.entry(name).or_insert_with(|| field.clone());
        assert!(known.inner == field.inner, "two types called {owner} differ in {name}: rename one of them");
    }

    /// Lists of a kind are left to `List`. Messages without an object's metadata, such as `Status`, are parts.
    fn classify_kinds(&mut self) {
        self.types.retain(|name, entry| !(matches!(entry.role, TypeRole::Kind(_)) && name.ends_with("List")));
        for entry in self.types.values_mut() {
            let is_object = entry.fields.get("metadata").is_some_and(|field| field.inner == "ObjectMeta");
            if matches!(entry.role, TypeRole::Kind(_)) && !is_object {
                entry.role = TypeRole::Part;
            }
        }
        for (kind, part) in EMBEDDED_KINDS {
            for (name, field) in self.types[kind].fields.clone() {
                self.add_field(part, name, field);
            }
            let fields = self.types.values_mut().flat_map(|entry| entry.fields.values_mut());
            fields.filter(|field| field.inner == kind).for_each(|field| part.clone_into(&mut field.inner));
        }
    }

    fn name_enums(&mut self) {
        for &(owner, name, values) in UNLISTED_VALUES {
            let field = self.types.get_mut(owner).and_then(|entry| entry.fields.get_mut(name));
            field.expect("the schema has the field").values = Some(values);
        }
        for (name, owner, field) in ENUMS {
            let values = self.types[*owner].fields[field].values;
            self.enums.insert(name, values.expect("the schema lists the values of an enum"));
        }
    }

    /// Adds a type with the fields that at least two members share. `spec` and `status` become groups too.
    fn add_group(&mut self, name: &str, members: Vec<String>, role: TypeRole) {
        let all: Vec<_> = members.iter().flat_map(|member| self.types[member].fields.clone()).collect();
        let is_shared = |field: &&_| all.iter().filter(|other| other == field).count() > 1;
        let mut fields: BTreeMap<_, _> = all.iter().filter(is_shared).cloned().collect();
        for (key, suffix) in [("spec", "Spec"), ("status", "Status")] {
            let parts = all.iter().filter(|(name, _)| *name == key).map(|(_, field)| field.inner.clone());
            let parts: Vec<String> = parts.collect();
            if parts.len() > 1 {
                let inner = format!("{name}{suffix}");
                self.add_group(&inner, parts, TypeRole::Part);
                fields.insert(key, FieldEntry { nesting: "", inner, values: None });
            }
        }
        self.types.insert(name.to_owned(), TypeEntry { role, fields });
    }
}

impl TypeRole {
    /// Reads the word after the name of a type.
    fn parse(word: Option<&'static str>) -> Self {
        match word {
            Some("=") => Self::Scalar,
            Some("any") => Self::KindGroup,
            Some(kind) if kind.contains('/') => Self::Kind(kind),
            _ => Self::Part,
        }
    }
}

impl FieldEntry {
    fn parse(shape: &'static str, flags: &[&'static str]) -> Self {
        let inner = shape.trim_start_matches(['[', '{']);
        let nesting = &shape[..shape.len() - inner.len()];
        let inner = inner.trim_end_matches([']', '}']);
        let inner =
            if inner.contains(char::is_uppercase) { names::type_name(inner) } else { inner.to_owned() };
        Self { nesting, inner, values: flags.iter().find_map(|flag| flag.strip_prefix("enum=")) }
    }
}
