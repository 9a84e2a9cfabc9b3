//! An undo starts no finished Job or pod again, unless it is asked to.

use super::*;

const POD_SPEC: &str = "{restartPolicy: Never, containers: [{name: main, image: 'import:1'}]}";

async fn create_job(fixture: &FakeApiServer, admin: &TestCluster, name: &str, status: xebec_json::Value) {
    let job = format!(
        "{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, namespace: team}},
          spec: {{completions: 2, template: {{spec: {POD_SPEC}}}}}}}"
    );
    apply_manifest(&admin.client, &job).await;
    set_status(fixture, Key::new("batch/jobs", "team", name), status);
}

fn set_status(fixture: &FakeApiServer, key: Key, status: xebec_json::Value) {
    edit_stored(fixture, key, |object| object.set(&["status"], status));
}

fn ended(condition: &str) -> xebec_json::Value {
    json!({"conditions": [{"type": condition, "status": "True"}]})
}

#[tokio::test]
async fn only_unfinished_work_comes_back_by_itself() {
    let (fixture, admin) = start().await;
    prepare(&admin, "create namespace team").await;
    for (name, status) in [
        ("complete", ended("Complete")),
        ("failed", ended("Failed")),
        ("half", json!({"succeeded": 1})),
        ("running", json!({"active": 1})),
        ("tidied", ended("Complete")),
    ] {
        create_job(&fixture, &admin, name, status).await;
    }
    let pod =
        format!("{{apiVersion: v1, kind: Pod, metadata: {{name: once, namespace: team}}, spec: {POD_SPEC}}}");
    apply_manifest(&admin.client, &pod).await;
    set_status(&fixture, Key::new("pods", "team", "once"), json!({"phase": "Succeeded"}));
    fixture.clock.advance(600);
    prepare(&admin, "label -n team job/tidied a=b").await;
    delete_as_controller(&fixture, "batch", "jobs", "tidied").await;
    prepare(&admin, "delete -n team job/complete job/failed job/half job/running pod/once --wait=false")
        .await;
    let lines = "
        undo -n team --to 9:35 --yes
        undo -n team job/complete --yes
        undo -n team jobs/complete --run-finished";
    expect![[r#"
        $ xctl undo -n team --to 9:35 --yes
        create job.batch/running
            ! it runs again
        ! jobs/complete stays away: it had finished, and could overwrite newer data; `xctl undo -n team jobs/complete --run-finished` runs it again
        ! jobs/failed stays away: it had finished, and could overwrite newer data; `xctl undo -n team jobs/failed --run-finished` runs it again
        ! jobs/half stays away: some of its pods had finished, and could overwrite newer data; `xctl undo -n team jobs/half --run-finished` runs it again
        ! jobs/tidied stays away: it had finished, and could overwrite newer data; `xctl undo -n team jobs/tidied --run-finished` runs it again
        ! pods/once stays away: it had finished, and could overwrite newer data; `xctl undo -n team pods/once --run-finished` runs it again
        job.batch/running created
        $ xctl undo -n team job/complete --yes
        error: jobs/complete stays away: it had finished, and could overwrite newer data; `xctl undo -n team jobs/complete --run-finished` runs it again
        [failed]
        $ xctl undo -n team jobs/complete --run-finished
        create job.batch/complete
            ! it runs again
        job.batch/complete created
    "#]].assert_eq(&transcript(&admin, lines).await);
}

#[tokio::test]
async fn the_plan_for_a_deleted_namespace_names_its_finished_job() {
    let (fixture, admin) = start().await;
    prepare(&admin, "create namespace team").await;
    create_job(&fixture, &admin, "import", ended("Complete")).await;
    prepare(&admin, "create cronjob report -n team --image report:1 --schedule @hourly").await;
    fixture.clock.advance(600);
    delete_team(&fixture, &admin, &[("batch", "jobs", "import"), ("batch", "cronjobs", "report")]).await;
    fixture.clock.advance(7200);
    let lines =
        "undo -n team --to 9:35 --yes \n undo -n team jobs/import --earlier-namespaces --run-finished";
    expect![[r#"
        $ xctl undo -n team --to 9:35 --yes
        create namespace/team
            ! it is a new namespace; --earlier-namespaces reaches the history of the old one
        create cronjob.batch/report
        ! jobs/import stays away: it had finished, and could overwrite newer data; `xctl undo -n team jobs/import --earlier-namespaces --run-finished` runs it again
        namespace/team created
        cronjob.batch/report created
        $ xctl undo -n team jobs/import --earlier-namespaces --run-finished
        create job.batch/import
            ! it runs again
        job.batch/import created
    "#]].assert_eq(&transcript(&admin, lines).await);

    let cron_job = admin.xctl("get -n team cronjob/report -o json").await;
    let cron_job = Object::from_json(cron_job.as_bytes()).expect("JSON");
    let handled_until = xebec_kinds::batch::handled_until(&cron_job).expect("a time");
    assert_eq!(handled_until.to_string(), "2026-11-24T11:40:00Z", "the runs in between are not made up for");
}

#[tokio::test]
async fn an_undo_asks_before_it_resumes_a_cron_job() {
    let (_fixture, admin) = start().await;
    let changes = r#"
        create cronjob report --image report:1 --schedule @hourly
        patch cronjob report -p {"spec":{"suspend":true}}"#;
    prepare(&admin, changes).await;
    expect![[r#"
        $ xctl undo cronjob/report
        change cronjob.batch/report
            spec.suspend: true → false
            ! if it has missed a run while it was suspended, that starts at once
        error: nothing was changed: add --yes to carry out this plan
        [failed]
    "#]]
    .assert_eq(&transcript(&admin, "undo cronjob/report").await);
}
