//! Autoscalers, ServiceCIDRs and migrations, with the real API server behind their plans.

use xebec_apiserver::Patch;

use super::*;

async fn leading_cluster() -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.settle().await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn an_autoscaler_keeps_its_bounds_without_metrics() {
    let cluster = leading_cluster().await;
    cluster.create_json(deployment("web", 1)).await;
    let queue = json!({"metric": {"name": "queue"}, "target": {"type": "Value", "value": "1"}});
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"namespace": "default", "name": "web"},
        "spec": {"minReplicas": 2, "maxReplicas": 3, "metrics": [{"type": "External", "external": queue}],
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}});
    cluster.create_json(autoscaler).await;
    cluster.settle().await;
    assert_eq!(cluster.pods().len(), 2);
    let stored = cluster.list("autoscaling/horizontalpodautoscalers", "default").remove(0);
    assert_eq!(
        xebec_model::condition::find(&stored, "AbleToScale").expect("set").json()["reason"],
        "SucceededRescale"
    );
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_ready_range_gives_addresses_that_nobody_has_set_aside() {
    let cluster = leading_cluster().await;
    let create = async |address: &str| {
        let service = Object::from_typed(&json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"namespace": "default", "name": "web"}, "spec": {"clusterIP": address, "ports": [{"port": 80}]}}));
        let target =
            Target::collection(resource_table::find("", "services").expect("a known kind"), "default");
        cluster
            .api
            .create(&RequestContext::system("test", 1), &target, service)
            .await
            .map_err(|error| error.message)
    };
    assert!(create("10.50.0.7").await.expect_err("no range has it").contains("not in the valid range"));
    for (kind, name, spec) in [
        ("ServiceCIDR", "more", json!({"cidrs": ["10.50.0.0/24"]})),
        ("IPAddress", "10.50.0.8", json!({"parentRef": {"resource": "printers", "name": "hall"}})),
    ] {
        let object = json!({"apiVersion": "networking.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        cluster.create_json(object).await;
    }
    cluster.settle().await;
    assert!(create("10.50.0.8").await.expect_err("it is set aside").contains("already allocated"));
    create("10.50.0.7").await.expect("the range is ready");
    cluster.settle().await;
    let addresses = cluster.list("networking.k8s.io/ipaddresses", "");
    assert!(
        addresses
            .iter()
            .any(|it| it.name() == "10.50.0.7" && it.text(&["spec", "parentRef", "name"]) == "web")
    );
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_migration_rewrites_the_objects_of_an_earlier_version() {
    let cluster = leading_cluster().await;
    let versions = |stored: &str| {
        ["v1", "v2"].map(|name| {
            json!({"name": name, "served": true, "storage": name == stored, "schema": {"openAPIV3Schema": {"type": "object"}}})
        })
    };
    let definition = Object::from_typed(
        &json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "boats.a.io"},
        "spec": {"group": "a.io", "scope": "Cluster", "names": {"plural": "boats", "kind": "Boat"}, "versions": versions("v1")}}),
    );
    let target = Target::from_object(&definition).expect("a known kind");
    cluster.create(definition).await;
    cluster.settle().await;
    cluster.create_json(json!({"apiVersion": "a.io/v1", "kind": "Boat", "metadata": {"name": "a"}})).await;
    let patch = Patch::Merge(json!({"spec": {"versions": versions("v2")}}));
    cluster.api.patch(&RequestContext::system("test", 1), &target, &patch).await.expect("patched");
    let migration = json!({"apiVersion": "storagemigration.k8s.io/v1", "kind": "StorageVersionMigration",
        "metadata": {"name": "boats"}, "spec": {"resource": {"group": "a.io", "resource": "boats"}}});
    cluster.create_json(migration).await;
    cluster.settle().await;
    let only = |resource: &str| cluster.list(resource, "").remove(0);
    assert_eq!(only("a.io/boats").api_version(), "a.io/v2");
    let definition = only("apiextensions.k8s.io/customresourcedefinitions");
    assert_eq!(definition.get(&["status", "storedVersions"]), Some(&json!(["v2"])));
    assert!(
        xebec_model::condition::find(&only("storagemigration.k8s.io/storageversionmigrations"), "Succeeded")
            .is_some()
    );
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_cron_job_records_when_its_schedule_changes() {
    let cluster = TestCluster::start().await;
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]});
    let mut cron_job = Object::from_typed(&json!({"apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": {"namespace": "default", "name": "tick"},
        "spec": {"schedule": "0 * * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}}));
    cluster.create(cron_job.clone()).await;
    let context = RequestContext::system("test", 1);
    let target = Target::from_object(&cron_job).expect("a known kind");
    for (schedule, is_recorded) in [("0 * * * *", false), ("1 * * * *", true), ("1 * * * *", true)] {
        cron_job.set(&["spec", "schedule"], schedule);
        let stored = cluster.api.update(&context, &target, cron_job.clone()).await.expect("updated");
        assert_eq!(stored.annotation(xebec_kinds::batch::SCHEDULED_SINCE).is_some(), is_recorded);
    }
    cluster.shutdown().await;
}
