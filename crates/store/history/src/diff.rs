//! Compares two versions of an object for a reader: field by field, with list items matched by their names.

#![allow(clippy::disallowed_methods, reason = "compares JSON of any shape")]

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_json::{Map, Value};
use xebec_model::object::metadata::ANNOTATIONS;

use crate::answers::{FieldChange, ObjectDiff};

const MAX_FIELDS: usize = 20;
const MAX_TEXT_BYTES: usize = 200;
/// A value up to this length is shown whole.
const SHORT_BYTES: usize = 80;
/// The most that is shown on each side of the difference in a longer one.
const CONTEXT_BYTES: usize = 30;

type Members<'a> = BTreeMap<&'a str, &'a Value>;

pub(crate) fn compare(before: Object, after: Object) -> ObjectDiff {
    let [before, after] = [before, after].map(|mut object| {
        ANNOTATIONS.remove_key(&mut object, LAST_APPLIED);
        if ANNOTATIONS.get(&object).is_empty() {
            ANNOTATIONS.remove(&mut object);
        }
        object.into_value()
    });
    let mut diff = ObjectDiff::default();
    diff.add(String::new(), Some(&before), Some(&after));
    diff
}

impl ObjectDiff {
    fn add(&mut self, path: String, before: Option<&Value>, after: Option<&Value>) {
        if before == after {
            return;
        }
        let path = shorten(path, MAX_TEXT_BYTES);
        let known = self.count();
        let dot = if path.is_empty() { "" } else { "." };
        if let [Some(before), Some(after)] = [before, after].map(fields) {
            self.add_members(&before, &after, &|key| format!("{path}{dot}{key}"));
        } else if let [Some(before), Some(after)] = [before, after].map(named_items) {
            self.add_members(&before, &after, &|name| format!("{path}[{name}]"));
        } else if let (Some(Value::Array(before)), Some(Value::Array(after))) = (before, after)
            && before.len() == after.len()
        {
            for (index, (before, after)) in before.iter().zip(after).enumerate() {
                self.add(format!("{path}[{index}]"), Some(before), Some(after));
            }
        }
        // No part differs, so show the whole value: a scalar, a new empty map, or a list in another order.
        if self.count() == known {
            self.add_whole(path, before, after);
        }
    }

    fn add_members(&mut self, before: &Members<'_>, after: &Members<'_>, path: &dyn Fn(&str) -> String) {
        for key in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
            let path = path(key);
            let before = before.get(key).copied();
            let after = after.get(key).copied();
            if path.ends_with(']') && before.is_some() != after.is_some() {
                self.add_whole(shorten(path, MAX_TEXT_BYTES), before, after);
            } else {
                self.add(path, before, after);
            }
        }
    }

    fn add_whole(&mut self, path: String, before: Option<&Value>, after: Option<&Value>) {
        if self.fields.len() == MAX_FIELDS {
            self.more_fields += 1;
            return;
        }
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let old = before.map(text);
        let new = after.map(text);
        let before = old.as_ref().map(|old| excerpt(old, new.as_deref().unwrap_or_default()));
        let after = new.as_ref().map(|new| excerpt(new, old.as_deref().unwrap_or_default()));
        self.fields.push(FieldChange { path, before, after });
    }

    fn count(&self) -> usize {
        self.fields.len() + self.more_fields
    }
}

/// The fields of a map. A missing value is an empty one.
fn fields(value: Option<&Value>) -> Option<Members<'_>> {
    let Some(value) = value else { return Some(Members::new()) };
    value.as_object().map(Map::iter).map(|fields| fields.map(|(key, value)| (key.as_str(), value)).collect())
}

/// The items of a list in which each has a name of its own.
fn named_items(value: Option<&Value>) -> Option<Members<'_>> {
    let Some(value) = value else { return Some(Members::new()) };
    let items = value.as_array()?;
    let named: Members<'_> =
        items.iter().map_while(|item| Some((item.get("name")?.as_str()?, item))).collect();
    (named.len() == items.len()).then_some(named)
}

/// The part of `text` in which it differs from `other`, with some more of those lines.
fn excerpt(text: &str, other: &str) -> String {
    if text.len() <= SHORT_BYTES && !text.contains('\n') {
        return text.to_owned();
    }
    let same = |(one, other): &(u8, u8)| one == other;
    let start = text.floor_char_boundary(text.bytes().zip(other.bytes()).take_while(same).count());
    let suffix = text[start..].bytes().rev().zip(other[start..].bytes().rev()).take_while(same).count();
    let end = text.ceil_char_boundary(text.len() - suffix);
    let line_start = text[..start].rfind('\n').map_or(0, |index| index + 1);
    let line_end = text[end..].find('\n').map_or(text.len(), |index| end + index);
    let from = line_start.max(text.floor_char_boundary(start.saturating_sub(CONTEXT_BYTES)));
    let to = line_end.min(text.ceil_char_boundary(end + CONTEXT_BYTES));
    let mark = |is_cut| if is_cut { "…" } else { "" };
    shorten(format!("{}{}{}", mark(from > 0), &text[from..to], mark(to < text.len())), MAX_TEXT_BYTES)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;

    #[test]
    fn a_diff_shows_only_what_differs() {
        let long = |middle: &str| format!("{0}{middle}{0}", "€".repeat(40));
        let before = json!({"file": "a = 1\nb = 2\nc = 3\n", "long": long("ä"), "args": ["x", "y"],
            "env": [{"name": "A", "value": "1"}], "order": [{"name": "a"}, {"name": "b"}], "gone": {"a": 1}});
        let after = json!({"file": "a = 1\nb = 22\nc = 3\n", "long": long("ö"), "args": ["x", "z"], "empty": {},
            "env": [{"name": "B", "value": ""}, {"name": "A", "value": "2"}], "order": [{"name": "b"}, {"name": "a"}],
            "metadata": {"annotations": {LAST_APPLIED: "{}"}, "labels": {"a": "b"}}});
        let diff = compare(Object::from_typed(&before), Object::from_typed(&after));
        let text = |value: Option<String>| value.unwrap_or("-".into());
        let lines = diff
            .fields
            .into_iter()
            .map(|it| format!("{}: {} > {}\n", it.path, text(it.before), text(it.after)));
        expect![[r#"
            args[1]: y > z
            empty: - > {}
            env[A].value: 1 > 2
            env[B]: - > {"name":"B","value":""}
            file: …b = 2… > …b = 22…
            gone.a: 1 > -
            long: …€€€€€€€€€€ä€€€€€€€€€€… > …€€€€€€€€€€ö€€€€€€€€€€…
            metadata.labels.a: - > b
            order: [{"name":"a"},{"name":"b"}] > [{"name":"b"},{"name":"a"}]
        "#]]
        .assert_eq(&lines.collect::<String>());
    }

    #[test]
    fn a_diff_is_bounded() {
        let many =
            Object::from_map((0..100).map(|key| (format!("{key:0>999}"), json!("x".repeat(999)))).collect());
        let diff = compare(Object::default(), many);
        assert_eq!((diff.fields.len(), diff.more_fields), (20, 80));
        assert!(json!(diff).to_string().len() < 10_000);
    }
}
