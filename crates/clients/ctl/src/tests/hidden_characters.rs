//! No command prints a user's control characters or invisible characters as they are.

use xebec_json::{Value, json};

use super::test_cluster::TestCluster;

const HIDDEN: [char; 8] =
    ['\u{202e}', '\u{2066}', '\u{200b}', '\u{61c}', '\u{feff}', '\u{e0041}', '\u{9b}', '\u{7}'];

#[tokio::test]
async fn every_command_shows_them_as_escapes() {
    let cluster = TestCluster::start().await;
    let text = format!("a{}z", String::from_iter(HIDDEN));
    let involved = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "paint", "namespace": "default"});
    let objects = json!([
        {"apiVersion": "v1", "kind": "Event", "metadata": {"name": "paint.1"}, "involvedObject": involved,
            "type": "Warning", "reason": "Odd", "message": text, "count": 1, "lastTimestamp": "2026-11-24T10:00:00Z"},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "odd", "annotations": {"a": text}},
            "data": {"plain": "a\u{202e}z", "lines": "a\u{202e}\n\\z\n", "all": text}},
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "a\u{202e}z"}},
    ]);
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    cluster.write("odd.yaml", &crate::output::printable::printable_yaml(&list));
    let printed_by = async |words: &str| {
        let output = cluster.xctl(words).await;
        assert!(!output.contains(HIDDEN) && output.to_lowercase().contains("202e"), "{words}: {output:?}");
        output
    };
    for words in [
        "diff -f DIR/odd.yaml",
        "apply -f DIR/odd.yaml",
        "events",
        "get events -o wide",
        "get events -o custom-columns=A\u{202e}:.message",
        "get events -o jsonpath-as-json={.items[*].message}",
        "get roles -o name",
        "get role a\u{202e}x",
        "describe configmap paint",
        "describe configmap odd",
        "annotate configmap odd --list",
        "why role/a\u{202e}z",
        "delete roles --all",
    ] {
        printed_by(words).await;
    }
    let json: Value = serde_json::from_str(&printed_by("get configmap odd -o json").await).expect("JSON");
    let yaml: Value = serde_yaml_ng::from_str(&printed_by("get configmap odd -o yaml").await).expect("YAML");
    assert_eq!([&json["data"], &yaml["data"]], [&objects[1]["data"]; 2], "the escapes lose nothing");
    let piped = cluster.xctl("get configmap odd -o jsonpath={.data.plain}").await;
    assert_eq!(piped, "a\u{202e}z", "a script gets the value itself");
}
