//! Describes the volumes of a pod or of a pod template.

use xebec_json::Value;
use xebec_model::{Volume, key_to_path, projected_volume_source, volume};

use super::page::{DescriptionPage, join, scalar};

/// Describes a list of volumes.
pub(super) fn describe<'a>(volumes: impl Iterator<Item = &'a Volume>, page: &mut DescriptionPage) {
    page.optional("Volumes", join(volumes.map(volume), "\n"));
}

/// A volume as `data: persistentVolumeClaim claimName=data`.
fn volume(volume: &Volume) -> String {
    let sources =
        volume.json().as_object().into_iter().flatten().filter(|(key, _)| *key != volume::NAME.name());
    let sources: Vec<String> = sources.map(|(kind, source)| format_source(kind, source)).collect();
    let sources = if sources.is_empty() { "none".to_owned() } else { sources.join("; ") };
    format!("{}: {sources}", volume::NAME.get(volume))
}

fn format_source(kind: &str, source: &Value) -> String {
    // A projected volume has several sources.
    if let Some(parts) = projected_volume_source::SOURCES.in_json().find(source) {
        let parts = parts.filter_map(|part| part.json().as_object()).flatten();
        return format!("{kind} of {}", join(parts.map(|(kind, source)| format_source(kind, source)), "; "));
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
        let texts = [key_to_path::KEY, key_to_path::PATH].map(|field| field.in_json().non_empty(item));
        join(texts.into_iter().flatten(), ":")
    });
    join(items, ",")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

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
        describe(volumes.as_array().expect("a list").iter().map(Volume::from_json), &mut page);
        expect![[r#"
            Volumes:                data: persistentVolumeClaim claimName=data readOnly=true
                                    tmp: emptyDir sizeLimit=1Gi
                                    tls: secret items=tls.crt:a.crt secretName=web-tls
                                    token: projected of serviceAccountToken path=token; configMap name=ca
        "#]]
        .assert_eq(&page.finish());
    }
}
