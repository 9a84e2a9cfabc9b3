//! YAML as users write it, with the values that kubectl reads.

use proptest::prelude::*;
use xebec_json::json;

use super::*;
use crate::schema_table;

const MAX_BYTES: usize = 3 << 20;

fn read(text: &str) -> xebec_json::Value {
    parse(text, None, MAX_BYTES).unwrap_or_else(|error| panic!("{text}: {error}")).value
}

fn parse_error(text: &str) -> String {
    parse(text, None, MAX_BYTES).expect_err(text).to_string()
}

#[test]
fn yaml_styles_are_parsed() {
    let text = "a: 1\nb: -2\nc: 1.5\nd: true\ne: ~\nf: [x, 'y', \"z\"]\n1: {true: a}\ng: |\n  two\n  lines\nh: >-\n  one\n  line\n";
    let value = json!({"a": 1, "b": -2, "c": 1.5, "d": true, "e": null, "f": ["x", "y", "z"], "1": {"true": "a"},
        "g": "two\nlines\n", "h": "one line"});
    assert_eq!(read(text), value);
    assert_eq!(read("# nothing\n"), json!(null));
    assert_eq!(read("\u{feff}---\na: 1\n...\n"), json!({"a": 1}));
    assert_eq!(
        read("a: !!str 12\nb: !!int '3'\nc: !foo bar\nd: !!binary aGk=\ne: ! 1"),
        json!({"a": "12", "b": 3, "c": "bar", "d": "hi", "e": "1"})
    );
}

#[test]
fn anchors_are_copied_and_merged() {
    assert_eq!(
        read("base: &b {a: [1, 2]}\ncopy: *b\nagain: [*b, *b]\n"),
        json!({"base": {"a": [1, 2]}, "copy": {"a": [1, 2]}, "again": [{"a": [1, 2]}, {"a": [1, 2]}]})
    );
    let text = "x: &x {k: v, z: 0}\ny: &y {z: 1, <<: *x}\nw: {<<: [*y, {z: 2, u: 3}], k: w}\n'<<': text\n";
    assert_eq!(
        read(text),
        json!({"x": {"k": "v", "z": 0}, "y": {"k": "v", "z": 1}, "w": {"k": "w", "z": 1, "u": 3},
        "<<": "text"})
    );
}

#[test]
fn booleans_and_numbers_follow_yaml_1_1_except_in_string_fields() {
    let text = "
apiVersion: v1
kind: Pod
metadata: {name: no, annotations: {a: yes, b: 010, c: 1_000}}
spec:
  hostNetwork: no
  hostPID: Off
  priority: 010
  terminationGracePeriodSeconds: 1_000
  activeDeadlineSeconds: 1e3
  volumes: [{secret: {secretName: 0123, defaultMode: 0400, items: [{key: on, mode: 0644}]}}]
  containers:
  - {name: y, args: [on, 'off', 010], ports: [{containerPort: 0x50}], stdin: On}
    ";
    let pod = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "no", "annotations": {"a": "yes", "b": "010", "c": "1_000"}},
        "spec": {"hostNetwork": false, "hostPID": false, "priority": 8, "terminationGracePeriodSeconds": 1000,
            "activeDeadlineSeconds": 1000,
            "volumes": [{"secret": {"secretName": "0123", "defaultMode": 256, "items": [{"key": "on", "mode": 420}]}}],
            "containers": [{"name": "y", "args": ["on", "off", "010"], "ports": [{"containerPort": 80}], "stdin": true}]}});
    assert_eq!(read(text), pod);
}

#[test]
fn ports_and_quantities_are_never_booleans() {
    let text = "
apiVersion: v1
kind: Service
spec: {ports: [{name: on, port: 0_80, targetPort: on}, {port: 81, targetPort: 010}]}";
    let ports = json!([{"name": "on", "port": 80, "targetPort": "on"}, {"port": 81, "targetPort": 8}]);
    assert_eq!(read(text)["spec"]["ports"], ports);
}

#[test]
fn lists_and_bodies_without_a_kind_are_typed() {
    let map = "{metadata: {name: a}, immutable: yes, data: {a: yes}}";
    let value = json!({"metadata": {"name": "a"}, "immutable": true, "data": {"a": "yes"}});
    assert_eq!(
        parse(map, schema_table::for_kind("v1", "ConfigMap"), MAX_BYTES).map(|it| it.value),
        Ok(value.clone())
    );
    let list = format!("{{apiVersion: v1, kind: ConfigMapList, items: [{map}]}}");
    assert_eq!(read(&list)["items"], json!([value]));
    let list = "{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: ConfigMap, immutable: no, data: {a: no}}]}";
    assert_eq!(read(list)["items"][0]["data"], json!({"a": "no"}));
    assert_eq!(read(list)["items"][0]["immutable"], json!(false));
    // In unknown fields, every scalar has the value that kubectl gives it.
    assert_eq!(
        read("{apiVersion: example.com/v1, kind: Ship, spec: {sails: yes}}")["spec"],
        json!({"sails": true})
    );
}

#[test]
fn escaped_single_quotes_are_accepted() {
    let text = r#"
a: "it\'s"
b: 'it\''s'
c: it\'s
d: "\\\'\\'"
"e\'": |
  it\'s
f: 'end\'
"#;
    assert_eq!(
        read(text),
        json!({"a": "it's", "b": r"it\'s", "c": r"it\'s", "d": r"\'\'", "e'": "it\\'s\n", "f": r"end\"})
    );
    assert_eq!(read("a: it\\"), json!({"a": "it\\"}));
    assert_eq!(parse_error("a: \"\\q\""), "found unknown escape character at line 1");
}

#[test]
fn documents_may_end_without_a_line_end() {
    for (text, value) in [
        ("a: |\n  b", "b"),
        ("a: |\n  b\n", "b\n"),
        ("a: |\n  b\n  ", "b\n"),
        ("a: |+\n  b\n\n", "b\n\n"),
        ("a: >-\n  b\n  c", "b c"),
        ("a: >\n  b\n\n  c", "b\nc"),
        ("a: |\n  b\n# c", "b\n"),
        ("a: |\n  b # c", "b # c"),
        ("a: |", ""),
        ("a: 'b'", "b"),
    ] {
        assert_eq!(read(text), json!({"a": value}), "{text:?}");
    }
    for text in ["a: \"\\", "a: \"b\\\\\\", "a: 'b", "a: [b", "a: {b"] {
        assert!(parse(text, None, MAX_BYTES).is_err(), "{text}");
    }
}

#[test]
fn duplicate_fields_are_reported_and_the_last_one_wins() {
    let text = "{a: 1, a: 2, b: [{c: 1}, {c: 1, c: null}], d: {e/f: {}, e/f: {g: 1, g: 2}}}";
    let parsed = parse(text, None, MAX_BYTES).expect("YAML");
    assert_eq!(parsed.duplicates, ["a", "b[1].c", "d.e/f", "d.e/f.g"]);
    assert_eq!(parsed.value, json!({"a": 2, "b": [{"c": 1}, {"c": null}], "d": {"e/f": {"g": 2}}}));
}

#[test]
fn errors_name_the_line() {
    for (text, output) in [
        ("a: b: c", "mapping values are not allowed in this context at line 1"),
        ("a: 1\n---\nb: 2\n", "expected one document, found another at line 2"),
        ("a: *nowhere", "*nowhere: there is no anchor &nowhere before it at line 1"),
        ("a: &a [*a]", "*a: there is no anchor &a before it at line 1"),
        ("a: 1\n[b]: 2", "a key must be a string, not a list or a map at line 2"),
        ("a: 1\nb: .inf", "JSON cannot represent the number .inf: quote it to make it a string at line 2"),
        ("a: !!int x", "\"x\" is not a valid !!int at line 1"),
        ("a: 1\n<<: 2", "<<: expected a map, or a list of maps, to merge at line 2"),
        (
            "a: 1\nb: \"\u{1}\"",
            "control characters are not allowed: write U+0001 as \"\\u0001\" in double quotes at line 2",
        ),
        ("a:\n\tb: 1", "found character that cannot start any token: indent with spaces, not tabs at line 2"),
        (
            "a: 1\nname:\u{a0}web\nb: 2",
            "could not find expected ':': it has a non-breaking space (U+00A0): write a space at line 3",
        ),
        (
            "a: 1\n\u{a0}\u{a0}name: web",
            "\"\\u{a0}\\u{a0}name\" is not a valid key: it has a non-breaking space (U+00A0): write a space at line 2",
        ),
        (
            "apiVersion: v1\nkind: Pod\nmetadata:\n  name:\u{a0}web\n",
            "\"name:\\u{a0}web\" is parsed as a single string: it has a non-breaking space (U+00A0): write a space at line 4",
        ),
    ] {
        assert_eq!(parse_error(text), output, "{text}");
    }
    assert_eq!(parse_error("[!a,b]"), "write a space between a tag (`!…`) and a comma");
    let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
    assert_eq!(parse_error(&deep), "more than 128 levels of nested lists and maps at line 1");
}

#[test]
fn aliases_expand_in_proportion_to_the_document() {
    let levels = |first: &str, next: fn(String) -> String, count: usize| {
        let aliases = |level: usize| vec![format!("*l{}", level - 1); 10].join(",");
        let rest: String = (1..=count).map(|n| format!("l{n}: &l{n} {}\n", next(aliases(n)))).collect();
        format!("l0: &l0 {first}\n{rest}")
    };
    let long = "x".repeat(100_000);
    for (what, bomb) in [
        ("less than a megabyte of JSON", levels("{a: 1}", |all| format!("[{all}]"), 4)),
        ("merges of nothing", levels("{}", |all| format!("{{<<: [{all}]}}"), 20)),
        ("keys", format!("a: &a {long}\nb: {{<<: [{}]}}", "{*a : 1},".repeat(20_000))),
        ("tags", format!("%TAG !e! tag:{long}\n---\n[{}]", "!e!a 1,".repeat(20_000))),
        ("maps", format!("[{}]", "{a},".repeat(200_000))),
    ] {
        assert!(parse(&bomb, None, MAX_BYTES).expect_err(what).is_too_large, "{what}");
    }
    let directives: String = (0..65).map(|n| format!("%TAG !e{n}! tag:a\n")).collect();
    let refused = parse(&format!("{directives}---\na"), None, MAX_BYTES).expect_err("too many");
    assert_eq!(refused.message, "more than 64 %TAG directives");

    let shared = format!("env: &env [{}]\nuses: [{}]", "{name: A, value: b},".repeat(30), "*env,".repeat(60));
    assert!(parse(&shared, None, MAX_BYTES).is_ok());
}

#[test]
fn size_of_aliases_is_checked_before_expansion() {
    let text = "x".repeat(1 << 20);
    let aliases = "*a, ".repeat(600_000);
    let below = |level: usize| vec![format!("*l{}", level - 1); 30].join(", ");
    let nested: String = (1..9).map(|level| format!("l{level}: &l{level} [{}]\n", below(level))).collect();
    let merged = format!("a: &a {{{}}}\nb: {{<<: [{aliases}]}}\n", "k: 1, ".repeat(1000));
    for bomb in [
        format!("a: &a {text}\nb: [{aliases}]\n"),
        format!("a: &a {{k: {text}}}\nb: [{aliases}]\n"),
        format!("l0: &l0 [1, 2, 3]\n{nested}"),
        merged,
    ] {
        assert!(parse(&bomb, None, MAX_BYTES).expect_err("too large").is_too_large);
    }
    assert_eq!(parse("[&a xx, *a]", None, 12).map(|it| it.value), Ok(json!(["xx", "xx"])));
    assert!(parse("[&a xx, *a]", None, 11).is_err());
    let chain: String = (1..10_000).map(|level| format!("- &a{level} [*a{}]\n", level - 1)).collect();
    assert!(
        parse_error(&format!("- &a0 x\n{chain}"))
            .starts_with("more than 128 levels of nested lists and maps")
    );
}

#[test]
fn ambiguous_strings_are_quoted() {
    let value = json!({"a": "yes", "b": "010", "c": "1_000", "d": "null", "e": "web", "f": "two\nlines\n", "g": "",
        "h": "x\u{85}y", "i": "x \u{2028} y\n", "j": "\u{7f}", "k": "a\r\nb", "l": [1, 1.5, true, null], "m": {}, "n": []});
    let text = "a: 'yes'\nb: '010'\nc: '1_000'\nd: 'null'\ne: web\nf: |\n  two\n  lines\ng: ''\nh: \"x\\Ny\"\n\
        i: \"x \\L y\\n\"\nj: \"\\x7F\"\nk: \"a\\r\\nb\"\nl:\n- 1\n- 1.5\n- true\n- null\nm: {}\n'n': []\n";
    assert_eq!(to_string(&value), text);
}

fn value() -> impl Strategy<Value = xebec_json::Value> {
    let word = prop_oneof![
        ".{0,6}",
        "[a-z\n\r\t \u{85}\u{2028}\u{feff}'\"\\\\:#&*!|>%@`?-]{0,8}",
        "[0-9_.xeob+-]{1,6}",
        Just("no".to_owned()),
        Just("<<".to_owned()),
    ];
    let leaf = prop_oneof![
        Just(xebec_json::Value::Null),
        any::<bool>().prop_map(xebec_json::Value::from),
        any::<i64>().prop_map(xebec_json::Value::from),
        any::<u64>().prop_map(xebec_json::Value::from),
        word.clone().prop_map(xebec_json::Value::from),
    ];
    leaf.prop_recursive(4, 32, 4, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(xebec_json::Value::from),
            prop::collection::btree_map("[a-z0-9 ./<]{1,5}", inner, 0..4)
                .prop_map(|map| xebec_json::Value::Object(map.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn written_yaml_round_trips(value in value()) {
        let text = to_string(&value);
        prop_assert_eq!(parse(&text, None, MAX_BYTES).map(|it| it.value), Ok(value), "{}", text);
    }

    #[test]
    fn parsing_any_text_never_panics(text in "[a-z0-9{}\\[\\],:&*!'\"\\\\|>%@#?<~. \t\n-]{0,60}") {
        let _ = parse(&text, schema_table::for_kind("v1", "Pod"), MAX_BYTES);
    }
}
