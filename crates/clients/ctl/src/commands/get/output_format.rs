//! Parses the formats of `get -o`.

use std::str::FromStr;

use anyhow::{Result, anyhow, bail};
use xebec_apimachinery::json_path::{JsonPath, JsonPathTemplate};
use xebec_files::text_file;
use xebec_json::Value;

use crate::output::go_template::GoTemplate;
use crate::output::printable::{printable_json, printable_yaml};

/// How objects are printed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum OutputFormat {
    /// A table with additional columns.
    Wide,
    /// Whole objects as JSON.
    Json,
    /// Whole objects as YAML.
    Yaml,
    /// Only TYPE/NAME.
    Name,
    /// The output of a JSONPath template.
    JsonPath(JsonPathTemplate),
    /// The results of a JSONPath, as a JSON list.
    JsonPathAsJson(JsonPath),
    /// The output of a Go template.
    GoTemplate(GoTemplate),
    /// A table with custom columns: headings and paths.
    Columns(Vec<CustomColumn>),
    /// The format of the template in `--template`.
    TemplateOption(String),
}

/// The formats that error messages list.
const LIST_FORMATS: &str = "wide, json, yaml, name, jsonpath='{.items[*].metadata.name}', \
    go-template='{{.metadata.name}}', custom-columns=NAME:.metadata.name";
/// The formats for commands that print single objects.
const OBJECT_FORMATS: &str =
    "json, yaml, name, jsonpath='{.metadata.name}', go-template='{{.metadata.name}}'";

impl OutputFormat {
    /// Combines `-o` and `--template`.
    ///
    /// # Errors
    /// The template is invalid, or missing for a format that needs one.
    pub(crate) fn with_template(
        output: Option<&Self>,
        template: Option<&str>,
    ) -> Result<Option<Self>, String> {
        match (output, template) {
            (Some(Self::TemplateOption(format_name)), Some(text)) if !text.is_empty() => {
                format!("{format_name}={text}").parse().map(Some)
            }
            (Some(Self::TemplateOption(format_name)), _) => {
                Err(format!("-o {format_name}=… requires a value; the supported formats are {LIST_FORMATS}"))
            }
            (None, Some(text)) => GoTemplate::parse(text).map(Self::GoTemplate).map(Some),
            (output, _) => Ok(output.cloned()),
        }
    }

    /// Parses a format that can print a single object.
    ///
    /// # Errors
    /// The format is unknown or prints only lists, or its template is invalid.
    pub(crate) fn parse_for_object(text: &str) -> Result<Self, String> {
        if text.starts_with("custom-columns") {
            return Err(format!("the supported formats are {OBJECT_FORMATS}"));
        }
        match Self::parse(text, OBJECT_FORMATS)? {
            Self::TemplateOption(format_name) => Err(format!("-o {format_name}=… requires a value")),
            format => Ok(format),
        }
    }

    /// Formats one value.
    ///
    /// # Errors
    /// The format does not print values, or the template fails for this value.
    pub(crate) fn render(&self, value: &Value) -> Result<String> {
        match self {
            Self::Json => Ok(printable_json(value)),
            Self::Yaml => Ok(printable_yaml(value)),
            Self::JsonPath(template) => Ok(template.print(value)),
            Self::JsonPathAsJson(path) => {
                Ok(printable_json(&path.find(value).into_iter().cloned().collect::<Value>()))
            }
            Self::GoTemplate(template) => template.print(value).map_err(|message| anyhow!(message)),
            Self::Wide | Self::Name | Self::Columns(_) | Self::TemplateOption(_) => {
                bail!("unsupported output format: use yaml, json, jsonpath=… or go-template=…")
            }
        }
    }

    /// Parses a format. The error message lists `supported`.
    fn parse(text: &str, supported: &str) -> Result<Self, String> {
        let (format_name, argument) = text.split_once('=').unwrap_or((text, ""));
        match (format_name, argument) {
            ("wide", "") => Ok(Self::Wide),
            ("json", "") => Ok(Self::Json),
            ("yaml", "") => Ok(Self::Yaml),
            ("name", "") => Ok(Self::Name),
            ("custom-columns", "") => {
                Err(format!("{format_name}=… requires a value; the supported formats are {supported}"))
            }
            (
                "jsonpath" | "jsonpath-file" | "go-template" | "go-template-file" | "template"
                | "templatefile",
                "",
            ) => Ok(Self::TemplateOption(format_name.to_owned())),
            ("go-template" | "template", template) => GoTemplate::parse(template).map(Self::GoTemplate),
            ("go-template-file" | "templatefile", path) => {
                GoTemplate::parse(&read_template(path)?).map(Self::GoTemplate)
            }
            ("jsonpath", template) => JsonPathTemplate::parse(template).map(Self::JsonPath),
            ("jsonpath-as-json", path) => JsonPath::parse(path).map(Self::JsonPathAsJson),
            ("jsonpath-file", path) => {
                JsonPathTemplate::parse(read_template(path)?.trim_end()).map(Self::JsonPath)
            }
            ("custom-columns-file", path) => parse_columns_file(&read_template(path)?).map(Self::Columns),
            ("custom-columns", columns) => {
                columns.split(',').map(parse_column).collect::<Result<_, _>>().map(Self::Columns)
            }
            _ => Err(format!("the supported formats are {supported}")),
        }
    }
}

impl FromStr for OutputFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text, LIST_FORMATS)
    }
}

fn read_template(path: &str) -> Result<String, String> {
    std::fs::read(path).and_then(text_file::decode).map_err(|error| format!("{path}: {error}"))
}

/// One column of `custom-columns`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CustomColumn {
    pub(super) heading: String,
    pub(super) path: JsonPath,
}

/// Parses a file with headings in the first line and paths in the second.
fn parse_columns_file(text: &str) -> Result<Vec<CustomColumn>, String> {
    let mut lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let headings = lines.next().unwrap_or_default();
    let paths = lines.next().unwrap_or_default();
    if headings.is_empty() || headings.len() != paths.len() {
        return Err(
            "expected headers in the first line and the same number of paths in the second".to_owned()
        );
    }
    let columns = headings.into_iter().zip(paths);
    columns
        .map(|(heading, path)| Ok(CustomColumn { heading: heading.to_owned(), path: JsonPath::parse(path)? }))
        .collect()
}

fn parse_column(text: &str) -> Result<CustomColumn, String> {
    let (heading, path) = text.split_once(':').ok_or_else(|| format!("{text:?}: expected HEADING:PATH"))?;
    Ok(CustomColumn { heading: heading.to_owned(), path: JsonPath::parse(path)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_output_formats() {
        assert_eq!("wide".parse(), Ok(OutputFormat::Wide));
        let columns: OutputFormat =
            "custom-columns=NAME:.metadata.name,N:{.spec.n}".parse().expect("valid columns");
        let path = |text: &str| JsonPath::parse(text).expect("valid path");
        let column = |heading: &str, text| CustomColumn { heading: heading.to_owned(), path: path(text) };
        let expected = vec![column("NAME", ".metadata.name"), column("N", ".spec.n")];
        assert_eq!(columns, OutputFormat::Columns(expected));
        assert_eq!("jsonpath-as-json={.a}".parse(), Ok(OutputFormat::JsonPathAsJson(path(".a"))));
        let lines = "NAME  N\n.metadata.name  .spec.n\n";
        let expected = vec![column("NAME", ".metadata.name"), column("N", ".spec.n")];
        assert_eq!(parse_columns_file(lines), Ok(expected));
        assert!(parse_columns_file("NAME N\n.metadata.name\n").is_err());
        let parse_error = |text: &str| text.parse::<OutputFormat>().expect_err("invalid format");
        assert_eq!(parse_error("table"), format!("the supported formats are {LIST_FORMATS}"));
        let template =
            |text: &str| OutputFormat::GoTemplate(GoTemplate::parse(text).expect("valid template"));
        assert_eq!("go-template={{.kind}}".parse(), Ok(template("{{.kind}}")));
        assert!(parse_error("go-template={{.kind").contains("unclosed"));
        assert!(parse_error("custom-columns").starts_with("custom-columns=…"));
        assert_eq!(parse_error("custom-columns=NAME"), "\"NAME\": expected HEADING:PATH");
    }

    #[test]
    fn single_objects_support_every_format_except_tables() {
        let object = xebec_json::json!({"kind": "Pod", "note": "\u{7f}"});
        let print = |format_name: &str| {
            OutputFormat::parse_for_object(format_name)
                .map(|format| format.render(&object).expect("result is a string"))
        };
        for (format_name, text) in [
            ("json", "{\n  \"kind\": \"Pod\",\n  \"note\": \"\\u007f\"\n}\n"),
            ("yaml", "kind: Pod\nnote: \"\\x7F\"\n"),
            ("jsonpath={.kind}", "Pod"),
            ("jsonpath-as-json={.kind}", "[\n  \"Pod\"\n]\n"),
            ("go-template={{.kind}}!", "Pod!"),
        ] {
            assert_eq!(print(format_name), Ok(text.to_owned()), "{format_name}");
        }
        for format_name in ["table", "custom-columns", "custom-columns=A:.kind"] {
            assert_eq!(
                print(format_name),
                Err(format!("the supported formats are {OBJECT_FORMATS}")),
                "{format_name}"
            );
        }
        assert_eq!(print("go-template"), Err("-o go-template=… requires a value".to_owned()));
    }

    #[test]
    fn combines_output_and_template_options() {
        let format = |output: Option<&str>, template: Option<&str>| {
            let output = output.map(|output| output.parse::<OutputFormat>().expect("valid format"));
            OutputFormat::with_template(output.as_ref(), template)
        };
        let template = GoTemplate::parse("{{.kind}}").map(OutputFormat::GoTemplate).expect("valid template");
        for output in [None, Some("go-template"), Some("template")] {
            assert_eq!(format(output, Some("{{.kind}}")), Ok(Some(template.clone())), "{output:?}");
        }
        let path = JsonPathTemplate::parse("{.kind}").map(OutputFormat::JsonPath).expect("valid template");
        assert_eq!(format(Some("jsonpath"), Some("{.kind}")), Ok(Some(path)));
        assert_eq!(
            (format(Some("json"), Some("x")), format(None, None)),
            (Ok(Some(OutputFormat::Json)), Ok(None))
        );
        let error = format(Some("jsonpath"), None).expect_err("no template");
        assert!(error.starts_with("-o jsonpath=… requires a value"), "{error}");
    }
}
