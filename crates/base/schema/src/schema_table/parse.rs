//! Parses the schema table.
//!
//! An indented line is a field of the type above it: ` name numbers type flag...`. Other lines are
//! types: `name group/version/Kind... = scalar atomic`.

use super::{FieldSchema, GroupVersionKind, ListType, Scalar, Shape, TypeSchema};

/// Parses the whole table.
///
/// # Errors
/// The first invalid line.
pub(super) fn table(text: &'static str) -> Result<Vec<TypeSchema>, String> {
    let mut types: Vec<TypeSchema> = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let invalid_line = || format!("invalid line in the schema table: {line}");
        if let Some(line) = line.strip_prefix(' ') {
            let field = field_line(line).ok_or_else(invalid_line)?;
            types.last_mut().ok_or_else(invalid_line)?.fields.push(field);
        } else {
            types.push(type_line(line).ok_or_else(invalid_line)?);
        }
    }
    Ok(types)
}

fn type_line(line: &'static str) -> Option<TypeSchema> {
    let mut words = line.split(' ');
    let name = words.next()?;
    let mut schema = TypeSchema { name, kinds: Vec::new(), scalar: None, atomic: false, fields: Vec::new() };
    while let Some(word) = words.next() {
        match word {
            "=" => schema.scalar = Some(shape(words.next()?)?),
            "atomic" => schema.atomic = true,
            _ => schema.kinds.push(kind(word)?),
        }
    }
    Some(schema)
}

fn kind(word: &'static str) -> Option<GroupVersionKind> {
    let mut parts = word.split('/');
    Some(GroupVersionKind { group: parts.next()?, version: parts.next()?, kind: parts.next()? })
}

fn field_line(line: &'static str) -> Option<FieldSchema> {
    let (line, values) = line.split_once(" enum=").unwrap_or((line, ""));
    let mut words = line.split(' ');
    let name = words.next()?;
    let numbers = words.next()?;
    let shape_text = words.next()?;
    let mut field = FieldSchema {
        name,
        numbers: number_path(numbers)?,
        shape: shape(shape_text)?,
        required: false,
        default: None,
        patch_strategy: "",
        merge_key: "",
        list: None,
        atomic: None,
        pointer: false,
        omit_empty: false,
        omit_zero: false,
        rules: "",
        values,
    };
    for word in words {
        let (flag, value) = word.split_once('=').unwrap_or((word, ""));
        match flag {
            "required" => field.required = true,
            "pointer" => field.pointer = true,
            "omitempty" => field.omit_empty = true,
            "default" => field.default = Some(value),
            "patch" => field.patch_strategy = value,
            "merge-key" => field.merge_key = value,
            "list" => field.list = Some(list(value)?),
            "keys" => field.list = Some(ListType::Map(value)),
            "map" => field.atomic = Some(value == "atomic"),
            "omitzero" => field.omit_zero = true,
            "rules" => field.rules = value,
            _ => return None,
        }
    }
    Some(field)
}

fn number_path(numbers: &str) -> Option<Vec<u32>> {
    if numbers == "-" {
        return Some(Vec::new());
    }
    numbers.split('.').map(|number| number.parse().ok()).collect()
}

fn list(name: &str) -> Option<ListType> {
    Some(match name {
        "atomic" => ListType::Atomic,
        "set" => ListType::Set,
        "map" => ListType::Map(""),
        _ => return None,
    })
}

fn shape(word: &'static str) -> Option<Shape> {
    let enclosed = |open, close| word.strip_prefix(open)?.strip_suffix(close);
    if let Some(inner) = enclosed('[', ']') {
        return Some(Shape::List(Box::new(shape(inner)?)));
    }
    if let Some(inner) = enclosed('{', '}') {
        return Some(Shape::Map(Box::new(shape(inner)?)));
    }
    let scalar = match word {
        "string" => Scalar::String,
        "bool" => Scalar::Bool,
        "int32" => Scalar::Int32,
        "int64" => Scalar::Int64,
        "double" => Scalar::Double,
        "bytes" => Scalar::Bytes,
        "object" => Scalar::Object,
        "any" => Scalar::Any,
        name => return name.contains('.').then_some(Shape::Type(name)),
    };
    Some(Shape::Scalar(scalar))
}
