//! Roles and role bindings.

use expect_test::expect;
use xebec_json::json;
use xebec_model::{role_binding, subject};

use super::super::{admitted, create_errors, update_errors};
use super::manifest;

#[test]
fn rbac() {
    let role = manifest(
        "rbac.authorization.k8s.io/v1",
        "Role",
        json!({"rules": [{"verbs": []}, {"verbs": ["get"], "nonResourceURLs": ["/x"]}]}),
    );
    expect![[r#"
        rules[0].verbs: Required value: verbs must contain at least one value
        rules[0].apiGroups: Required value: resource rules must supply at least one api group
        rules[0].resources: Required value: resource rules must supply at least one resource
        rules[1].nonResourceURLs: Invalid value: ["/x"]: namespaced rules cannot apply to non-resource URLs
    "#]]
    .assert_eq(&create_errors(&role));
    let binding = |role: &str| {
        manifest(
            "rbac.authorization.k8s.io/v1",
            "RoleBinding",
            json!({"roleRef": {"kind": role, "name": "a"},
            "subjects": [{"kind": "User", "name": ""}, {"kind": "ServiceAccount", "name": "a"}, {"kind": "Robot", "name": "b"}]}),
        )
    };
    expect![[r#"
        roleRef.kind: Unsupported value: "Deployment": supported values: "ClusterRole", "Role"
        subjects[0].name: Required value
        subjects[2].kind: Unsupported value: "Robot": supported values: "ServiceAccount", "User", "Group"
    "#]]
    .assert_eq(&create_errors(&binding("Deployment")));
    let cluster = |subjects| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "a"},
            "roleRef": {"kind": "ClusterRole", "name": "a"}, "subjects": subjects})
    };
    expect![[r#"
        subjects[0].namespace: Required value: the namespace of the ServiceAccount
    "#]]
    .assert_eq(&create_errors(&cluster(json!([{"kind": "ServiceAccount", "name": "a"}]))));
    assert_eq!(
        create_errors(&cluster(json!([{"kind": "ServiceAccount", "name": "a", "namespace": "b"}]))),
        ""
    );
    expect![[r#"
        roleRef: Invalid value: {"apiGroup":"rbac.authorization.k8s.io","kind":"Role","name":"a"}: cannot change roleRef
    "#]].assert_eq(&update_errors(&binding("Role"), &binding("ClusterRole")));
}

#[test]
fn groups_of_bindings_have_defaults() {
    let group = "rbac.authorization.k8s.io";
    for api_group in [json!(null), json!("")] {
        for kind in ["RoleBinding", "ClusterRoleBinding"] {
            let binding = manifest(
                "rbac.authorization.k8s.io/v1",
                kind,
                json!({"roleRef": {"apiGroup": api_group, "kind": "ClusterRole", "name": "a"}, "subjects": [
                    {"apiGroup": api_group, "kind": "User", "name": "a"},
                    {"apiGroup": api_group, "kind": "Group", "name": "a"},
                    {"apiGroup": api_group, "kind": "ServiceAccount", "name": "a", "namespace": "b"}]}),
            );
            assert_eq!(create_errors(&binding), "", "{binding}");
            let created = admitted(&binding);
            assert_eq!(created.text(&["roleRef", "apiGroup"]), group);
            let groups: Vec<&str> =
                role_binding::SUBJECTS.get(&created).map(|subject| subject::API_GROUP.get(subject)).collect();
            assert_eq!(groups, [group, group, ""]);
        }
    }
}
