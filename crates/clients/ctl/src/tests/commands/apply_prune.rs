//! `apply --prune` against the real API server: only applied objects that the manifests no longer contain are
//! deleted.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

fn config_map(name: &str, labels: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, labels: {{{labels}}}}}\n---\n")
}

#[tokio::test]
async fn prunes_only_objects_with_the_label() {
    let cluster = TestCluster::start().await;
    let a = config_map("a", "app: shop");
    let b = config_map("b", "app: shop");
    let other = config_map("c", "app: other");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s, labels: {app: shop}}\n";
    cluster.write("all.yaml", &format!("{a}{b}{other}{secret}"));
    cluster.write("less.yaml", &format!("{a}{other}"));
    let lines = "
        apply -f DIR/all.yaml
        create configmap by-hand
        label configmap by-hand app=shop
        apply -f DIR/less.yaml --prune
        apply -f DIR/less.yaml --prune -l app=shop --prune-allowlist apps/v1/Ship
        apply -f DIR/less.yaml --prune -l app=shop --dry-run=client
        apply -f DIR/less.yaml --prune -l app=shop --dry-run=server
        apply -f DIR/less.yaml --prune -l app=shop --prune-allowlist core/v1/ConfigMap
        apply -f DIR/less.yaml --prune -l app=shop
        apply -f DIR/less.yaml --prune -l app=shop
        get configmaps,secrets -o name
        apply -f DIR/less.yaml --prune --all --prune-allowlist=core/v1/ConfigMap
    ";
    expect![[r#"
        $ xctl apply -f DIR/all.yaml
        configmap/a created
        configmap/b created
        configmap/c created
        secret/s created
        $ xctl create configmap by-hand
        configmap/by-hand created
        $ xctl label configmap by-hand app=shop
        configmap/by-hand labeled
        $ xctl apply -f DIR/less.yaml --prune
        error: --prune deletes objects: select them with -l SELECTOR, or use --all for all applied objects
        [failed]
        $ xctl apply -f DIR/less.yaml --prune -l app=shop --prune-allowlist apps/v1/Ship
        error: --prune-allowlist "apps/v1/Ship": unknown kind: `xctl api-resources` lists all kinds
        [failed]
        $ xctl apply -f DIR/less.yaml --prune -l app=shop --dry-run=client
        configmap/a unchanged (dry run)
        configmap/b pruned (dry run)
        secret/s pruned (dry run)
        $ xctl apply -f DIR/less.yaml --prune -l app=shop --dry-run=server
        configmap/a unchanged (server dry run)
        configmap/b pruned (server dry run)
        secret/s pruned (server dry run)
        $ xctl apply -f DIR/less.yaml --prune -l app=shop --prune-allowlist core/v1/ConfigMap
        configmap/a unchanged
        configmap/b pruned
        $ xctl apply -f DIR/less.yaml --prune -l app=shop
        configmap/a unchanged
        secret/s pruned
        $ xctl apply -f DIR/less.yaml --prune -l app=shop
        configmap/a unchanged
        $ xctl get configmaps,secrets -o name
        configmap/a
        configmap/by-hand
        configmap/c
        configmap/paint
        $ xctl apply -f DIR/less.yaml --prune --all --prune-allowlist=core/v1/ConfigMap
        configmap/a unchanged
        configmap/c unchanged
        configmap/paint pruned
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn prunes_nothing_after_an_error_or_in_other_namespaces() {
    let cluster = TestCluster::start().await;
    let a = config_map("a", "app: shop");
    let b = config_map("b", "app: shop");
    cluster.write("both.yaml", &format!("{a}{b}"));
    cluster.write("a.yaml", &a);
    cluster.write("wrong.yaml", &format!("{a}apiVersion: v1\nkind: Ship\n"));
    let lines = "
        create namespace team
        apply -n team -f DIR/both.yaml
        apply -f DIR/both.yaml
        apply -f DIR/wrong.yaml --prune -l app=shop
        apply -f DIR/a.yaml --prune -l app=shop
        get configmaps -n team -o name
    ";
    let text = cluster.transcript(lines).await;
    let text = text.replace(&cluster.directory.path().display().to_string(), "DIR");
    expect![[r#"
        $ xctl create namespace team
        namespace/team created
        $ xctl apply -n team -f DIR/both.yaml
        configmap/a created
        configmap/b created
        $ xctl apply -f DIR/both.yaml
        configmap/a created
        configmap/b created
        $ xctl apply -f DIR/wrong.yaml --prune -l app=shop
        configmap/a unchanged
        error: DIR/wrong.yaml: document 2 (line 5): unknown kind "Ship" in "v1": `xctl api-resources` lists all kinds
        [failed]
        $ xctl apply -f DIR/a.yaml --prune -l app=shop
        configmap/a unchanged
        configmap/b pruned
        $ xctl get configmaps -n team -o name
        configmap/a
        configmap/b
    "#]]
    .assert_eq(&text);
}
