//! What the owner of one namespace can make RBAC cost.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use super::rbac::{binding, person, put, role};
use super::{TestServer, api, object, target, user};
use crate::{AUTHENTICATED_GROUP, AccessRequest, DeleteOptions, Patch, RequestContext, Target};

fn jane() -> RequestContext {
    user("jane", &[AUTHENTICATED_GROUP])
}

async fn owned_by_jane() -> TestServer {
    let api = api().await;
    put(&api, binding("RoleBinding", "owner", ("ClusterRole", "admin"), person("jane"))).await;
    api
}

async fn create_as_jane(api: &TestServer, value: Value) -> Result<Object, ApiError> {
    let object = object(value);
    let target = Target::collection(&Target::from_object(&object).expect("a kind").row, "default");
    api.0.create(&jane(), &target, object).await
}

async fn grant_jane(api: &TestServer, name: &str, rules: Value) {
    put(api, role("Role", name, rules)).await;
    put(api, binding("RoleBinding", name, ("Role", name), person("jane"))).await;
}

fn numbered(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number}")).collect()
}

fn reading(resources: &[String]) -> Value {
    json!({"apiGroups": [""], "verbs": ["get"], "resources": resources})
}

fn rule_count(api: &TestServer, namespace: &str) -> usize {
    api.0.authorizer().grants(&api.0.state()).rules_for_user(&jane().user, namespace).count()
}

#[tokio::test]
async fn a_role_counts_once_however_often_it_is_bound() {
    let api = owned_by_jane().await;
    let before = [rule_count(&api, "default"), rule_count(&api, "other")];
    let resources = numbered("r", 2000);
    put(&api, role("Role", "many", resources.chunks(20).map(reading).collect())).await;
    let names = numbered("many", 100);
    for name in &names {
        put(&api, binding("RoleBinding", name, ("Role", "many"), person("jane"))).await;
    }
    put(&api, binding("RoleBinding", "included", ("ClusterRole", "edit"), person("jane"))).await;
    assert_eq!([rule_count(&api, "default"), rule_count(&api, "other")], [before[0] + 100, before[1]]);

    let mut wide = reading(&resources);
    wide["resourceNames"] = json!(numbered("n", 2000));
    create_as_jane(&api, role("Role", "wide", json!([wide]))).await.expect("4 million held permissions");
    let refused = create_as_jane(&api, role("Role", "wider", json!([reading(&numbered("r", 2001))]))).await;
    assert!(refused.expect_err("one more").message.ends_with("held: get r2000 in API group \"\""));

    let request = AccessRequest::new("get", "", "r1999", "default", "a");
    for name in &names {
        assert!(api.0.authorizer().allows(&api.0.state(), &jane().user, &request), "{name} is left");
        api.0
            .delete(&jane(), &target("rolebindings", name), &DeleteOptions::default())
            .await
            .expect("deleted");
    }
    assert!(!api.0.authorizer().allows(&api.0.state(), &jane().user, &request));
}

#[tokio::test]
async fn the_escalation_check_has_a_budget_and_a_short_error() {
    let api = owned_by_jane().await;
    let rules: Value = numbered("r", 1200).chunks(1).map(reading).collect();
    grant_jane(&api, "held", rules.clone()).await;
    let refused = create_as_jane(&api, role("Role", "copy", rules)).await.expect_err("1200 times 1200 rules");
    assert!(refused.message.ends_with("takes more than 2000000 steps: split the role"), "{refused}");
    let shared = binding("RoleBinding", "shared", ("Role", "held"), person("joe"));
    create_as_jane(&api, shared).await.expect("a role that she holds needs no comparison");

    let long = "x".repeat(100_000);
    let rules = json!([{"apiGroups": [long], "resources": [long], "verbs": [long]}]);
    let refused = create_as_jane(&api, role("Role", "long", rules)).await.expect_err("not held");
    assert!(refused.message.len() < 1000, "{}", refused.message.len());
    let refused = create_as_jane(&api, binding("RoleBinding", "long", ("Role", &long), person("joe"))).await;
    assert!(refused.expect_err("too long").message.contains("roleRef.name is longer than 1024 bytes"));
}

#[tokio::test]
async fn a_full_namespace_can_change_and_shrink_but_not_grow() {
    let api = owned_by_jane().await;
    let rule = reading(&["pods".to_owned()]);
    let mut crowd = binding("RoleBinding", "crowd", ("Role", "crowd"), person("joe"));
    crowd["subjects"] = vec![person("joe"); 5000].into();
    for name in numbered("full", 4) {
        put(&api, role("Role", &name, vec![rule.clone(); 5000].into())).await;
        crowd["metadata"]["name"] = name.into();
        put(&api, crowd.clone()).await;
    }
    let one_more = role("Role", "more", json!([rule]));
    assert_eq!(
        create_as_jane(&api, one_more.clone()).await.expect_err("full").message,
        "roles.rbac.authorization.k8s.io \"more\" is forbidden: the roles of namespace \"default\" would have \
         20001 rules, and the limit is 20000: remove unused ones"
    );
    let refused =
        create_as_jane(&api, binding("RoleBinding", "more", ("Role", "full0"), person("joe"))).await;
    assert!(refused.expect_err("full").message.contains("would have 20002 subjects"));

    let finalizer = Patch::Merge(json!({"metadata": {"finalizers": ["example.com/keep"]}}));
    api.0.patch(&jane(), &target("rolebindings", "full0"), &finalizer).await.expect("no growth");
    let fewer = Patch::Merge(json!({"rules": [rule]}));
    api.0.patch(&jane(), &target("roles", "full0"), &fewer).await.expect("it shrinks");
    create_as_jane(&api, one_more).await.expect("there is room");
}

#[tokio::test]
async fn a_rules_review_ends_at_a_size_and_says_so() {
    let api = api().await;
    for name in numbered("large", 3) {
        grant_jane(&api, &name, json!([reading(&["x".repeat(900_000)])])).await;
    }
    let row = resource_table::find_review("authorization.k8s.io", "selfsubjectrulesreviews").expect("a kind");
    let reviews = Target::collection(row, "");
    let review = object(json!({"spec": {"namespace": "default"}}));
    let answer = api.0.create(&jane(), &reviews, review).await.expect("an answer");
    assert_eq!(answer.get(&["status", "incomplete"]), Some(&true.into()));
    assert!(answer.text(&["status", "evaluationError"]).contains("only the first"));
    assert!(answer.to_json().len() < 2 << 20);
}
