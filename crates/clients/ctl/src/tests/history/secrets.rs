//! A deleted Secret comes back for those who may have it, and no record or answer shows it.

use xebec_model::secret::KIND as SECRETS;

use super::*;

const VALUE: &str = "get secret/db -n team -o jsonpath={.data.password}";

fn assert_hidden(text: &str) {
    assert!(!text.contains("hunter") && !text.contains("aHVudGVy"), "{text}");
}

async fn plan_stand_in(admin: &TestCluster) -> Object {
    let session = test_session(admin.client.clone(), None);
    let request = session.in_namespace("team").history_request(None, "", Some("9:35")).expect("valid");
    let request = xebec_rpc::v1::HistoryRequest { earlier_namespaces: true, ..request };
    let plan = session.plan_undo(&request).await.expect("a plan");
    assert_hidden(&serde_json::to_string(&plan).expect("JSON"));
    let step = plan.steps.iter().find(|step| step.target.kind == "Secret").expect("a step");
    Object::from_json(step.object.get().as_bytes()).expect("an object")
}

/// The Secret `db` in the namespace `team`, from before 9:35.
async fn start_with_secret() -> (FakeApiServer, TestCluster) {
    let (fixture, admin) = start().await;
    prepare(
        &admin,
        "create namespace team \n create secret generic db -n team --from-literal password=hunter1",
    )
    .await;
    fixture.clock.advance(600);
    (fixture, admin)
}

#[tokio::test]
async fn no_record_and_no_answer_has_a_value_of_a_secret() {
    let (fixture, admin) = start_with_secret().await;
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "stringData": {"password": "hunter2", "user": "hunter"},
        "metadata": {"name": "db", "namespace": "team", "annotations": {"copy": "hunter2"}}});
    apply_manifest(&admin.client, &secret.to_string()).await;
    let lines = "
        undo secret/db -n team
        delete secret db -n team
        history secret/db -n team
        get secret/db -n team --at 9:35
        undo secret/db -n team --to 9:35 --dry-run=server";
    expect![[r#"
        $ xctl undo secret/db -n team
        error: secrets/db is not changed back: the history has only the values of deleted Secrets
        [failed]
        $ xctl delete secret db -n team
        secret/db deleted
        $ xctl history secret/db -n team
        REVISION   TIME                  USER   CLIENT   CHANGE
        1007       2026-11-24 09:30:00   ann             created secret/db
        1008       2026-11-24 09:40:00   ann             changed secret/db
            data.password: (old value) → (new value)
            data.user: (none) → (new value)
            metadata.annotations.copy: (none) → (new value)
        1009       2026-11-24 09:40:00   ann             deleted secret/db
        $ xctl get secret/db -n team --at 9:35
        error: secrets/db has changed since, and the history shows no values of Secrets
        [failed]
        $ xctl undo secret/db -n team --to 9:35 --dry-run=server
        create secret/db
            ! it has changed since then, and gets the values that it had last
        secret/db created (server dry run)
    "#]]
    .assert_eq(&transcript(&admin, lines).await);

    let created = admin.client.create(SECRETS, &plan_stand_in(&admin).await).await.expect("created");
    assert_hidden(&format!("{created:?}"));
    assert_eq!(admin.xctl(&format!("{VALUE}{{.metadata.annotations.copy}}")).await, "aHVudGVyMg==hunter2");
    let records = format!("{:?}", fixture.store.read_history(HistoryQuery::copy(0..u64::MAX)).await);
    assert!(records.contains("password"), "{records}");
    assert_hidden(&records);
}

#[tokio::test]
async fn a_namespace_comes_back_with_generated_keys_but_not_with_revoked_tokens() {
    let (fixture, admin) = start_with_secret().await;
    let owner =
        json!({"apiVersion": "sea.io/v1", "kind": "Vault", "name": "a", "uid": "1", "controller": true});
    edit_stored(&fixture, Key::new("secrets", "team", "db"), |secret| {
        secret.set(&["metadata", "ownerReferences"], json!([owner]));
    });
    prepare(&admin, "create serviceaccount ci -n team").await;
    let token = json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": {"name": "ci", "namespace": "team", "annotations": {"kubernetes.io/service-account.name": "ci"}},
        "stringData": {"token": "hunter"}});
    apply_manifest(&admin.client, &token.to_string()).await;
    fixture.clock.advance(600);
    delete_team(&fixture, &admin, &[("", "secrets", "db"), ("", "secrets", "ci")]).await;
    expect![[r#"
        $ xctl undo -n team --to 9:45 --yes
        create namespace/team
            ! it is a new namespace; --earlier-namespaces reaches the history of the old one
        create secret/ci
            ! it gets a new token, and the earlier one stays invalid
        create secret/db
            ! it no longer has an owner
        namespace/team created
        secret/ci created
        secret/db created
    "#]]
    .assert_eq(&transcript(&admin, "undo -n team --to 9:45 --yes").await);
    assert_eq!(admin.xctl(&format!("{VALUE}{{.metadata.ownerReferences}}")).await, "aHVudGVyMQ==");
    assert_eq!(admin.xctl("get secret/ci -n team -o jsonpath={.data.token}").await, "");
}

#[tokio::test]
async fn an_owner_comes_back_with_its_secret() {
    let (fixture, admin) = start_with_secret().await;
    prepare(&admin, "create configmap cluster -n team").await;
    let uid = admin.xctl("get cm/cluster -n team -o jsonpath={.metadata.uid}").await;
    let owner =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "cluster", "uid": uid, "controller": true});
    edit_stored(&fixture, Key::new("secrets", "team", "db"), |secret| {
        secret.set(&["metadata", "ownerReferences"], json!([owner]));
    });
    prepare(&admin, "delete cm/cluster -n team").await;
    delete_as_controller(&fixture, "", "secrets", "db").await;
    prepare(&admin, "undo cm/cluster -n team").await;
    assert_eq!(admin.xctl(VALUE).await, "aHVudGVyMQ==");
}

#[tokio::test]
async fn a_secret_is_kept_as_long_as_some_node_keeps_folders() {
    let (fixture, admin) = start_with_secret().await;
    prepare(&admin, "delete secret db -n team").await;
    let stand_in = plan_stand_in(&admin).await;
    fixture.clock.advance(24 * 3600 + 1);
    assert!(admin.xctl("undo secret/db -n team").await.contains("its values are no longer kept"));
    let refusal = admin.client.create(SECRETS, &stand_in).await.expect_err("it has expired");
    assert!(refusal.message.contains("no such sealed Secret"), "{refusal}");

    let node = "{apiVersion: v1, kind: Node, metadata: {name: n1, annotations: {xebec.io/deleted-volume-hours: '48'}}}";
    apply_manifest(&admin.client, node).await;
    prepare(&admin, "undo secret/db -n team").await;
    assert_eq!(admin.xctl(VALUE).await, "aHVudGVyMQ==");
}

#[tokio::test]
async fn an_undo_needs_the_rights_to_read_and_to_create_the_secret() {
    let (fixture, admin) = start_with_secret().await;
    prepare(&admin, "delete secret db -n team").await;
    let stand_in = plan_stand_in(&admin).await;
    for (name, verbs, lacking) in
        [("rita", "get", Some("create")), ("carl", "create", Some("get")), ("bob", "get,create", None)]
    {
        let grant = format!(
            "create role {name} --verb {verbs} --resource secrets -n team
             create rolebinding {name} --role {name} --user {name} -n team"
        );
        prepare(&admin, &grant).await;
        let outcome = user(&fixture, name, "users").await.client.create(SECRETS, &stand_in).await;
        match lacking {
            Some(verb) => {
                assert!(outcome.expect_err(name).message.contains(&format!("cannot {verb}")), "{name}")
            }
            None => drop(outcome.expect(name)),
        }
    }
    assert_eq!(admin.xctl(VALUE).await, "aHVudGVyMQ==");
}

#[tokio::test]
async fn the_next_tenant_of_a_namespace_gets_no_earlier_secret() {
    let (fixture, admin) = start_with_secret().await;
    delete_team(&fixture, &admin, &[("", "secrets", "db")]).await;
    let stand_in = plan_stand_in(&admin).await;
    let again = "
        create namespace team
        create role owner --verb get,list,create --resource secrets -n team
        create rolebinding owner --role owner --user bob -n team";
    prepare(&admin, again).await;
    let bob = user(&fixture, "bob", "users").await;
    let refusal = bob.client.create(SECRETS, &stand_in).await.expect_err("it was another tenant's");
    assert!(refusal.message.contains("no such sealed Secret"), "{refusal}");
    let mut guess = stand_in.clone();
    guess.set(&["data", "(sealed)"], "AAAAAAAAAAAAAAAAAAAAAA==");
    admin.client.create(SECRETS, &guess).await.expect_err("wide rights do not replace the plan");
    let plan = admin.xctl("undo secret/db -n team --earlier-namespaces --dry-run=client").await;
    assert!(plan.contains("SECURITY: the users of the present namespace get a Secret"), "{plan}");

    // Nor does the first tenant get what a controller has created for the second.
    let issued =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls", "namespace": "team"}});
    let target = Target::new("", "", "secrets", "team", "", "").expect("a target");
    let acme = RequestContext::system("acme", 1);
    fixture.server.create(&acme, &target, Object::from_typed(&issued)).await.expect("created");
    delete_team(&fixture, &admin, &[("", "secrets", "tls")]).await;
    prepare(&admin, "undo -n team --to 9:35 --yes").await;
    assert_eq!(admin.xctl("get secrets -n team -o name").await, "secret/db\n");
}

#[tokio::test]
async fn a_stand_in_is_never_stored() {
    let (_fixture, admin) = start_with_secret().await;
    prepare(&admin, "delete secret db -n team").await;
    let stand_in = plan_stand_in(&admin).await;
    prepare(&admin, "create secret generic db -n team").await;
    let refusal = admin.client.update(SECRETS, &stand_in).await.expect_err("no Secret has that key");
    assert_eq!(refusal.reason, xebec_client::Reason::Invalid);
}
