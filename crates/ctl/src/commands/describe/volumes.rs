//! Describes the volumes of a pod or of a pod template.

use serde_json::Value;

use super::page::{DescriptionPage, scalar};

/// Describes a list of volumes.
pub(super) fn describe(volumes: Option<&Value>, page: &mut DescriptionPage) {
    let volumes = volumes.and_then(Value::as_array).into_iter().flatten();
    let lines: Vec<String> = volumes.map(volume).collect();
    page.optional("Volumes", lines.join("\n"));
}

/// A volume as `data: persistentVolumeClaim claimName=data`.
fn volume(volume: &Value) -> String {
    let sources = volume.as_object().into_iter().flatten().filter(|(key, _)| *key != "name");
    let sources: Vec<String> = sources.map(|(kind, source)| format_source(kind, source)).collect();
    let sources = if sources.is_empty() { "none".to_owned() } else { sources.join("; ") };
    format!("{}: {sources}", scalar(volume.get("name")))
}

fn format_source(kind: &str, source: &Value) -> String {
    // A projected volume has several sources.
    if let Some(parts) = source.get("sources").and_then(Value::as_array) {
        let parts = parts.iter().filter_map(Value::as_object).flatten();
        let parts: Vec<String> = parts.map(|(kind, source)| format_source(kind, source)).collect();
        return format!("{kind} of {}", parts.join("; "));
    }
    let mut text = kind.to_owned();
    for (key, value) in source.as_object().into_iter().flatten() {
        let value = match value {
            Value::Array(items) => format_keys(items),
            other => scalar(Some(other)),
        };
        if !value.is_empty() {
            text.push_str(&format!(" {key}={value}"));
        }
    }
    text
}

/// The keys that become files, with their paths.
fn format_keys(items: &[Value]) -> String {
    let items = items.iter().map(|item| {
        let key = ["key", "path"].map(|field| scalar(item.get(field)));
        key.into_iter().filter(|text| !text.is_empty()).collect::<Vec<_>>().join(":")
    });
    items.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    #[test]
    fn describes_the_source_of_each_volume() {
        let volumes = json!([
            {"name": "data", "persistentVolumeClaim": {"claimName": "data", "readOnly": true}},
            {"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}},
            {"name": "tls", "secret": {"secretName": "web-tls", "items": [{"key": "tls.crt", "path": "a.crt"}]}},
            {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}, {"configMap": {"name": "ca"}}]}},
        ]);
        let mut page = DescriptionPage::default();
        describe(Some(&volumes), &mut page);
        expect![[r#"
            Volumes:                data: persistentVolumeClaim claimName=data readOnly=true
                                    tmp: emptyDir sizeLimit=1Gi
                                    tls: secret items=tls.crt:a.crt secretName=web-tls
                                    token: projected of serviceAccountToken path=token; configMap name=ca
        "#]]
        .assert_eq(&page.finish());
    }
}
