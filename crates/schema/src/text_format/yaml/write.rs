//! Writes a value as YAML that every parser reads back unchanged.
//!
//! Strings that YAML 1.1 would read as another type are quoted. Strings with line breaks that a
//! parser would change are escaped.

use libyaml_safer::{Emitter, Encoding, Event, MappingStyle, ScalarStyle, SequenceStyle};
use serde_json::Value;

use super::scalar::{PlainScalar, resolve};

/// Writes a value as one document with a final line end.
#[must_use]
pub fn to_string(value: &Value) -> String {
    let mut bytes = Vec::new();
    let mut emitter = Emitter::new();
    emitter.set_output_string(&mut bytes);
    emitter.set_unicode(true);
    emitter.set_width(-1);
    write(&mut emitter, value).expect("writing well-formed events to memory cannot fail");
    drop(emitter);
    String::from_utf8(bytes).expect("the emitter writes UTF-8")
}

fn write(emitter: &mut Emitter<'_>, value: &Value) -> libyaml_safer::Result<()> {
    emitter.emit(Event::stream_start(Encoding::Utf8))?;
    emitter.emit(Event::document_start(None, &[], true))?;
    write_value(emitter, value)?;
    // This writes all output. The end of the stream would add a marker after some strings.
    emitter.emit(Event::document_end(true))
}

fn write_value(emitter: &mut Emitter<'_>, value: &Value) -> libyaml_safer::Result<()> {
    match value {
        Value::Null => write_scalar(emitter, "null", ScalarStyle::Plain),
        Value::Bool(value) => {
            write_scalar(emitter, if *value { "true" } else { "false" }, ScalarStyle::Plain)
        }
        Value::Number(number) => write_scalar(emitter, &number.to_string(), ScalarStyle::Plain),
        Value::String(text) => write_scalar(emitter, text, style(text)),
        Value::Array(items) => {
            emitter.emit(Event::sequence_start(None, None, true, SequenceStyle::Any))?;
            items.iter().try_for_each(|item| write_value(emitter, item))?;
            emitter.emit(Event::sequence_end())
        }
        Value::Object(fields) => {
            emitter.emit(Event::mapping_start(None, None, true, MappingStyle::Any))?;
            for (key, value) in fields {
                write_scalar(emitter, key, style(key))?;
                write_value(emitter, value)?;
            }
            emitter.emit(Event::mapping_end())
        }
    }
}

fn write_scalar(emitter: &mut Emitter<'_>, text: &str, style: ScalarStyle) -> libyaml_safer::Result<()> {
    emitter.emit(Event::scalar(None, None, text, true, true, style))
}

fn style(text: &str) -> ScalarStyle {
    // Parsers normalize or drop these line breaks.
    if text.contains(['\r', '\u{85}', '\u{2028}', '\u{2029}', '\u{feff}']) {
        ScalarStyle::DoubleQuoted
    } else if text.contains('\n') {
        ScalarStyle::Literal
    } else if resolve(text) != PlainScalar::Text || text == "<<" || text == "=" {
        ScalarStyle::SingleQuoted
    } else {
        ScalarStyle::Any
    }
}
