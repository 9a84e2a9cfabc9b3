//! Splits a text into YAML documents or consecutive JSON objects and parses them. An invalid document does
//! not affect the others.

use std::path::Path;

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{list, object};
use xebec_schema::schema_table;
use xebec_schema::text_format::{ParsedValue, json, yaml};

use crate::resource::Resource;
use crate::resource_table;

/// Minimum of the size limit for expanded YAML. Aliases can expand a short text to a huge value.
const MAX_EXPANDED_BYTES: usize = 16 << 20;
/// Larger texts may grow by this factor when converted to JSON.
const MAX_GROWTH_FACTOR: usize = 4;

/// The position of a document, for error messages: `web.yaml: document 2 (line 14)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DocumentPosition(pub String);

impl std::fmt::Display for DocumentPosition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// Checks the file extension. Some systems write it in upper case.
#[must_use]
pub fn is_manifest(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["yaml", "yml", "json"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}

/// Parses a JSON or YAML value, such as a patch. For YAML, the field types of the kind decide how scalars are
/// read.
///
/// # Errors
/// The message names the error and its line.
pub fn parse_value(text: &str, resource: Option<&Resource>) -> Result<ParsedValue, String> {
    let is_json = text.trim_start().starts_with(['{', '[']);
    if let Some(parsed) = is_json.then(|| json::parse(text.as_bytes()).ok()).flatten() {
        return Ok(parsed);
    }
    let object_type =
        resource.and_then(|resource| schema_table::for_kind(&resource.api_version(), resource.kind()));
    yaml::parse(text, object_type, max_json_bytes(text)).map_err(|error| error.to_string())
}

/// An object, or an error message, with its position.
pub type ParsedDocument = Result<(DocumentPosition, Object), (DocumentPosition, String)>;

/// The objects and warnings of one text.
#[derive(Debug, Default)]
pub struct ParsedManifest {
    /// The documents in their order.
    pub objects: Vec<ParsedDocument>,
    /// Warnings about text that is valid but probably a mistake.
    pub warnings: Vec<String>,
}

impl ParsedManifest {
    /// Parses the text of a source. The items of lists become separate documents. Empty documents are
    /// skipped.
    #[must_use]
    pub fn parse(source: &str, text: &str) -> Self {
        let mut reader = ManifestReader { source, count: 0, documents: Self::default() };
        if is_web_page(text) {
            let reason = "this is a web page, not a manifest: use the URL of the raw file";
            reader.fail(1, reason.to_owned());
            return reader.documents;
        }
        for (first_line, document) in split_documents(text) {
            if !reader.read_json(first_line, document) {
                reader.read_yaml(first_line, document);
            }
        }
        reader.documents
    }
}

fn is_web_page(text: &str) -> bool {
    let start = text.trim_start();
    let starts_with = |tag: &str| start.get(..tag.len()).is_some_and(|start| start.eq_ignore_ascii_case(tag));
    starts_with("<!doctype html") || starts_with("<html")
}

/// Splits the text at `---` lines. Returns each document with the number of its first line.
fn split_documents(text: &str) -> Vec<(usize, &str)> {
    let mut documents = Vec::new();
    let mut start = 0;
    let mut first_line = 1;
    let mut offset = 0;
    for (index, line) in text.split_inclusive('\n').enumerate() {
        let end = offset + line.len();
        let rest = without_byte_order_mark(line).strip_prefix("---");
        if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace)) {
            documents.push((first_line, &text[start..offset]));
            let has_content = !matches!(rest.trim_start().chars().next(), None | Some('#'));
            (start, first_line) = if has_content { (end - rest.len(), index + 1) } else { (end, index + 2) };
        }
        offset = end;
    }
    documents.push((first_line, &text[start..]));
    let has_content =
        |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#') && !line.starts_with('%');
    documents.retain(|(_, document)| without_byte_order_mark(document).lines().any(has_content));
    documents
}

/// Concatenated files may contain byte-order marks in the middle.
fn without_byte_order_mark(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

struct ManifestReader<'a> {
    source: &'a str,
    count: usize,
    documents: ParsedManifest,
}

impl ManifestReader<'_> {
    /// Reads consecutive JSON objects. Returns false if the text is YAML that starts like JSON.
    fn read_json(&mut self, first_line: usize, document: &str) -> bool {
        let is_comment = |line: &&str| line.trim().is_empty() || line.starts_with('#');
        let document = without_byte_order_mark(document);
        let skipped: usize = document.split_inclusive('\n').take_while(is_comment).map(str::len).sum();
        let text = &document[skipped..];
        if !text.trim_start().starts_with('{') {
            return false;
        }
        let first_line = first_line + count_lines(&document[..skipped]);
        let mut line = first_line;
        let mut counted = 0;
        for (offset, parsed) in json::parse_stream(text) {
            let start = text.len() - text[offset..].trim_start().len();
            line += count_lines(&text[counted..start]);
            counted = start;
            match parsed {
                Ok(parsed) => self.add(line, parsed),
                Err(error) => {
                    // YAML may also start with a brace, but then no quote follows.
                    let is_yaml = offset == 0 && !text.trim_start()[1..].trim_start().starts_with('"');
                    if is_yaml || offset == 0 && yaml::parse(text, None, max_json_bytes(text)).is_ok() {
                        return false;
                    }
                    let message = error.to_string();
                    let message = message.split(" at line ").next().unwrap_or(&message);
                    self.fail(
                        first_line + error.line().saturating_sub(1),
                        format!("invalid JSON: {message}"),
                    );
                }
            }
        }
        true
    }

    fn read_yaml(&mut self, first_line: usize, document: &str) {
        let document = without_byte_order_mark(document);
        match yaml::parse(document, None, max_json_bytes(document)) {
            Ok(parsed) => self.add(first_line, parsed),
            Err(error) => {
                let hint =
                    explain_other_format(document).map(|reason| format!(": {reason}")).unwrap_or_default();
                self.fail(first_line + error.line.saturating_sub(1), format!("{}{hint}", error.message));
            }
        }
    }

    fn next_position(&mut self, line: usize) -> DocumentPosition {
        self.count += 1;
        DocumentPosition(format!("{}: document {} (line {line})", self.source, self.count))
    }

    fn fail(&mut self, line: usize, message: String) {
        let position = self.next_position(line);
        self.documents.objects.push(Err((position, message)));
    }

    fn add(&mut self, line: usize, parsed: ParsedValue) {
        let position = self.next_position(line);
        for field in parsed.duplicates {
            self.documents
                .warnings
                .push(format!("{position}: {field} appears twice: the last value is used"));
        }
        match parsed.value {
            Value::Null => {}
            Value::Object(map) => {
                let items = flatten_list(Object::from_map(map)).into_iter();
                self.documents.objects.extend(items.map(|item| match item {
                    Ok(object) => Ok((position.clone(), object)),
                    Err(message) => Err((position.clone(), message)),
                }));
            }
            other => {
                let message =
                    format!("expected an object with apiVersion and kind, found {}", value_type_name(&other));
                self.documents.objects.push(Err((position, message)));
            }
        }
    }
}

/// Recognizes Markdown and templates, which contain YAML or produce it.
fn explain_other_format(text: &str) -> Option<&'static str> {
    if text.lines().any(|line| line.starts_with("```")) {
        return Some("lines that begin with ``` are Markdown: remove them");
    }
    text.contains("{{")
        .then_some("{{…}} is template syntax: render the file first, for example with `helm template`")
}

fn count_lines(text: &str) -> usize {
    text.bytes().filter(|&byte| byte == b'\n').count()
}

fn max_json_bytes(text: &str) -> usize {
    text.len().saturating_mul(MAX_GROWTH_FACTOR).max(MAX_EXPANDED_BYTES)
}

fn value_type_name(value: &Value) -> &'static str {
    match value {
        Value::Array(_) => "a list",
        Value::String(_) => "a string",
        Value::Number(_) => "a number",
        _ => "a boolean or null",
    }
}

/// Returns the items of a `List`, or of a typed list such as `ConfigMapList`, whose items may omit their
/// kind.
fn flatten_list(mut object: Object) -> Vec<Result<Object, String>> {
    let api_version = object.api_version().to_owned();
    let kind = object.kind().to_owned();
    let Some(item_kind) = kind.strip_suffix("List") else { return vec![Ok(object)] };
    let has_items = list::ITEMS.find(&object).is_some();
    if !item_kind.is_empty() && !has_items && resource_table::by_kind(&api_version, item_kind).is_none() {
        return vec![Ok(object)];
    }
    let item = |item| match item {
        Value::Object(map) => {
            let mut object = Object::from_map(map);
            if object.kind().is_empty() && !item_kind.is_empty() {
                object::API_VERSION.set(&mut object, &api_version);
                object::KIND.set(&mut object, item_kind);
            }
            flatten_list(object)
        }
        other => vec![Err(format!("items: expected objects, found {}", value_type_name(&other)))],
    };
    match list::ITEMS.remove(&mut object) {
        Some(Value::Array(items)) => items.into_iter().flat_map(item).collect(),
        Some(Value::Null) => Vec::new(),
        _ => vec![Err("items: expected a list".to_owned())],
    }
}

#[cfg(test)]
mod tests;
