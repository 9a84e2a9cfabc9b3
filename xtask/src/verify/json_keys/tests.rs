//! Small sources against the real tables.

use std::path::Path;
use std::sync::LazyLock;

use super::*;

static TYPES: LazyLock<TypeTable> =
    LazyLock::new(|| TypeTable::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).expect("the tables"));

fn violations(path: &str, text: &str) -> Vec<String> {
    find_violations(&SourceFile { path: path.to_owned(), text: text.to_owned() }, &TYPES).expect("Rust")
}

#[track_caller]
fn assert_misfits(text: &str, keys: &[&str]) {
    let found = violations("crates/a.rs", text);
    assert_eq!(Vec::from_iter(found.iter().map(|line| line.split('"').nth(1).unwrap_or(line))), keys);
}

#[test]
fn a_misspelled_key_is_found_at_any_depth() {
    assert_misfits(r#"json!({"spec": {"containers": [{"name": a, "image": b}]}})"#, &[]);
    assert_misfits(r#"json!({"spec": {"containers": [{"name": a, "imag": b}]}})"#, &["imag"]);
    assert_misfits(r#"xebec_json::json!([{"hostIp": a}])"#, &["hostIp"]);
    assert_misfits(r#"json!({"podIPs": all.map(|ip| json!({"pi": ip}))})"#, &["pi"]);
    assert_misfits(r#"json!({"oldObject": {"metadata": {"nmae": a}}})"#, &["nmae"]);
}

#[test]
fn known_keys_must_fit_one_type() {
    assert_misfits(r#"json!({"containerPort": 1, "hostPort": 2, "nodePort": 3})"#, &["nodePort"]);
    assert_misfits(r#"json!({"metadata": {"name": a, "replicas": 1}})"#, &["replicas"]);
    assert_misfits(r#"json!({"spec": {"containers": {"image": a}}})"#, &["image"]);
    assert_misfits(r#"json!({"spec": {"mountPath": a}})"#, &["mountPath"]);
}

#[test]
fn a_kind_selects_the_type_except_in_a_reference() {
    assert_misfits(r#"json!({"kind": "Deployment", "spec": {"replicas": 1}})"#, &[]);
    assert_misfits(r#"json!({"kind": "Pod", "spec": {"replicas": 1}})"#, &["replicas"]);
    assert_misfits(r#"json!({"kind": "Pod", "name": a, "uid": b})"#, &[]);
}

#[test]
fn the_keys_of_a_map_are_free_but_not_those_of_its_values() {
    assert_misfits(r#"json!({"metadata": {"labels": {"tier": a, well_known::ZONE: b}}})"#, &[]);
    assert_misfits(r#"json!({"properties": {"color": {"tpye": a}}})"#, &["tpye"]);
    assert_misfits(r#"json!({keys::SOURCE: {"nmae": a}})"#, &["nmae"]);
}

#[test]
fn expressions_hide_no_key() {
    assert_misfits(r#"json!({"labels": Map::<K, V>::new(), "nmae":&a})"#, &["nmae"]);
    assert_misfits(r#"json!({"uid": if a { "}" } else { b }, r"nmae": '"',})"#, &["nmae"]);
}

#[test]
fn comments_strings_and_tests_are_not_checked() {
    assert_misfits(r#"/* json!({"x": 1}) */ f("json!({\"x\": 1})")"#, &[]);
    assert_misfits(r#"#[cfg(test)] mod tests { json!({"x": 1}) } fn f() { json!({"y": 1}) }"#, &["y"]);
    assert_misfits(r#"#[cfg(test)] mod tests; fn f() { json!({"y": 1}) }"#, &["y"]);
    assert_eq!(violations("crates/a/tests.rs", r#"json!({"x": 1})"#), [""; 0]);
}

#[test]
fn an_exemption_covers_one_literal_and_must_be_needed() {
    let text = r#"// Unchecked keys: labels.
        json!({"x": 1});
        json!({"y": 1});
        // Unchecked keys: a name.
        json!({"name": 1});
        // Unchecked keys: nothing."#;
    assert_eq!(
        violations("crates/a.rs", text),
        [
            "crates/a.rs:3: no type has the key \"y\" in this place",
            "crates/a.rs:4: no literal needs this exemption: remove it",
            "crates/a.rs:6: no literal needs this exemption: remove it",
        ]
    );
    assert_misfits(&format!("// Unchecked keys in this file: OCI.\n{text}"), &[]);
}
