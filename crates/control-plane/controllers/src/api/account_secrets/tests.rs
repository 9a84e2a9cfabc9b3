//! Tests for filling in and deleting service account token Secrets.

use expect_test::expect;
use xebec_json::json;

use super::*;
use crate::tests::TestCluster;

fn put_secret(cluster: &mut TestCluster, name: &str, account: &str) {
    cluster.put(json!({"apiVersion": "v1", "kind": "Secret", "type": ACCOUNT_TOKEN_SECRET,
        "metadata": {"namespace": "x", "name": name, "annotations": {ACCOUNT_NAME: account}}}));
}

fn put_account(cluster: &mut TestCluster) -> Object {
    let metadata = json!({"namespace": "x", "name": "bot"});
    cluster.put(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}))
}

/// Adds the token as the API server does.
fn sign(cluster: &mut TestCluster, name: &str) {
    cluster.edit_unchecked(SECRETS, "x", name, |secret| secret.set(&["data", "token"], "c2lnbmVk"));
}

#[test]
fn secret_is_filled_in_for_its_account() {
    let mut cluster = TestCluster::new();
    let account = put_account(&mut cluster);
    put_secret(&mut cluster, "bot-token", "bot");
    let key = ObjectKey::new(SECRETS, "x", "bot-token");
    cluster.reconcile(&AccountSecrets, &key);
    let filled = cluster.get(SECRETS, "x", "bot-token").expect("the object exists");
    assert_eq!(filled.get(&["data"]), Some(&json!({"ca.crt": "UEVN", "namespace": "eA=="})));
    assert_eq!(filled.annotation(ACCOUNT_UID), Some(account.uid()));
    assert_eq!(
        cluster.reconcile(&AccountSecrets, &key).actions.len(),
        1,
        "written again until it has its token"
    );
    sign(&mut cluster, "bot-token");
    assert_eq!(cluster.run_controllers(&[&AccountSecrets]), "");
    cluster.settings.ca_pem = "NEW".to_owned();
    assert_eq!(
        cluster.run_controllers(&[&AccountSecrets]),
        "update Secret bot-token\n",
        "a new CA is written to the Secret"
    );
    cluster
        .put(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "x", "name": "other"}}));
    assert_eq!(cluster.run_controllers(&[&AccountSecrets]), "", "other Secrets are ignored");
}

#[test]
fn secret_is_deleted_with_its_account() {
    let mut cluster = TestCluster::new();
    put_account(&mut cluster);
    put_secret(&mut cluster, "bot-token", "bot");
    cluster.reconcile(&AccountSecrets, &ObjectKey::new(SECRETS, "x", "bot-token"));
    sign(&mut cluster, "bot-token");
    cluster.delete(SERVICE_ACCOUNTS, "x", "bot", None);
    put_account(&mut cluster);
    expect![[r#"
        delete Secret bot-token
          Warning Secret/bot-token: ServiceAccountNotFound
    "#]]
    .assert_eq(&cluster.run_controllers(&[&AccountSecrets]));
}

#[test]
fn secret_may_be_created_before_its_account() {
    let mut cluster = TestCluster::new();
    put_secret(&mut cluster, "late", "bot");
    put_secret(&mut cluster, "never", "nobody");
    assert_eq!(cluster.run_controllers(&[&AccountSecrets]), "");
    cluster.advance(9);
    let account = put_account(&mut cluster);
    let keys = AccountSecrets.keys(&cluster, SERVICE_ACCOUNTS, &account);
    assert_eq!(keys, [ObjectKey::new(SECRETS, "x", "late")]);
    cluster.reconcile(&AccountSecrets, &keys[0]);
    sign(&mut cluster, "late");
    cluster.advance(1);
    expect![[r#"
        delete Secret never
          Warning Secret/never: ServiceAccountNotFound
    "#]]
    .assert_eq(&cluster.run_controllers(&[&AccountSecrets]));
}
