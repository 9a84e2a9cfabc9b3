//! The wall around a namespace, as a user with the role `edit` meets it.

use expect_test::expect;
use futures::{StreamExt as _, stream};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_model::pod::template_field;
use xebec_model::pod_template_spec;
use xebec_rpc::v1::{attach_request, exec_request};

use super::rbac::{binding, person, put, role};
use super::samples::sample;
use super::{TestServer, admin, api, object, pod, streams, target, user};
use crate::{DeleteOptions, Patch, RequestContext, Target, pod_streams, record_present_reach};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
const ALLOW: &str = "xebec.io/allow";

/// May edit the namespace `default`.
fn jane() -> RequestContext {
    user("jane", &[])
}

/// May edit all namespaces.
fn deployer() -> RequestContext {
    user("deployer", &[])
}

async fn with_editors(api: TestServer) -> TestServer {
    put(&api, binding("RoleBinding", "jane", ("ClusterRole", "edit"), person("jane"))).await;
    put(&api, binding("ClusterRoleBinding", "deployer", ("ClusterRole", "edit"), person("deployer"))).await;
    api
}

async fn try_create(api: &TestServer, who: RequestContext, new: &Object) -> Result<Object, ApiError> {
    let target = Target::from_object(new).expect("a kind");
    api.0.create(&RequestContext { dry_run: true, ..who }, &target, new.clone()).await
}

fn is_stopped<T>(outcome: Result<T, ApiError>) -> bool {
    match outcome {
        Ok(_) => false,
        Err(error) if error.reason == Reason::Forbidden && error.message.contains("in kube-system") => true,
        Err(error) => panic!("refused for another reason: {error}"),
    }
}

async fn is_patch_stopped(api: &TestServer, target: &Target, patch: Value) -> bool {
    is_stopped(api.0.patch(&jane(), target, &Patch::Merge(patch)).await)
}

fn sample_of(plural: &str) -> Object {
    sample(resource_table::resolve(plural).expect("a kind"), "web")
}

/// A pod or a workload with these fields in the spec of its pods.
fn workload(plural: &str, fields: &Value) -> Object {
    let mut workload = sample_of(plural);
    let spec = match template_field(workload.kind()) {
        Some(template) => pod_template_spec::SPEC.json_mut(template.ensure(&mut workload)),
        None => xebec_model::pod::SPEC.json_mut(&mut workload),
    };
    let spec = spec.expect("it has a spec");
    for (field, value) in fields.as_object().expect("fields") {
        spec[field] = value.clone();
    }
    workload
}

fn host_path() -> Value {
    json!({"volumes": [{"name": "root", "hostPath": {"path": "/"}}]})
}

async fn set_on_namespace(api: &TestServer, metadata: Value) {
    api.patch(&target("namespaces", "default"), json!({"metadata": metadata})).await;
}

#[tokio::test]
async fn every_kind_with_pods_is_checked_until_its_namespace_allows_the_field() {
    let api = with_editors(api().await).await;
    let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {}, "namespaceSelector": {}});
    let repelling = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
    let listing = |entry: &str| json!({"annotations": {ALLOW: entry}});
    for (fields, setting) in [
        (
            json!({"priorityClassName": "system-node-critical"}),
            listing("priority-class=system-node-critical"),
        ),
        (json!({"affinity": repelling}), listing("anti-affinity")),
        (
            json!({"volumes": [{"name": "all", "nfs": {"server": "nas", "path": "/"}}]}),
            listing("host=a.io, nfs"),
        ),
        (host_path(), json!({"labels": {ENFORCE: "privileged"}})),
    ] {
        let kinds =
            "pods daemonsets deployments replicasets statefulsets jobs cronjobs replicationcontrollers";
        for plural in kinds.split(' ') {
            let new = workload(plural, &fields);
            assert!(is_stopped(try_create(&api, jane(), &new).await), "{plural} with {fields}");
            assert!(!is_stopped(try_create(&api, deployer(), &new).await), "{plural} with {fields}");
            assert!(!is_stopped(try_create(&api, jane(), &sample_of(plural)).await), "plain {plural}");
        }
        set_on_namespace(&api, setting).await;
        assert!(!is_stopped(try_create(&api, jane(), &workload("cronjobs", &fields)).await), "{fields}");
    }
}

#[tokio::test]
async fn a_refusal_names_the_fields_and_the_commands() {
    let api = with_editors(api().await).await;
    set_on_namespace(&api, json!({"annotations": {ALLOW: "host=a.io"}})).await;
    let mut fields = host_path();
    fields["priorityClassName"] = "system-cluster-critical".into();
    let refusal = try_create(&api, jane(), &workload("deployments", &fields)).await.expect_err("stopped");
    expect![[r#"deployments.apps "web" is forbidden: it reaches beyond the namespace "default": spec.template.spec: it violates PodSecurity "baseline": hostPath volumes (volume "root"); spec.template.spec.priorityClassName: system-cluster-critical preempts the pods of all namespaces. That needs the right to create deployments in kube-system. An administrator allows it in this namespace with `xctl label --overwrite namespace default pod-security.kubernetes.io/enforce=privileged && xctl annotate --overwrite namespace default 'xebec.io/allow=priority-class=system-cluster-critical,host=a.io'`"#]].assert_eq(&refusal.message);
}

#[tokio::test]
async fn what_an_administrator_has_installed_can_be_scaled_and_restarted_but_not_changed() {
    let api = with_editors(api().await).await;
    api.create("deployments", workload("deployments", &host_path())).await;
    api.create("pods", workload("pods", &host_path())).await;
    let template = |template: Value| json!({"spec": {"template": template}});
    let annotated = |key: &str| template(json!({"metadata": {"annotations": {key: "now"}}}));
    let other_image = json!({"spec": {"containers": [{"name": "c", "image": "other"}]}});
    for (plural, patch, expected) in [
        ("deployments", json!({"spec": {"replicas": 3}, "metadata": {"labels": {"a": "b"}}}), false),
        ("deployments", annotated("kubectl.kubernetes.io/restartedAt"), false),
        ("deployments", annotated("script"), true),
        ("deployments", template(other_image), true),
        ("deployments", template(json!({"spec": {"volumes": null}})), false),
        ("pods", json!({"metadata": {"labels": {"a": "b"}}}), false),
    ] {
        assert_eq!(is_patch_stopped(&api, &target(plural, "web"), patch.clone()).await, expected, "{patch}");
    }
    let image = Patch::Json(json!([{"op": "replace", "path": "/spec/containers/0/image", "value": "other"}]));
    assert!(is_stopped(api.0.patch(&jane(), &target("pods", "web"), &image).await));
}

#[tokio::test]
async fn a_role_with_all_rights_in_the_namespace_gets_no_further() {
    let api = api().await;
    put(&api, binding("RoleBinding", "owner", ("ClusterRole", "cluster-admin"), person("jane"))).await;
    api.create("pods", workload("pods", &host_path())).await;
    let debugger = json!({"spec": {"ephemeralContainers": [{"name": "debug", "image": "shell"}]}});
    assert!(
        is_patch_stopped(&api, &target("pods", "web").subresource("ephemeralcontainers"), debugger).await
    );
    assert!(is_stopped(try_create(&api, jane(), &workload("podtemplates", &host_path())).await));
    let mut revision = sample_of("controllerrevisions");
    revision.set(&["data"], workload("statefulsets", &host_path()).into_value());
    assert!(is_stopped(try_create(&api, jane(), &revision).await));
    let mut balancer = sample_of("services");
    balancer.set(&["spec", "type"], "LoadBalancer");
    api.create("services", balancer).await;
    let address = json!({"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}});
    assert!(is_patch_stopped(&api, &target("services", "web").subresource("status"), address).await);

    let namespace = target("namespaces", "default");
    for (metadata, expected) in [
        (json!({"labels": {ENFORCE: "privileged"}}), true),
        (json!({"labels": {"resource.kubernetes.io/admin-access": "true"}}), true),
        (json!({"annotations": {ALLOW: "nfs"}}), true),
        (json!({"labels": {ENFORCE: "restricted", "team": "a"}}), false),
        (json!({"labels": {ENFORCE: "baseline"}}), true),
        (json!({"labels": {ENFORCE: null}}), true),
    ] {
        for written in [namespace.clone(), namespace.clone().subresource("status")] {
            let is_stopped = is_patch_stopped(&api, &written, json!({"metadata": metadata})).await;
            assert_eq!(is_stopped, expected, "{metadata} through {:?}", written.subresource);
        }
    }
    let misspelled = Patch::Merge(json!({"metadata": {"annotations": {ALLOW: "nfs,hosts=a.io"}}}));
    expect![[r#"Namespace "default" is invalid: metadata.annotations[xebec.io/allow]: Invalid value: "hosts=a.io": write a list of host=NAME, external-ip=ADDRESS, priority-class=NAME, anti-affinity and nfs"#]]
        .assert_eq(&api.0.patch(&admin(), &namespace, &misspelled).await.expect_err("invalid").message);
}

#[tokio::test]
async fn what_a_privileged_pod_reads_is_as_closed_as_the_pod() {
    let api = with_editors(api().await).await;
    let container = json!({"name": "c", "image": "i", "envFrom": [{"secretRef": {"name": "settings"}}]});
    let fields = json!({"hostPID": true, "containers": [container], "imagePullSecrets": [{"name": "login"}],
        "volumes": [{"name": "script", "configMap": {"name": "script"}}]});
    api.create("cronjobs", workload("cronjobs", &fields)).await;
    let named = |name: &str| object(json!({"metadata": {"name": name}, "data": {"key": "MTIz"}}));
    assert!(is_stopped(api.0.create(&jane(), &target("configmaps", ""), named("script")).await));
    api.create("configmaps", named("script")).await;
    for (plural, name) in [("secrets", "settings"), ("secrets", "login"), ("configmaps", "settings")] {
        api.0.create(&jane(), &target(plural, ""), named(name)).await.expect(name);
    }
    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "none", "uid": "none"});
    for (plural, name, expected) in [
        ("configmaps", "script", true),
        ("secrets", "settings", true),
        ("secrets", "login", false),
        ("configmaps", "settings", false),
    ] {
        let input = target(plural, name);
        let changed = is_patch_stopped(&api, &input, json!({"data": {"key": "NDU2"}})).await;
        let orphaned =
            is_patch_stopped(&api, &input, json!({"metadata": {"ownerReferences": [owner]}})).await;
        let deleted = is_stopped(api.0.delete(&jane(), &input, &DeleteOptions::default()).await);
        assert_eq!([changed, orphaned, deleted], [expected; 3], "{plural}/{name}");
    }
}

#[tokio::test]
async fn no_stream_enters_a_privileged_pod() {
    let (api, _agent) = streams::cluster().await;
    let api = with_editors(api).await;
    let mut privileged = pod("root");
    privileged.set(&["spec", "hostPID"], true);
    api.create("pods", privileged).await;
    let [namespace, name] = ["default", "root"].map(str::to_owned);
    let exec = |pod: &str| exec_request::Start {
        namespace: namespace.clone(),
        pod: pod.into(),
        container: "a".into(),
        command: vec!["ls".into()],
        ..Default::default()
    };
    assert!(is_stopped(pod_streams::exec(&api.0, &jane(), exec(&name), stream::pending().boxed()).await));
    assert!(!is_stopped(pod_streams::exec(&api.0, &jane(), exec("web"), stream::pending().boxed()).await));
    assert!(is_stopped(pod_streams::forward_ports(&api.0, &jane(), &namespace, &name, "").await));
    let attach = attach_request::Start { namespace, pod: name, ..Default::default() };
    assert!(is_stopped(pod_streams::attach(&api.0, &jane(), attach, stream::pending().boxed()).await));
}

fn with_external_ip() -> Object {
    let mut service = sample_of("services");
    service.set(&["spec", "externalIPs"], json!(["192.0.2.1"]));
    service
}

fn ingress(namespace: &str) -> Value {
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"namespace": namespace, "name": "web"},
        "spec": {"rules": [{"host": "shop.example"}]}})
}

#[tokio::test]
async fn addresses_and_hosts_of_others_are_closed() {
    let api = with_editors(api().await).await;
    assert!(is_stopped(try_create(&api, jane(), &with_external_ip()).await));
    api.create("services", with_external_ip()).await;
    let service = target("services", "web");
    assert!(is_patch_stopped(&api, &service, json!({"spec": {"ports": [{"port": 443}]}})).await);
    assert!(!is_patch_stopped(&api, &service, json!({"spec": {"selector": {"app": "new"}}})).await);
    assert!(!is_patch_stopped(&api, &service, json!({"spec": {"externalIPs": null}})).await);

    assert!(!is_stopped(try_create(&api, jane(), &object(ingress("default"))).await));
    put(&api, ingress("kube-public")).await;
    expect![[r#"ingresses.networking.k8s.io "web" is forbidden: it reaches beyond the namespace "default": spec.rules[].host: the namespace "kube-public" serves shop.example. That needs the right to create ingresses in kube-system. An administrator allows it in this namespace with `xctl annotate --overwrite namespace default 'xebec.io/allow=host=shop.example'`"#]]
        .assert_eq(&try_create(&api, jane(), &object(ingress("default"))).await.expect_err("taken").message);
    assert!(!is_stopped(try_create(&api, deployer(), &object(ingress("default"))).await));
}

#[tokio::test]
async fn an_upgrade_writes_down_once_what_confined_users_have() {
    let api = with_editors(api().await).await;
    put(
        &api,
        role("ClusterRole", "reader", json!([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["get"]}])),
    )
    .await;
    for (namespace, bound, subject) in
        [("kube-public", "reader", "joe"), ("kube-node-lease", "edit", "deployer")]
    {
        let mut harmless = binding("RoleBinding", "harmless", ("ClusterRole", bound), person(subject));
        harmless["metadata"]["namespace"] = namespace.into();
        put(&api, harmless).await;
    }
    for namespace in ["default", "kube-public", "kube-node-lease"] {
        let mut exporter = workload("daemonsets", &host_path());
        exporter.set(&["metadata", "namespace"], namespace);
        put(&api, exporter.into_value()).await;
        put(&api, ingress(namespace)).await;
    }
    api.create("services", with_external_ip()).await;
    let settings = async || {
        record_present_reach(&api.0, &admin()).await.expect("recorded");
        let mut found = Vec::new();
        for name in ["default", "kube-public", "kube-node-lease"] {
            let namespace = api.0.get(&admin(), &target("namespaces", name)).await.expect("exists");
            let level = namespace.text(&["metadata", "labels", ENFORCE]);
            found.push(format!("{level} {}", namespace.annotation(ALLOW).unwrap_or_default()));
        }
        found
    };
    assert_eq!(settings().await, ["privileged external-ip=192.0.2.1,host=shop.example", " ", " "]);
    set_on_namespace(&api, json!({"labels": {ENFORCE: null}, "annotations": {ALLOW: null}})).await;
    assert_eq!(settings().await, [" "; 3]);
}
