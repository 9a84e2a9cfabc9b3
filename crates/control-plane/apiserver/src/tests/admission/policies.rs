//! Validating and mutating policies with their bindings and parameters.

use expect_test::expect;
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::{refusal, rules};
use crate::tests::samples::sample;
use crate::tests::{TestServer, api, config_map, object, pod, target, user};

const POLICIES: &str = "validatingadmissionpolicies";
const BINDINGS: &str = "validatingadmissionpolicybindings";

fn named(name: &str, spec: &Value) -> Object {
    object(json!({"metadata": {"name": name}, "spec": spec}))
}

fn policy(name: &str, resource: &str, mut spec: Value) -> Object {
    spec["matchConstraints"] = json!({"resourceRules": rules(resource)});
    named(name, &spec)
}

fn binding(params: &Value) -> Object {
    named("b", &json!({"policyName": "p", "validationActions": ["Deny"], "paramRef": params}))
}

async fn bind_mutations(api: &TestServer, name: &str, resource: &str, expressions: &[&str]) {
    let mutation = |expression: &&str| {
        if expression.starts_with('[') {
            json!({"patchType": "JSONPatch", "jsonPatch": {"expression": expression}})
        } else {
            json!({"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}})
        }
    };
    let spec = json!({"reinvocationPolicy": "IfNeeded", "mutations": expressions.iter().map(mutation).collect::<Value>()});
    api.create("mutatingadmissionpolicies", policy(name, resource, spec)).await;
    api.create("mutatingadmissionpolicybindings", named(name, &json!({"policyName": name}))).await;
}

#[tokio::test]
async fn a_policy_denies_once_it_is_bound() {
    let api = api().await;
    let validations = json!([
        {"expression": "namespaceObject.metadata.name == 'default' && request.userInfo.username == 'admin'"},
        {"expression": "authorizer.requestResource.check('delete').allowed()"},
        {"expression": "!authorizer.serviceAccount('a', 'b').group('').resource('pods').check('get').allowed()"},
        {"expression": "object.spec.replicas > 1", "messageExpression": "'got ' + object.spec.replicas"},
    ]);
    api.create(POLICIES, policy("p", "deployments", json!({"validations": validations}))).await;
    let deployment = target("deployments", "unbound");
    api.create("deployments", sample(&deployment.row, "unbound")).await;
    api.create(BINDINGS, binding(&Value::Null)).await;
    let error = refusal(&api, "deployments", sample(&deployment.row, "web")).await;
    assert_eq!(error.reason, Reason::Invalid);
    expect![[r#"deployments.apps "web" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: failed expression: object.spec.replicas > 1"#]].assert_eq(&error.message);
    api.patch(&deployment, json!({"spec": {"replicas": 2}})).await;
}

#[tokio::test]
async fn a_policy_runs_for_each_parameter() {
    let api = api().await;
    let spec = json!({"paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "validations": [{"expression": "object.metadata.name != params.metadata.name", "reason": "Forbidden"}]});
    api.create(POLICIES, policy("p", "pods", spec)).await;
    let params = json!({"selector": {"matchLabels": {"app": "banned"}}, "parameterNotFoundAction": "Deny"});
    api.create(BINDINGS, binding(&params)).await;
    assert!(refusal(&api, "pods", pod("c")).await.message.contains("no params found"));
    for (name, label) in [("a", "banned"), ("b", "banned"), ("c", "other")] {
        api.create("configmaps", config_map(name, label)).await;
    }
    assert_eq!(refusal(&api, "pods", pod("b")).await.reason, Reason::Forbidden);
    api.create("pods", pod("c")).await;
    let missing = json!({"selector": null, "name": "missing", "parameterNotFoundAction": "Allow"});
    api.patch(&target(BINDINGS, "b"), json!({"spec": {"paramRef": missing}})).await;
    api.create("pods", pod("b")).await;
}

#[tokio::test]
async fn authors_must_be_able_to_read_the_parameters() {
    let api = api().await;
    let rules = json!([
        {"apiGroups": ["admissionregistration.k8s.io"], "resources": ["*"], "verbs": ["*"]},
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["own"], "verbs": ["get"]},
    ]);
    api.create("clusterroles", object(json!({"metadata": {"name": "author"}, "rules": rules}))).await;
    let grant = json!({"metadata": {"name": "author"}, "subjects": [{"kind": "User", "name": "ann"}],
        "roleRef": {"kind": "ClusterRole", "name": "author"}});
    api.create("clusterrolebindings", object(grant)).await;
    let create = async |plural, object| {
        let created = api.0.create(&user("ann", &[]), &target(plural, ""), object).await;
        created.err().map(|error| error.causes[0].field.clone())
    };
    let spec =
        json!({"paramKind": {"apiVersion": "v1", "kind": "Secret"}, "validations": [{"expression": "true"}]});
    assert_eq!(create(POLICIES, policy("p", "pods", spec.clone())).await.as_deref(), Some("spec.paramKind"));
    api.create(POLICIES, policy("p", "pods", spec)).await;
    for (name, refused) in [("other", Some("spec.paramRef")), ("own", None)] {
        let params = json!({"name": name, "parameterNotFoundAction": "Deny"});
        assert_eq!(create(BINDINGS, binding(&params)).await.as_deref(), refused);
    }
}

#[tokio::test]
async fn the_status_reports_type_errors() {
    let api = api().await;
    let rule = json!({"operations": ["*"], "apiGroups": ["apps"], "apiVersions": ["v1"], "resources": ["deployments"]});
    let spec = json!({"matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": "object.spec.replicas > 1"}]});
    let created = api.create(POLICIES, named("p", &spec)).await.into_value();
    assert_eq!(created["status"], json!({"observedGeneration": 1, "typeChecking": {}}));
    let confused =
        json!([{"expression": "object.spec.replicas > '1'", "messageExpression": "object.spec.nothing"}]);
    let updated = api.patch(&target(POLICIES, "p"), json!({"spec": {"validations": confused}})).await;
    expect![[r#"
        {
          "observedGeneration": 2,
          "typeChecking": {
            "expressionWarnings": [
              {
                "fieldRef": "spec.validations[0].expression",
                "warning": "apps/v1, Kind=Deployment: compilation failed: ERROR: <input>:1:22: found no matching overload for '_>_' applied to '(int, string)'\n | object.spec.replicas > '1'\n | .....................^"
              },
              {
                "fieldRef": "spec.validations[0].messageExpression",
                "warning": "apps/v1, Kind=Deployment: compilation failed: ERROR: <input>:1:12: undefined field 'nothing'\n | object.spec.nothing\n | ...........^"
              }
            ]
          }
        }"#]].assert_eq(&format!("{:#}", updated.into_value()["status"]));
}

#[tokio::test]
async fn mutations_merge_and_patch_in_order() {
    let api = api().await;
    let count =
        "Object{metadata: Object.metadata{annotations: {'count': string(size(object.spec.containers))}}}";
    bind_mutations(&api, "a", "pods", &[count]).await;
    let mutations = [
        "Object{spec: Object.spec{containers: [Object.spec.containers{name: 'proxy', image: 'i'}]}}",
        "[JSONPatch{op: 'add', path: '/metadata/annotations/' + jsonpatch.escapeKey('a.io/b'), \
         value: object.spec.containers.filter(c, c.name == 'proxy')[0].imagePullPolicy}]",
        "[JSONPatch{op: 'remove', path: '/spec'}, JSONPatch{op: 'test', path: '/kind', value: 'Other'}]",
    ];
    bind_mutations(&api, "b", "pods", &mutations).await;
    let created = api.create("pods", pod("web")).await.into_value();
    assert_eq!(created["metadata"]["annotations"], json!({"count": "2", "a.io/b": "Always"}));
}

#[tokio::test]
async fn the_failure_policy_decides_about_a_faulty_mutation() {
    let api = api().await;
    bind_mutations(&api, "a", "configmaps", &["[JSONPatch{op: 'add', path: '/spec', value: 1}]"]).await;
    expect![[r#"configmaps "a" is forbidden: policy 'a' with binding 'a' denied request: ConfigMap in version "v1" cannot be handled as a ConfigMap: strict decoding error: unknown field "spec""#]].assert_eq(&refusal(&api, "configmaps", config_map("a", "x")).await.message);
    api.patch(&target("mutatingadmissionpolicies", "a"), json!({"spec": {"failurePolicy": "Ignore"}})).await;
    assert_eq!(api.create("configmaps", config_map("a", "x")).await.get(&["spec"]), None);
}
