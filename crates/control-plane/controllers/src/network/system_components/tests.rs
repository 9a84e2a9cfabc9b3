//! Tests for the objects of a new cluster, and that they are written only once.

use expect_test::expect;
use xebec_json::json;

use super::*;
use crate::resources::{DEPLOYMENTS, NODES, PODS};
use crate::tests::TestCluster;

#[test]
fn new_cluster_gets_its_components_once() {
    let mut cluster = TestCluster::new();
    expect![[r#"
        create Namespace default
        create Namespace kube-node-lease
        create Namespace kube-public
        create Namespace kube-system
        create Service kubernetes
        create EndpointSlice kubernetes
        create Endpoints kubernetes
        create ServiceCIDR kubernetes
        create ConfigMap masters
        create ServiceAccount kube-proxy
        create DaemonSet kube-proxy
        create Service kube-proxy-metrics
        create Service kube-dns
        create ServiceAccount kube-dns
        create Deployment kube-dns
        create IngressClass xebec
        create ServiceAccount ingress
        create Service ingress
        create Service ingress-metrics
        create Deployment ingress
    "#]]
    .assert_eq(&cluster.run_controllers(&[&SystemComponents]));
    assert_eq!(
        cluster
            .get(SERVICES, "default", "kubernetes")
            .expect("the object was created")
            .text(&["spec", "clusterIP"]),
        "10.43.0.1"
    );
    assert_eq!(
        cluster
            .get(SERVICES, "kube-system", "kube-dns")
            .expect("the object was created")
            .text(&["spec", "clusterIP"]),
        "10.43.0.10"
    );
}

#[test]
fn a_deleted_set_of_proxies_does_not_wait_for_its_pods() {
    let mut cluster = TestCluster::new();
    cluster.run_controllers(&[&SystemComponents]);
    cluster.edit(DAEMON_SETS, "kube-system", "kube-proxy", |set| {
        set.set(&["metadata", "finalizers"], json!([FOREGROUND]));
        set.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
    });
    cluster.run_controllers(&[&SystemComponents]);
    let set = cluster.get(DAEMON_SETS, "kube-system", "kube-proxy").expect("it is created again");
    assert!(!set.is_terminating());
}

#[test]
fn created_objects_are_valid() {
    let mut cluster = TestCluster::new();
    cluster.run_controllers(&[&SystemComponents]);
    for object in cluster.objects.values() {
        let row = xebec_kinds::resource_table::by_kind(object.api_version(), object.kind())
            .expect("the kind is known");
        assert_eq!(xebec_validation::validation_of(row).validate(object), [], "{}", object.name());
        assert_eq!(row.unknown_fields(object), Ok(Vec::new()), "{}", object.name());
    }
}

/// A change of the masters changes no pod template, so that no pods are recreated.
#[test]
fn defaults_are_kept_changes_reverted_and_masters_updated() {
    let mut cluster = TestCluster::new();
    cluster.run_controllers(&[&SystemComponents]);
    cluster.edit(DAEMON_SETS, "kube-system", "kube-proxy", |set| {
        set.set(&["spec", "template", "spec", "dnsPolicy"], "ClusterFirst");
        set.set(&["spec", "revisionHistoryLimit"], 10);
    });
    assert_eq!(cluster.run_controllers(&[&SystemComponents]), "");
    cluster.edit(DAEMON_SETS, "kube-system", "kube-proxy", |set| {
        set.set(&["spec", "template", "spec", "hostNetwork"], false);
    });
    cluster.masters.push("10.99.0.13:7443".to_owned());
    expect![[r#"
        create EndpointSlice kubernetes-7443
        update Endpoints kubernetes
        update ConfigMap masters
        update DaemonSet kube-proxy
    "#]]
    .assert_eq(&cluster.run_controllers(&[&SystemComponents]));
    let set = cluster.get(DAEMON_SETS, "kube-system", "kube-proxy").expect("the object was created");
    assert_eq!(set.get(&["spec", "template", "spec", "hostNetwork"]), Some(&json!(true)));
    cluster.masters.pop();
    expect![[r#"
        update Endpoints kubernetes
        update ConfigMap masters
        delete EndpointSlice kubernetes-7443
    "#]]
    .assert_eq(&{
        let mut lines: Vec<String> =
            cluster.run_controllers(&[&SystemComponents]).lines().map(|l| format!("{l}\n")).collect();
        lines.sort_by_key(|line| !line.starts_with("update"));
        lines.concat()
    });
}

#[test]
fn the_probes_of_an_earlier_release_are_kept() {
    let mut cluster = TestCluster::new();
    cluster.run_controllers(&[&SystemComponents]);
    for name in ["kube-dns", "ingress"] {
        cluster.edit(DEPLOYMENTS, "kube-system", name, |deployment| {
            let path = ["spec", "template", "spec", "containers"];
            let mut containers = deployment.get(&path).expect("it has containers").clone();
            containers[0]["readinessProbe"]["periodSeconds"] = json!(1);
            deployment.set(&path, containers);
        });
    }
    assert_eq!(cluster.run_controllers(&[&SystemComponents]), "");
}

#[test]
fn a_template_changes_only_while_all_nodes_run_the_leaders_release() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.run_controllers(&[&SystemComponents]);
    cluster.edit(DAEMON_SETS, "kube-system", "kube-proxy", |set| {
        set.set(&["spec", "template", "spec", "terminationGracePeriodSeconds"], 10);
    });
    let own = xebec_apimachinery::release::version();
    for (version, expected) in [("v1.37.0+xebec.other", ""), (own.as_str(), "update DaemonSet kube-proxy\n")]
    {
        cluster.edit_unchecked(NODES, "", "n1", |node| {
            node.set(&["status", "nodeInfo"], json!({"kubeletVersion": version}));
        });
        assert_eq!(cluster.run_controllers(&[&SystemComponents]), expected, "{version}");
    }
}

#[test]
fn colocated_pods_are_separated_when_another_node_joins() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    let all: [&dyn Controller; 3] = [
        &SystemComponents,
        &crate::workloads::deployment::Deployment,
        &crate::workloads::replica_set::ReplicaSet,
    ];
    cluster.reconcile_until_stable(&all);
    for app in ["kube-dns", "ingress"] {
        let placed = cluster.pods();
        let matching = placed.lines().filter(|line| line.contains(app) && line.contains("on n1 ready"));
        assert_eq!(matching.count(), 2, "{placed}");
    }
    cluster.advance(60);
    assert_eq!(cluster.run_controllers(&[&SystemComponents]), "", "there is no other node");
    cluster.put_node("n2");
    let written = cluster.run_controllers(&[&SystemComponents]);
    let deleted =
        |app: &str| written.lines().filter(|line| line.starts_with(&format!("delete Pod {app}-"))).count();
    let deletions = ["kube-dns", "ingress"].map(deleted);
    assert_eq!((deletions, written.lines().count()), ([1, 1], 2), "{written}");
    // The replacements find no capacity on the other node and stay.
    cluster.reconcile_until_stable(&all);
    for pod in cluster.pods_on("n2") {
        cluster.edit_unchecked(PODS, pod.namespace(), pod.name(), |pod| pod.set(&["spec", "nodeName"], "n1"));
    }
    cluster.advance(60);
    assert_eq!(cluster.run_controllers(&[&SystemComponents]), "", "the pods are not moved again");
}

#[test]
fn pods_are_not_moved_to_a_tainted_node() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.reconcile_until_stable(&[
        &SystemComponents,
        &crate::workloads::deployment::Deployment,
        &crate::workloads::replica_set::ReplicaSet,
    ]);
    cluster.advance(60);
    cluster.put_node("n2");
    cluster.edit(NODES, "", "n2", |node| {
        node.set(&["spec", "taints"], json!([{"key": "own", "effect": "NoSchedule"}]));
    });
    assert_eq!(cluster.run_controllers(&[&SystemComponents]), "");
}

/// The privileges of system pods, as `user, writable root, privileged, added, dropped, seccomp`.
#[test]
fn components_have_the_least_privileges() {
    let mut cluster = TestCluster::new();
    cluster.run_controllers(&[&SystemComponents]);
    let privileges = |resource, name| {
        let object = cluster.get(resource, "kube-system", name).expect("the object was created");
        let pod = object.get(&["spec", "template", "spec"]).expect("the template has a spec").clone();
        let container_context = &pod["containers"][0]["securityContext"];
        let pod_context = &pod["securityContext"];
        let profile = if container_context["seccompProfile"].is_null() {
            pod_context
        } else {
            container_context
        }["seccompProfile"]["type"]
            .clone();
        format!(
            "{name}: {} {} {} {} {} {profile}\n",
            pod_context["runAsUser"],
            container_context["readOnlyRootFilesystem"] != true,
            container_context["privileged"] == true,
            container_context["capabilities"]["add"],
            container_context["capabilities"]["drop"]
        )
    };
    expect![[r#"
        kube-proxy: null false false ["NET_ADMIN","NET_BIND_SERVICE","NET_RAW","SYS_RESOURCE"] ["ALL"] "RuntimeDefault"
        kube-dns: 65532 false false null ["ALL"] "RuntimeDefault"
        ingress: 65532 false false null ["ALL"] "RuntimeDefault"
    "#]]
    .assert_eq(
        &[(DAEMON_SETS, "kube-proxy"), (DEPLOYMENTS, "kube-dns"), (DEPLOYMENTS, "ingress")]
            .map(|(resource, name)| privileges(resource, name))
            .concat(),
    );
}

#[test]
fn an_ingress_in_use_runs_on_every_node_of_a_larger_cluster() {
    let mut cluster = TestCluster::new();
    ["n1", "n2"].into_iter().for_each(|name| cluster.put_node(name));
    cluster.run_controllers(&[&SystemComponents]);
    let annotate = |cluster: &mut TestCluster, key: &str| {
        cluster.edit(SERVICES, "kube-system", "ingress", |it| {
            it.set(&["metadata", "annotations"], json!({key: "true"}))
        });
        cluster.run_controllers(&[&SystemComponents]);
    };
    let is_everywhere =
        |cluster: &TestCluster| cluster.get(DAEMON_SETS, "kube-system", "ingress-per-node").is_some();
    annotate(&mut cluster, "ingress.xebec.io/in-use-since");
    assert!(!is_everywhere(&cluster));
    cluster.put_node("n3");
    cluster.run_controllers(&[&SystemComponents]);
    assert!(is_everywhere(&cluster));
    annotate(&mut cluster, "unused");
    assert!(!is_everywhere(&cluster));
}

#[test]
fn disabled_parts_leave_and_return() {
    use xebec_model::built_in_part::BuiltInPart::{Dns, Ingress, LocalPath};
    let mut cluster = TestCluster::new();
    let controllers: [&dyn Controller; 2] = [&SystemComponents, &crate::storage::LocalPathClass];
    cluster.run_controllers(&controllers);
    cluster.settings.disabled_parts = vec![Dns, Ingress, LocalPath];
    expect![[r#"
        delete Deployment kube-dns
        update Service ingress
        delete StorageClass local-path
        delete StorageClass local-disk
        delete StorageClass replicated
        delete IngressClass xebec
        delete Deployment ingress
    "#]]
    .assert_eq(&cluster.run_controllers(&controllers));
    cluster.edit_unchecked(SERVICES, "kube-system", "kube-dns", |it| {
        it.set(&["spec", "selector"], json!({"a": "b"}))
    });
    assert_eq!(cluster.run_controllers(&controllers), "", "a replacement stays");
    cluster.settings.disabled_parts = vec![Dns];
    expect![[r#"
        update Service ingress
        create StorageClass local-path
        create StorageClass local-disk
        create StorageClass replicated
        create IngressClass xebec
        update Service ingress
        create Deployment ingress
    "#]]
    .assert_eq(&cluster.run_controllers(&controllers));
    cluster.settings.disabled_parts.clear();
    cluster.run_controllers(&controllers);
    let service = cluster.get(SERVICES, "kube-system", "kube-dns").expect("the Service exists");
    assert_eq!(service.get(&["spec", "selector"]), Some(&json!({"k8s-app": "kube-dns"})));
}

#[test]
fn ingress_pods_of_a_rollout_that_lack_ipv6_are_replaced_one_by_one() {
    let mut cluster = TestCluster::new();
    cluster.settings.pod_cidr = "10.42.0.0/16,fd42::/48".parse().expect("two ranges");
    cluster.put_node("n1");
    let all: [&dyn Controller; 3] = [
        &SystemComponents,
        &crate::workloads::deployment::Deployment,
        &crate::workloads::replica_set::ReplicaSet,
    ];
    // This node never gives the second address, and the replacements come after the rollout.
    for expected in [1, 1, 0] {
        cluster.heartbeat_all_except(&[]);
        cluster.reconcile_until_stable(&all);
        cluster.advance(180);
        let written = cluster.run_controllers(&[&SystemComponents]);
        assert_eq!(written.matches("delete Pod ingress-").count(), expected, "{written}");
    }
}
