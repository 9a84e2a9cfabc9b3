//! Paths and templates from kubectl's documentation.

use proptest::prelude::*;
use xebec_json::json;

use super::*;

fn pods() -> Value {
    json!({"kind": "List", "items": [
        {"metadata": {"name": "a", "labels": {"example.com/tier": "front"}}, "status": {"restarts": 2,
            "conditions": [{"type": "Ready", "status": "True"}, {"type": "Initialized", "status": "False"}]}},
        {"metadata": {"name": "b"}, "status": {"restarts": 0, "conditions": [{"type": "Ready", "status": "False"}]}},
        {"metadata": {"name": "c"}, "spec": {"on": true}},
    ]})
}

fn found(path: &str) -> String {
    JsonPath::parse(path).map_or_else(|error| error, |path| path.text(&pods()))
}

#[test]
fn finds_the_same_values_as_kubectl() {
    let cases = [
        ("{.kind}", "List"),
        ("kind", "List"),
        ("$.kind", "List"),
        (".items[*].metadata.name", "a b c"),
        (".items[0].metadata.name", "a"),
        (".items[-1].metadata.name", "c"),
        (".items[].metadata.name", "a"),
        (".items[0:2].metadata.name", "a b"),
        (".items[1:].metadata.name", "b c"),
        (".items[0,2].metadata.name", "a c"),
        (".items[0]['metadata']['name']", "a"),
        (".items[0].metadata['name', 'labels']", "a {\"example.com/tier\":\"front\"}"),
        (r".items[0].metadata.labels.example\.com/tier", "front"),
        ("..name", "a b c"),
        (".items[?(@.metadata.name==\"b\")].status.restarts", "0"),
        (".items[?(@.status.restarts>0)].metadata.name", "a"),
        (".items[?(@.spec.on==true)].metadata.name", "c"),
        (".items[?(@.spec)].metadata.name", "c"),
        (".items[*].status.conditions[?(@.type=='Ready')].status", "True False"),
        (".items[9].metadata.name", ""),
        (".nothing.there", ""),
        (".items[2].spec.*", "true"),
    ];
    for (path, expected) in cases {
        assert_eq!(found(path), expected, "{path}");
    }
}

#[test]
fn errors_name_the_position() {
    let cases = [
        (".items[", "\".items[\": unexpected end of input at character 8"),
        (".items[x]", "\".items[x]\": unexpected 'x' at character 8"),
        (".a b", "\".a b\": unexpected ' ' at character 3"),
        (".a[?(b)]", "\".a[?(b)]\": unexpected 'b' at character 6"),
        (".a[?(@.b==c)]", "\".a[?(@.b==c)]\": \"c\" is not a valid value: put it in quotes"),
        ("{.a}{.b}", "\"{.a}{.b}\": expected a single path, such as .metadata.name"),
    ];
    for (path, error) in cases {
        assert_eq!(found(path), error);
    }
    let deep = format!("{}@{}", ".a[?(@".repeat(40), ")]".repeat(40));
    assert!(JsonPath::parse(&deep).is_err());
}

#[test]
fn templates_print_text_and_ranges() {
    let print = |text: &str| JsonPathTemplate::parse(text).map_or_else(|error| error, |it| it.print(&pods()));
    assert_eq!(print("{.kind}: {.items[*].metadata.name}!"), "List: a b c!");
    assert_eq!(
        print(r#"{range .items[*]}{.metadata.name}{"\t"}{.status.restarts}{"\n"}{end}"#),
        "a\t2\nb\t0\nc\t\n"
    );
    assert_eq!(
        print("{range .items[*]}{range .status.conditions[*]}{.type},{end};{end}"),
        "Ready,Initialized,;Ready,;;"
    );
    assert_eq!(print(".kind"), "List");
    assert_eq!(print(r#"{"}"}{.kind}"#), "}List");
    assert_eq!(print("{range .items[*]}{.kind}"), "{range PATH} without an {end}");
    assert_eq!(print("{end}"), "{end} without a {range PATH} before it");
    assert_eq!(print("{.kind"), "\"{.kind\": unclosed brace");
}

#[test]
fn the_search_for_a_first_match_is_bounded() {
    let mut object = Object::default();
    object.set(&["a"], (0..64).fold(json!(1), |inner, _| json!([inner])));
    let first =
        |step: &str| JsonPath::parse(&format!(".a{}", step.repeat(64))).expect("a path").first(&object);
    assert_eq!(first("[0]"), Some(json!(1)));
    assert_eq!(first("[0,0]"), None);
}

proptest! {
    #[test]
    fn never_panics(text in r#"[\.\[\]\{\}\*@\$\?\(\)=!<>'" a-c0-3:,\\-]{0,40}"#) {
        let _ = JsonPath::parse(&text).map(|path| path.text(&pods()));
        let _ = JsonPathTemplate::parse(&text).map(|template| template.print(&pods()));
    }
}
