//! Splitting and parsing texts with several documents.

use super::*;

fn summarize(text: &str) -> Vec<String> {
    let format_document = |parsed: ParsedDocument| match parsed {
        Ok((position, object)) => format!("{position}: {}", String::from_utf8_lossy(&object.to_json())),
        Err((position, message)) => format!("{position}: error: {message}"),
    };
    ParsedManifest::parse("f", text).objects.into_iter().map(format_document).collect()
}

#[test]
fn an_invalid_document_does_not_affect_the_others() {
    let text = "# only words\n---\na: 1\n---\n\n---\nb:\n  c: [1,\n---\nd: 'yes'\ne: 0.5\n--- \n- 1\n";
    assert_eq!(
        summarize(text),
        [
            "f: document 1 (line 3): {\"a\":1}",
            "f: document 2 (line 9): error: did not find expected node content",
            "f: document 3 (line 10): {\"d\":\"yes\",\"e\":0.5}",
            "f: document 4 (line 13): error: expected an object with apiVersion and kind, found a list",
        ]
    );
}

#[test]
fn splits_documents_at_every_form_of_separator() {
    let text = "%YAML 1.1\n--- # the first\na: 1\n--- {b: 2}\n---\t\n\u{feff}c: 3\n\u{feff}---\nd: |\n  ---\n  ----\n";
    assert_eq!(
        summarize(text),
        [
            "f: document 1 (line 3): {\"a\":1}",
            "f: document 2 (line 4): {\"b\":2}",
            "f: document 3 (line 6): {\"c\":3}",
            "f: document 4 (line 8): {\"d\":\"---\\n----\\n\"}",
        ]
    );
}

#[test]
fn reads_consecutive_json_objects() {
    let text = "# made by hand\n{\"a\": 1}{\n\"b\": \"\\ud83c\\udf89\u{85}\"}\n\n{\"c\": \"yes\"}\n---\n{\"d\": 010}\n---\n{e: yes, f: [1,],}\n";
    assert_eq!(
        summarize(text),
        [
            "f: document 1 (line 2): {\"a\":1}",
            "f: document 2 (line 2): {\"b\":\"🎉\u{85}\"}",
            "f: document 3 (line 5): {\"c\":\"yes\"}",
            // Valid YAML, but not valid JSON.
            "f: document 4 (line 7): {\"d\":8}",
            "f: document 5 (line 9): {\"e\":true,\"f\":[1]}",
        ]
    );
    assert_eq!(
        summarize("{\"a\": 1}\n{\"b\": 2\n\"c\": 3}\n"),
        [
            "f: document 1 (line 1): {\"a\":1}",
            "f: document 2 (line 3): error: invalid JSON: expected `,` or `}`"
        ]
    );
    assert_eq!(
        summarize("{\"a\": \"\\q\"}"),
        ["f: document 1 (line 1): error: invalid JSON: invalid escape"]
    );
}

#[test]
fn flattens_lists_of_every_kind() {
    let text = "kind: List\nitems:\n- {a: 1}\n- 2\n- {kind: List, items: [{b: 1}]}\n---\n\
        apiVersion: apps/v1\nkind: DeploymentList\nitems: [{a: 1}]\n---\n\
        apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleList\nitems: [{kind: Role}]\n---\n\
        apiVersion: example.com/v1\nkind: ShipList\nitems: [{a: 1}]\n---\nkind: List\nitems: null\n---\nkind: List\n";
    assert_eq!(
        summarize(text),
        [
            "f: document 1 (line 1): {\"a\":1}",
            "f: document 1 (line 1): error: items: expected objects, found a number",
            "f: document 1 (line 1): {\"b\":1}",
            "f: document 2 (line 7): {\"a\":1,\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\"}",
            "f: document 3 (line 11): {\"kind\":\"Role\"}",
            "f: document 4 (line 15): {\"a\":1,\"apiVersion\":\"example.com/v1\",\"kind\":\"Ship\"}",
            "f: document 6 (line 22): error: items: expected a list",
        ]
    );
}

#[test]
fn warns_about_duplicate_fields() {
    let documents = ParsedManifest::parse("f", "a: 1\n---\n\nb: {c: 1, c: 2}\n---\n{\"d\": 1, \"d\": 2}\n");
    assert_eq!(
        documents.warnings,
        [
            "f: document 2 (line 3): b.c appears twice: the last value is used",
            "f: document 3 (line 6): d appears twice: the last value is used",
        ]
    );
    assert_eq!(documents.objects.len(), 3);
}

#[test]
fn recognizes_markdown_and_templates() {
    assert_eq!(
        summarize(
            "```yaml\na: 1\n```\n---\na: {{ .Values.a }}\n---\n{{- if .Values.b }}\nb: 1\n{{- end }}\n---\nc: '{{d}}'\n"
        ),
        [
            "f: document 1 (line 1): error: found character that cannot start any token: lines that begin \
             with ``` are Markdown: remove them",
            "f: document 2 (line 5): error: a key must be a string, not a list or a map: {{…}} is template \
             syntax: render the file first, for example with `helm template`",
            "f: document 3 (line 7): error: did not find expected node content: {{…}} is template syntax: \
             render the file first, for example with `helm template`",
            "f: document 4 (line 11): {\"c\":\"{{d}}\"}",
        ]
    );
}

#[test]
fn recognizes_web_pages() {
    let output = summarize("\n<!DOCTYPE html>\n<html>…");
    assert_eq!(
        output,
        ["f: document 1 (line 1): error: this is a web page, not a manifest: use the URL of the raw file"]
    );
}
