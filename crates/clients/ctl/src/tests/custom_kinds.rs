//! Custom kinds, for a user who may not read their definitions.

use std::time::Duration;

use expect_test::expect;
use xebec_apiserver::fake::FakeApiServer;
use xebec_client::Client;
use xebec_json::json;

use super::test_cluster::{TestCluster, apply_manifest, serve_as};
use super::{object, run_xctl, test_session};
use crate::commands::complete::kind_names;

const DEFINITIONS: (&str, &str) = ("apiextensions.k8s.io", "customresourcedefinitions");
const OBJECTS: &str = "
apiVersion: sea.io/v1beta1
kind: Boat
metadata: {name: dory}
spec: {crew: 2}
---
apiVersion: sea.io/v1
kind: Service
metadata: {name: ferry}
spec: {crew: 9}
";

pub(super) async fn define(admin: &Client, kind: &str, plural: &str) {
    let crew = json!({"type": "integer", "description": "Who sails.\u{1b}[2J"});
    let spec = json!({"type": "object", "properties": {"crew": crew}});
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
    let columns = json!([{"name": "Crew", "type": "integer", "jsonPath": ".spec.crew"}]);
    let definition = json!({"metadata": {"name": format!("{plural}.sea.io")}, "spec": {
        "group": "sea.io", "scope": "Namespaced",
        "names": {"kind": kind, "plural": plural, "categories": ["all", "fleet", "pods"]},
        "versions": [
            {"name": "v1", "served": true, "storage": true, "schema": schema, "additionalPrinterColumns": columns},
            {"name": "v1beta1", "served": true, "storage": false, "schema": schema}]}});
    let mut created = admin.create(DEFINITIONS, &object(&definition)).await.expect("valid definition");
    created.set(&["status", "acceptedNames"], json!(created.get(&["spec", "names"])));
    created.set(&["status", "conditions"], json!([{"type": "Established", "status": "True"}]));
    admin.update_status(DEFINITIONS, &created).await.expect("valid status");
}

/// The administrator's client, and the cluster as the user `ann` sees it.
async fn start() -> (Client, TestCluster) {
    let fixture = FakeApiServer::new().await;
    let admin = serve_as(&fixture, "admin", "system:masters", None).await;
    define(&admin, "Boat", "boats").await;
    define(&admin, "Service", "services").await;
    for line in [
        "create clusterrole sailor --verb=* --resource=boats,services.sea.io,pods,namespaces",
        "create clusterrolebinding sailor --clusterrole sailor --user ann",
    ] {
        let output = run_xctl(admin.clone(), line).await;
        assert!(output.ends_with("created\n"), "{output}");
    }
    let client = serve_as(&fixture, "ann", "sailors", None).await;
    apply_manifest(&client, OBJECTS).await;
    (admin, TestCluster { client, directory: tempfile::tempdir().expect("directory is accessible") })
}

#[tokio::test]
async fn commands_know_columns_versions_categories_and_schemas() {
    let (_, cluster) = start().await;
    let lines = "
        auth can-i get crd
        get fleet
        get fleet dory
        get pods
        get boats.v1beta1.sea.io
        get baots
        get secrets,boats -o name
        describe boat dory
        explain boats.spec.crew
        explain services.v1beta1.sea.io.spec
        explain boats.spec.craw
        logs boat/dory
        set image services.sea.io/ferry a=b
        rollout status services.sea.io/ferry
        delete secrets,fleet --all";
    expect![[r#"
        $ xctl auth can-i get crd
        no
        [failed]
        $ xctl get fleet
        NAME               CREW
        boat.sea.io/dory   2

        NAME                   CREW
        service.sea.io/ferry   9
        $ xctl get fleet dory
        error: `fleet` takes no names: use TYPE/NAME for each object
        [failed]
        $ xctl get pods
        No resources found in default namespace.
        $ xctl get boats.v1beta1.sea.io
        NAME   AGE
        dory   5s
        $ xctl get baots
        error: unknown kind "baots" (did you mean "boats"?): `xctl api-resources` lists all kinds
        [failed]
        $ xctl get secrets,boats -o name
        boat.sea.io/dory
        error: secrets is forbidden: User "ann" cannot list resource "secrets" in API group "" in the namespace "default"
        [failed]
        $ xctl describe boat dory
        Name:                   dory
        Namespace:              default
        Labels:                 <none>
        Annotations:            <none>
        Created:                2026-11-24T10:00:00Z
        Spec:
          Crew:                 2
        $ xctl explain boats.spec.crew
        GROUP:      sea.io
        KIND:       Boat
        VERSION:    v1

        FIELD: crew <integer>

        DESCRIPTION:
            Who sails.^[[2J
        $ xctl explain services.v1beta1.sea.io.spec
        GROUP:      sea.io
        KIND:       Service
        VERSION:    v1beta1

        FIELD: spec <object>

        DESCRIPTION:
            <empty>

        FIELDS:
          crew	<integer>
            Who sails.^[[2J

        $ xctl explain boats.spec.craw
        error: field "craw" does not exist (did you mean "crew"?)
        [failed]
        $ xctl logs boat/dory
        error: boat/dory selects no pods by labels: name a pod instead
        [failed]
        $ xctl set image services.sea.io/ferry a=b
        error: services.sea.io have no containers
        [failed]
        $ xctl rollout status services.sea.io/ferry
        error: services.sea.io have no rollouts: only deployments, daemonsets and statefulsets do
        [failed]
        $ xctl delete secrets,fleet --all
        error: secrets is forbidden: User "ann" cannot list resource "secrets" in API group "" in the namespace "default"
        boat.sea.io/dory deleted
        service.sea.io/ferry deleted
        [failed]
    "#]].assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn the_category_all_has_each_custom_kind_once() {
    let (admin, _) = start().await;
    let output = run_xctl(admin, "get all,fleet -o name").await;
    let custom: Vec<_> = output.lines().filter(|line| *line != "service/kubernetes").collect();
    assert_eq!(custom, ["boat.sea.io/dory", "service.sea.io/ferry"]);
}

#[tokio::test]
async fn completion_adds_custom_kinds_to_the_built_in_ones() {
    let (_, cluster) = start().await;
    let offline = kind_names(None, Duration::MAX).await;
    let online = kind_names(Some(test_session(cluster.client, None)), Duration::MAX).await;
    assert!(offline.contains("pods"));
    assert_eq!(online.symmetric_difference(&offline).collect::<Vec<_>>(), ["boats", "services.sea.io"]);
}

#[tokio::test]
async fn why_finds_the_custom_object_that_holds_a_namespace_or_a_definition() {
    let (admin, mut cluster) = start().await;
    let held = json!({"apiVersion": "sea.io/v1", "kind": "Service",
        "metadata": {"namespace": "old", "name": "tug", "finalizers": ["sea.io/keep"]}});
    cluster.xctl("create namespace old").await;
    apply_manifest(&admin, &held.to_string()).await;
    let lines = "delete ns/old services.sea.io/tug -n old --wait=false\nwhy ns/old";
    expect![[r#"
        $ xctl delete ns/old services.sea.io/tug -n old --wait=false
        namespace/old deleted
        service.sea.io/tug deleted
        $ xctl why ns/old
        Service tug was deleted 5s ago but is blocked by the finalizer sea.io/keep, which a controller must remove; check that the finalizer's controller is running. As a result, Namespace old has been terminating for 5s and is waiting for its content to be deleted (services.sea.io tug). If that controller no longer exists, run `xctl patch service.sea.io tug --type merge -p '{"metadata":{"finalizers":null}}' -n old` to release Service tug.
    "#]].assert_eq(&cluster.transcript(lines).await);
    cluster.client = admin;
    let lines = "delete crd services.sea.io --wait=false\nwhy crd services.sea.io boats.sea.io";
    expect![[r#"
        $ xctl delete crd services.sea.io --wait=false
        customresourcedefinition.apiextensions.k8s.io/services.sea.io deleted
        $ xctl why crd services.sea.io boats.sea.io
        Service tug was deleted 5s ago but is blocked by the finalizer sea.io/keep, which a controller must remove; check that the finalizer's controller is running. As a result, CustomResourceDefinition services.sea.io is waiting for its objects to be deleted. If that controller no longer exists, run `xctl patch service.sea.io tug --type merge -p '{"metadata":{"finalizers":null}}' -n old` to release Service tug.
        CustomResourceDefinition boats.sea.io is healthy: it serves v1 and v1beta1.
    "#]].assert_eq(&cluster.transcript(lines).await);
}
