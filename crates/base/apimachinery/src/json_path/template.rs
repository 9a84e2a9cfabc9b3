//! `-o jsonpath=…`: text with paths in braces. `{range PATH}…{end}` repeats its content for each result of
//! the path.

use xebec_json::Value;

use super::{JsonPath, parse, scalar};

/// A parsed template.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPathTemplate(Vec<TemplatePart>);

#[derive(Clone, Debug, PartialEq)]
enum TemplatePart {
    Text(String),
    JsonPath(JsonPath),
    Range(JsonPath, Vec<TemplatePart>),
}

impl JsonPathTemplate {
    /// Parses a template. Text without braces is a single path.
    ///
    /// # Errors
    /// The message names the error and its position.
    pub fn parse(text: &str) -> Result<Self, String> {
        if !text.contains('{') {
            return Ok(Self(vec![TemplatePart::JsonPath(parse::parse_relaxed(text)?)]));
        }
        let mut open: Vec<(JsonPath, Vec<TemplatePart>)> = Vec::new();
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, inner, after)) = next_block(rest)? {
            parts.extend((!before.is_empty()).then(|| TemplatePart::Text(before.to_owned())));
            let inner = inner.trim();
            if let Some(path) = inner.strip_prefix("range ") {
                open.push((parse::parse_relaxed(path)?, std::mem::take(&mut parts)));
            } else if inner == "end" {
                let (path, outer) = open.pop().ok_or("{end} without a {range PATH} before it")?;
                let body = std::mem::replace(&mut parts, outer);
                parts.push(TemplatePart::Range(path, body));
            } else {
                parts.push(parse_part(inner)?);
            }
            rest = after;
        }
        parts.extend((!rest.is_empty()).then(|| TemplatePart::Text(rest.to_owned())));
        if open.is_empty() { Ok(Self(parts)) } else { Err("{range PATH} without an {end}".to_owned()) }
    }

    /// Applies the template to a value.
    pub fn print(&self, value: &Value) -> String {
        render_parts(&self.0, value)
    }
}

fn render_parts(parts: &[TemplatePart], value: &Value) -> String {
    let mut text = String::new();
    for part in parts {
        match part {
            TemplatePart::Text(literal) => text.push_str(literal),
            TemplatePart::JsonPath(path) => {
                let found: Vec<String> = path.find(value).into_iter().map(scalar).collect();
                text.push_str(&found.join(" "));
            }
            TemplatePart::Range(path, body) => {
                path.find(value).into_iter().for_each(|item| text.push_str(&render_parts(body, item)));
            }
        }
    }
    text
}

/// Splits the text at the next block: the text before it, its content, and the text after it.
fn next_block(text: &str) -> Result<Option<(&str, &str, &str)>, String> {
    let Some((before, rest)) = text.split_once('{') else { return Ok(None) };
    let mut quote = None;
    let mut escaped = false;
    for (at, c) in rest.char_indices() {
        match (quote, c) {
            _ if escaped => escaped = false,
            (_, '\\') => escaped = true,
            (Some(open), c) if c == open => quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'') => quote = Some(c),
            (None, '}') => return Ok(Some((before, &rest[..at], &rest[at + 1..]))),
            (None, _) => {}
        }
    }
    Err(format!("{text:?}: unclosed brace"))
}

/// Parses the content of a block: a quoted text or a path.
fn parse_part(inner: &str) -> Result<TemplatePart, String> {
    for quote in ['"', '\''] {
        if let Some(text) = inner.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote)) {
            return Ok(TemplatePart::Text(unescape(text)));
        }
    }
    Ok(TemplatePart::JsonPath(parse::parse_relaxed(inner)?))
}

fn unescape(text: &str) -> String {
    let mut plain = String::new();
    let mut characters = text.chars();
    while let Some(c) = characters.next() {
        match (c, c == '\\') {
            (_, true) => match characters.next() {
                Some('n') => plain.push('\n'),
                Some('t') => plain.push('\t'),
                Some('r') => plain.push('\r'),
                other => plain.extend(other),
            },
            (c, false) => plain.push(c),
        }
    }
    plain
}
