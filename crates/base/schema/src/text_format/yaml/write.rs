//! Writes a value as YAML that every parser reads back unchanged.
//!
//! Strings that YAML 1.1 would read as another type are quoted. Strings with line breaks that a
//! parser would change are escaped.

use libyaml_safer::{Emitter, Encoding, Event, MappingStyle, ScalarStyle, SequenceStyle};
use xebec_json::Value;

use super::scalar::{PlainScalar, resolve};

/// Writes a value as one document with a final line end.
#[must_use]
pub fn to_string(value: &Value) -> String {
    emit(value, |_| false)
}

/// Like [`to_string`], and writes the selected characters as escapes. They must not be part of YAML's syntax.
#[must_use]
pub fn to_string_escaping(value: &Value, is_escaped: fn(char) -> bool) -> String {
    let mut text = String::new();
    // The emitter has put each of them between double quotes, where escapes are valid.
    for character in emit(value, is_escaped).chars() {
        match character {
            _ if !is_escaped(character) => text.push(character),
            ..='\u{ffff}' => text.push_str(&format!("\\u{:04X}", u32::from(character))),
            _ => text.push_str(&format!("\\U{:08X}", u32::from(character))),
        }
    }
    text
}

fn emit(value: &Value, is_escaped: fn(char) -> bool) -> String {
    let mut bytes = Vec::new();
    let mut emitter = Emitter::new();
    emitter.set_output_string(&mut bytes);
    emitter.set_unicode(true);
    emitter.set_width(-1);
    write(&mut emitter, value, is_escaped).expect("writing well-formed events to memory cannot fail");
    drop(emitter);
    String::from_utf8(bytes).expect("the emitter writes UTF-8")
}

fn write(
    emitter: &mut Emitter<'_>,
    value: &Value,
    is_escaped: fn(char) -> bool,
) -> libyaml_safer::Result<()> {
    emitter.emit(Event::stream_start(Encoding::Utf8))?;
    emitter.emit(Event::document_start(None, &[], true))?;
    write_value(emitter, value, is_escaped)?;
    // This writes all output. The end of the stream would add a marker after some strings.
    emitter.emit(Event::document_end(true))
}

fn write_value(
    emitter: &mut Emitter<'_>,
    value: &Value,
    is_escaped: fn(char) -> bool,
) -> libyaml_safer::Result<()> {
    match value {
        Value::Null => write_scalar(emitter, "null", ScalarStyle::Plain),
        Value::Bool(value) => {
            write_scalar(emitter, if *value { "true" } else { "false" }, ScalarStyle::Plain)
        }
        Value::Number(number) => write_scalar(emitter, &number.to_string(), ScalarStyle::Plain),
        Value::String(text) => write_scalar(emitter, text, style(text, is_escaped)),
        Value::Array(items) => {
            emitter.emit(Event::sequence_start(None, None, true, SequenceStyle::Any))?;
            items.iter().try_for_each(|item| write_value(emitter, item, is_escaped))?;
            emitter.emit(Event::sequence_end())
        }
        Value::Object(fields) => {
            emitter.emit(Event::mapping_start(None, None, true, MappingStyle::Any))?;
            for (key, value) in fields {
                write_scalar(emitter, key, style(key, is_escaped))?;
                write_value(emitter, value, is_escaped)?;
            }
            emitter.emit(Event::mapping_end())
        }
    }
}

fn write_scalar(emitter: &mut Emitter<'_>, text: &str, style: ScalarStyle) -> libyaml_safer::Result<()> {
    emitter.emit(Event::scalar(None, None, text, true, true, style))
}

fn style(text: &str, is_escaped: fn(char) -> bool) -> ScalarStyle {
    // Parsers normalize or drop these line breaks.
    if text.contains(['\r', '\u{85}', '\u{2028}', '\u{2029}', '\u{feff}']) || text.contains(is_escaped) {
        ScalarStyle::DoubleQuoted
    } else if text.contains('\n') {
        ScalarStyle::Literal
    } else if resolve(text) != PlainScalar::Text || text == "<<" || text == "=" {
        ScalarStyle::SingleQuoted
    } else {
        ScalarStyle::Any
    }
}
