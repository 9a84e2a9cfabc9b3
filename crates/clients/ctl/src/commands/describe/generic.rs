//! Describes objects of any kind: the metadata, then every field, indented. Values of Secrets are shown as
//! sizes.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{config_map, object, secret};

use super::page::{DescriptionPage, scalar};

/// Describes an object.
pub(super) fn describe(object: &Object, page: &mut DescriptionPage) {
    page.metadata(object);
    let is_secret = object.kind() == "Secret";
    let is_config = object.kind() == "ConfigMap";
    let common_fields = [object::METADATA.name(), object::KIND.name(), object::API_VERSION.name()];
    for (key, value) in object.as_map() {
        match key.as_str() {
            key if common_fields.contains(&key) => {}
            key if is_secret && key == secret::DATA.name() => entry_sizes("Data", true, value, page),
            key if is_secret && key == secret::STRING_DATA.name() => entry_sizes("Data", false, value, page),
            key if is_config && key == config_map::DATA.name() => text_entries(value, page),
            key if is_config && key == config_map::BINARY_DATA.name() => {
                entry_sizes("Binary Data", true, value, page)
            }
            _ => self::value(&field_title(key), value, page),
        }
    }
}

/// The entries of a ConfigMap, under their unchanged keys.
fn text_entries(data: &Value, page: &mut DescriptionPage) {
    page.section("Data", |page| {
        for (name, value) in data.as_object().into_iter().flatten() {
            page.field(name, scalar(Some(value)));
        }
    });
}

fn entry_sizes(heading: &str, is_encoded: bool, data: &Value, page: &mut DescriptionPage) {
    page.section(heading, |page| {
        for (name, value) in data.as_object().into_iter().flatten() {
            let text = value.as_str().unwrap_or_default();
            let length =
                if is_encoded { STANDARD.decode(text).map_or(0, |bytes| bytes.len()) } else { text.len() };
            page.line(format!("{name}: {length} bytes"));
        }
    });
}

/// A value and everything below it.
#[allow(clippy::disallowed_methods, reason = "the value may belong to any kind")]
pub(super) fn value(name: &str, value: &Value, page: &mut DescriptionPage) {
    match value {
        Value::Object(map) if map.is_empty() => page.field(name, "{}"),
        Value::Object(map) => page.section(name, |page| {
            for (key, inner) in map {
                self::value(&field_title(key), inner, page);
            }
        }),
        Value::Array(items) if items.iter().all(|item| !item.is_object() && !item.is_array()) => {
            let items: Vec<String> = items.iter().map(|item| scalar(Some(item))).collect();
            page.field(name, items.join(", "));
        }
        Value::Array(items) => page.section(name, |page| {
            for (index, item) in items.iter().enumerate() {
                let item_name = item.get("name").or_else(|| item.get("type")).and_then(Value::as_str);
                let item_name = item_name.filter(|name| !name.is_empty());
                self::value(&item_name.map_or_else(|| (index + 1).to_string(), str::to_owned), item, page);
            }
        }),
        _ => page.field(name, scalar(Some(value))),
    }
}

/// Formats a field name as a title: `nodeSelector` becomes `Node Selector`. Keys that are not identifiers
/// stay unchanged.
fn field_title(key: &str) -> String {
    if key.is_empty() || !key.chars().all(|c| c.is_ascii_alphanumeric()) {
        return key.to_owned();
    }
    let mut title = String::new();
    let mut after_capital = true;
    for (index, letter) in key.chars().enumerate() {
        if index == 0 {
            title.extend(letter.to_uppercase());
            continue;
        }
        if letter.is_ascii_uppercase() && !after_capital {
            title.push(' ');
        }
        after_capital = letter.is_ascii_uppercase();
        title.push(letter);
    }
    title
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;

    fn described(value: &Value) -> String {
        let object = Object::from_json(value.to_string().as_bytes()).expect("valid object");
        let mut page = DescriptionPage::default();
        describe(&object, &mut page);
        page.finish()
    }

    #[test]
    fn describes_sizes_but_not_values_of_secrets() {
        let last = json!({"data": {"password": "dGhyZWUtbWFzdHM="}}).to_string();
        let text = described(&json!({
            "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
            "metadata": {"name": "redis", "namespace": "default",
                "annotations": {"kubectl.kubernetes.io/last-applied-configuration": last, "note": "mine"}},
            "data": {"password": "dGhyZWUtbWFzdHM="},
        }));
        expect![[r#"
            Name:                   redis
            Namespace:              default
            Labels:                 <none>
            Annotations:            note=mine
            Data:
              password: 11 bytes
            Type:                   Opaque
        "#]]
        .assert_eq(&text);
    }

    #[test]
    fn escapes_control_characters_in_values() {
        let text = described(&json!({
            "kind": "ConfigMap", "metadata": {"name": "x", "annotations": {"note": "\u{1b}[2Jgone"}},
            "data": {"banner": "one\n\u{1b}]0;title\u{7}two"},
        }));
        expect![[r#"
            Name:                   x
            Labels:                 <none>
            Annotations:            note=^[[2Jgone
            Data:
              banner:               one
                                    ^[]0;title^Gtwo
        "#]]
        .assert_eq(&text);
    }

    #[test]
    fn describes_any_kind() {
        let text = described(&json!({
            "apiVersion": "x/v1", "kind": "Ship", "metadata": {"name": "x", "labels": {"a": "b", "c": "d"}},
            "spec": {"mastCount": 3, "crew": [{"name": "Ann", "age": 30}], "ports": ["a", "b"], "hold": {}},
        }));
        expect![[r#"
            Name:                   x
            Labels:                 a=b
                                    c=d
            Annotations:            <none>
            Spec:
              Crew:
                Ann:
                  Age:              30
                  Name:             Ann
              Hold:                 {}
              Mast Count:           3
              Ports:                a, b
        "#]]
        .assert_eq(&text);
    }
}
