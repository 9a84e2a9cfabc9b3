//! What a node agent may write to its own Node and Lease, and the binding to its key.

mod related_objects;
mod replicated_volumes;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::json;
use xebec_kinds::resource_table;

use super::{TestServer, admin, api, certificate, object, target, user};
use crate::authentication::Credentials;
use crate::{DeleteOptions, Patch, RequestContext, Target};

fn node(name: &str) -> RequestContext {
    user(&format!("system:node:{name}"), &["system:nodes"])
}

fn lease(name: &str) -> Target {
    Target::object(resource_table::resolve("leases").expect("a kind"), "kube-node-lease", name)
}

/// The message of the refusal; `""` if the request is allowed.
fn refusal<T>(result: Result<T, ApiError>) -> String {
    let Err(error) = result else { return String::new() };
    assert_eq!(error.reason, Reason::Forbidden, "{error}");
    let detail = error.message.split_once(" is not allowed to ").map(|(_, detail)| detail.to_owned());
    detail.unwrap_or(error.message)
}

#[tokio::test]
async fn nodes_cannot_register_with_fields_that_attract_pods_or_traffic() {
    let api = api().await;
    let owner = json!([{"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "u"}]);
    let own = json!({"kubernetes.io/hostname": "n1", "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64",
        "topology.kubernetes.io/zone": "a", "tier": "front"});
    let taints = json!([{"key": "k", "effect": "NoSchedule"}]);
    let cases = [
        (
            json!({"labels": {"node-restriction.kubernetes.io/a": "b", "tier": "front"}}),
            json!({}),
            "set the following labels: node-restriction.kubernetes.io/a",
        ),
        (
            json!({"labels": {"node-role.kubernetes.io/x": "", "a.k8s.io/b": ""}}),
            json!({}),
            "set the following labels: a.k8s.io/b, node-role.kubernetes.io/x",
        ),
        (json!({"ownerReferences": owner}), json!({}), "modify ownerReferences"),
        (json!({}), json!({"podCIDR": "10.42.9.0/24"}), "modify podCIDR"),
        (json!({}), json!({"podCIDRs": ["0.0.0.0/1", "128.0.0.0/1"]}), "modify podCIDRs"),
        // Fields that agents send and that kubelets may set.
        (json!({"labels": own}), json!({"podCIDR": "", "podCIDRs": [], "taints": taints}), ""),
    ];
    for (mut metadata, spec, expected) in cases {
        metadata["name"] = "n1".into();
        let body = object(json!({"metadata": metadata, "spec": spec}));
        assert_eq!(refusal(api.0.create(&node("n1"), &target("nodes", ""), body).await), expected);
    }
    let another = object(json!({"metadata": {"name": "n2"}}));
    let created = api.0.create(&node("n1"), &target("nodes", ""), another).await;
    assert_eq!(refusal(created), "modify node \"n2\"");
}

#[tokio::test]
async fn nodes_may_change_what_a_kubelet_may_change() {
    let api = api().await;
    let labels = json!({"node-role.kubernetes.io/x": "", "tier": "front"});
    let spec = json!({"taints": [{"key": "k", "effect": "NoSchedule"}]});
    api.create("nodes", object(json!({"metadata": {"name": "n1", "labels": labels}, "spec": spec}))).await;
    let owner = json!([{"apiVersion": "v1", "kind": "Node", "name": "n2", "uid": "u"}]);
    let cases = [
        (json!({"metadata": {"labels": {"tier": null, "node.kubernetes.io/instance-type": "m"}}}), ""),
        (json!({"spec": {"unschedulable": true}}), ""),
        (
            json!({"metadata": {"labels": {"node-role.kubernetes.io/x": null}}}),
            "modify the following labels: node-role.kubernetes.io/x",
        ),
        (
            json!({"metadata": {"labels": {"node-restriction.kubernetes.io/a": "b"}}}),
            "modify the following labels: node-restriction.kubernetes.io/a",
        ),
        (json!({"metadata": {"ownerReferences": owner}}), "modify ownerReferences"),
        (
            json!({"metadata": {"annotations": {"xebec.io/node-key": "sha256:00"}}}),
            "modify the annotation xebec.io/node-key",
        ),
        (json!({"spec": {"taints": null}}), "modify taints"),
        (json!({"spec": {"podCIDR": "10.42.0.0/24"}}), "modify podCIDR"),
        (json!({"spec": {"podCIDRs": ["10.42.0.0/24"]}}), "modify podCIDRs"),
    ];
    for (patch, expected) in cases {
        let patched = api.0.patch(&node("n1"), &target("nodes", "n1"), &Patch::Merge(patch)).await;
        assert_eq!(refusal(patched), expected);
    }
    let given = json!({"spec": {"podCIDR": "10.42.0.0/24", "podCIDRs": ["10.42.0.0/24"], "taints": null}});
    api.patch(&target("nodes", "n1"), given).await;
}

#[tokio::test]
async fn a_node_has_one_lease() {
    let api = api().await;
    let body = |name: &str| {
        object(
            json!({"metadata": {"name": name, "namespace": "kube-node-lease"}, "spec": {"holderIdentity": name}}),
        )
    };
    let error =
        api.0.create(&node("n1"), &lease(""), body("n2")).await.expect_err("the lease of another node");
    assert_eq!(
        error.message,
        "leases.coordination.k8s.io \"n2\" is forbidden: node \"n1\" is not allowed to modify lease \"n2\""
    );
    api.0.create(&node("n1"), &lease(""), body("n1")).await.expect("create succeeds");
}

/// Two hosts have certificates for the same node name.
#[tokio::test]
async fn nodes_are_bound_to_their_key_until_they_are_deleted() {
    let TestServer(server) = api().await;
    let [first, second] = [0, 1].map(|_| certificate("system:node:n1", "system:nodes"));
    let authenticate = |chain: &[tonic::transport::CertificateDer<'static>]| {
        let credentials = Credentials { certificate: Some(&chain[0]), ..Credentials::default() };
        server.authentication().authenticate(&credentials, None)
    };
    let register = async |context: &RequestContext| {
        let claimed = json!({"xebec.io/node-key": "sha256:00"});
        let body = object(json!({"metadata": {"name": "n1", "annotations": claimed}}));
        server.create(context, &target("nodes", ""), body).await.expect("registered")
    };
    let [one, other] = [&first, &second].map(|chain| authenticate(chain).expect("nobody is registered"));
    let created = register(&one).await;
    assert_eq!(
        crate::authentication::node_key::bound_to(&created),
        crate::authentication::node_key::proven_by(&one.user)
    );
    authenticate(&first).expect("its own key");
    assert_eq!(
        authenticate(&second).expect_err("another key").message,
        "Unauthorized: node \"n1\" is already registered with another key: if its host was reinstalled, delete \
         the Node (`xctl delete node n1`) and let it join again; otherwise give this host another name"
    );
    server.delete(&admin(), &target("nodes", "n1"), &DeleteOptions::default()).await.expect("deleted");
    authenticate(&first).expect("the name is free");
    register(&other).await;
    authenticate(&first).expect_err("the Node is bound to the second key");
    let free = Patch::Merge(json!({"metadata": {"annotations": {"xebec.io/node-key": null}}}));
    server.patch(&admin(), &target("nodes", "n1"), &free).await.expect("an admin may");
    authenticate(&first).expect("no key is remembered");
}
