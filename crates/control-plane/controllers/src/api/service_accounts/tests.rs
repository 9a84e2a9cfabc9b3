//! Tests for the objects that every namespace gets.

use expect_test::expect;

use super::*;
use crate::tests::TestCluster;

#[test]
fn namespace_gets_service_account_and_root_ca() {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "x"}}));
    expect![[r#"
        create ServiceAccount default
        create ConfigMap kube-root-ca.crt
    "#]]
    .assert_eq(&cluster.run_controllers(&[&ServiceAccounts]));
    cluster.edit(CONFIG_MAPS, "x", ROOT_CA, |map| map.set(&["data", "ca.crt"], "forged"));
    cluster.delete(SERVICE_ACCOUNTS, "x", ACCOUNT, None);
    expect![[r#"
        create ServiceAccount default
        update ConfigMap kube-root-ca.crt
    "#]]
    .assert_eq(&cluster.run_controllers(&[&ServiceAccounts]));
    let map = cluster.get(CONFIG_MAPS, "x", ROOT_CA).expect("the object exists");
    assert_eq!(map.text(&["data", "ca.crt"]), "PEM");
}
