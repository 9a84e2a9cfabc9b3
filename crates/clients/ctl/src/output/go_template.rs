//! `-o go-template`: Go's `text/template` with the two functions that kubectl adds, `exists` and
//! `base64decode`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gtmpl_ng::{Context, FuncError, Limits, ParseError, Template, Value as TemplateValue};
use xebec_json::Value;

/// Maximum size of a template's output and of a function's result.
const MAX_BYTES: usize = 1 << 30;

/// A valid template.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct GoTemplate(String);

impl GoTemplate {
    /// Parses a template.
    ///
    /// # Errors
    /// The message names the error and its position.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        match compile(text) {
            Ok(_) => Ok(Self(text.to_owned())),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Applies the template to a value.
    ///
    /// # Errors
    /// The value does not have the structure that the template expects.
    pub(crate) fn print(&self, value: &Value) -> Result<String, String> {
        let template = compile(&self.0).map_err(|error| error.to_string())?;
        template.render(&Context::from(to_template_value(value))).map_err(|error| error.to_string())
    }
}

fn compile(text: &str) -> Result<Template, ParseError> {
    // The user wrote the template and selected the objects, of which there may be many. Only the output is
    // limited.
    let limits = Limits::unlimited().with_output_bytes(MAX_BYTES).with_function_output(MAX_BYTES);
    let mut template = Template::with_limits(limits);
    "output".clone_into(&mut template.name);
    template.add_func("exists", exists);
    template.add_func("base64decode", base64decode);
    template.parse(text)?;
    Ok(template)
}

fn to_template_value(value: &Value) -> TemplateValue {
    match value {
        Value::Null => TemplateValue::Nil,
        Value::Bool(value) => TemplateValue::from(*value),
        Value::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(number), _) => TemplateValue::from(number),
            (None, Some(number)) => TemplateValue::from(number),
            (None, None) => TemplateValue::from(number.as_f64().unwrap_or_default()),
        },
        Value::String(text) => TemplateValue::from(text.as_str()),
        Value::Array(items) => TemplateValue::Array(items.iter().map(to_template_value).collect()),
        Value::Object(fields) => TemplateValue::Map(
            fields.iter().map(|(key, value)| (key.to_string(), to_template_value(value))).collect(),
        ),
    }
}

/// `exists . "spec" "containers" 0`: returns whether the keys and indices lead to a value.
fn exists(args: &[TemplateValue]) -> Result<TemplateValue, FuncError> {
    let (mut found, steps) =
        args.split_first().ok_or_else(|| FuncError::AtLeastXArgs("exists".to_owned(), 1))?;
    for (at, step) in steps.iter().enumerate() {
        let index = if let TemplateValue::Number(number) = step { number.as_u64() } else { None };
        let index = index.and_then(|index| usize::try_from(index).ok());
        let next = match (found, step, index) {
            (TemplateValue::Map(fields), TemplateValue::String(key), _) => fields.get(key),
            (TemplateValue::Array(items), _, Some(index)) => items.get(index),
            // An index into a string is a byte, and a byte has no elements.
            (TemplateValue::String(text), _, Some(index)) => {
                return Ok((index < text.len() && at + 1 == steps.len()).into());
            }
            _ => None,
        };
        let Some(next) = next else { return Ok(false.into()) };
        found = next;
    }
    Ok((!matches!(found, TemplateValue::Nil | TemplateValue::NoValue)).into())
}

/// `.data.password | base64decode`: decodes Base64 text.
fn base64decode(args: &[TemplateValue]) -> Result<TemplateValue, FuncError> {
    let [TemplateValue::String(text)] = args else {
        return Err(FuncError::Generic("base64decode: expected one string".to_owned()));
    };
    let bytes = STANDARD
        .decode(text.replace(['\r', '\n'], ""))
        .map_err(|error| FuncError::Generic(format!("base64 decode failed: {error}")))?;
    let text = String::from_utf8(bytes).map_err(|_| {
        FuncError::Generic(
            "base64decode: the value is not UTF-8: `-o jsonpath=… | base64 -d` prints the raw bytes"
                .to_owned(),
        )
    })?;
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use xebec_json::json;

    use super::*;

    fn pod() -> Value {
        json!({"kind": "Pod", "metadata": {"name": "web", "labels": {"app": "web", "example.com/tier": "front"}},
            "spec": {"priority": 7, "nodeName": null, "containers": [
                {"name": "a", "image": "nginx:1", "ports": [{"containerPort": 80}, {"containerPort": 443}]},
                {"name": "b", "image": "redis"}]},
            "status": {"big": 12_345_678_901_i64, "half": 1.5}})
    }

    fn print(text: &str) -> String {
        GoTemplate::parse(text).and_then(|template| template.print(&pod())).unwrap_or_else(|error| error)
    }

    /// The expected results are the output of kubectl for the same object.
    #[test]
    fn templates_print_what_kubectl_prints() {
        for (template, text) in [
            ("{{.metadata.name}}", "web"),
            ("{{range .spec.containers}}{{.name}}={{.image}} {{end}}", "a=nginx:1 b=redis "),
            ("{{range $i, $c := .spec.containers}}{{if $i}}, {{end}}{{$i}}:{{$c.name}}{{end}}", "0:a, 1:b"),
            ("{{- range .spec.containers -}}  {{ .name }}  {{- end -}}", "ab"),
            (r#"{{index .metadata.labels "example.com/tier"}} {{len .spec.containers}}"#, "front 2"),
            ("{{(index .spec.containers 1).name}}", "b"),
            (
                r#"{{exists . "metadata" "labels"}} {{exists . "metadata" "x"}} {{exists .x "y"}}"#,
                "true false false",
            ),
            (r#"{{exists .spec.containers 5}} {{exists .spec.containers 1 "name"}}"#, "false true"),
            (r#"{{exists .metadata.name "x"}} {{exists . "spec" "nodeName"}}"#, "false false"),
            ("{{.metadata.labels}} {{.nothing}}", "map[app:web example.com/tier:front] <no value>"),
            ("{{.spec.nodeName}} {{.nothing.there}}", "<no value> <no value>"),
            (r#"{{"aGVsbG8=" | base64decode}}"#, "hello"),
            (
                r#"{{printf "%-6s|%5d|%05.2f|%q" .metadata.name .spec.priority .status.half .kind}}"#,
                "web   |    7|01.50|\"Pod\"",
            ),
            (r#"{{if and (gt .spec.priority 5) (eq .kind "Job" "Pod")}}yes{{else}}no{{end}}"#, "yes"),
            (
                r#"{{with .metadata}}{{.name}}{{end}}{{define "x"}}<{{.}}>{{end}}{{template "x" .kind}}"#,
                "web<Pod>",
            ),
            (r#"{{range .spec.containers}}{{if eq .name "b"}}{{break}}{{end}}{{.name}}{{end}}"#, "a"),
            ("{{.status.big}}", "12345678901"),
            (
                r#"{{range .spec.containers}}{{range .ports}}{{.containerPort}}{{"\n"}}{{else}}none{{end}}{{end}}"#,
                "80\n443\nnone",
            ),
            ("{{$x := 5}}{{range .spec.containers}}{{$x = len .name}}{{end}}{{$x}}", "1"),
            (r#"{{/* nothing */}}{{ .kind | printf "%s-%s" "a" | len }}"#, "5"),
        ] {
            assert_eq!(print(template), text, "{template}");
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (template, expected) in [
            ("{{.metadata.name", "unclosed"),
            ("{{nofunc 1}}", "nofunc"),
            ("{{.metadata.name.x}}", "fields"),
            (r#"{{base64decode "!"}}"#, "base64 decode failed"),
            (r#"{{base64decode "/w=="}}"#, "the value is not UTF-8"),
        ] {
            let error = print(template);
            assert!(error.contains(expected), "{template}: {error}");
        }
    }

    proptest! {
        #[test]
        fn never_panics(text in r#"(\{\{-? ?(range|if|end|else|with|\.|\$x|:=|len|index|"a"|1|\||\(|\)| ){0,6} ?-?\}\}|[a-z{}]){0,6}"#) {
            let _ = GoTemplate::parse(&text).map(|template| template.print(&pod()));
        }
    }
}
