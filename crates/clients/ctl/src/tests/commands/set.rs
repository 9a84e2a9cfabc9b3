//! `set`: images, environment variables and resources.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn changes_the_pod_template() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        set image deployment/web web=example.com/web:2
        set image deployment/web web=example.com/web:2
        set image deployment/web wbe=example.com/web:2
        set env deploy web COLOR=blue
        set env deploy web --from=configmap/paint --prefix=PAINT_
        set env deploy web --list
        set env deploy web --from=configmap/paint --keys=shape
        set env deploy web --from=node/n1
        set image deploy web web=example.com/web:9 --dry-run=server
        set image deploy web web=example.com/web:9 --dry-run=client -o name
        set resources deploy web --limits memory=64Mi
        get deploy web -o jsonpath={.spec.template.spec.containers[0].image}{"\n"}
    "#;
    expect![[r#"
        $ xctl set image deployment/web web=example.com/web:2
        deployment.apps/web image updated
        $ xctl set image deployment/web web=example.com/web:2
        $ xctl set image deployment/web wbe=example.com/web:2
        error: web has no container "wbe"
        [failed]
        $ xctl set env deploy web COLOR=blue
        deployment.apps/web env updated
        $ xctl set env deploy web --from=configmap/paint --prefix=PAINT_
        deployment.apps/web env updated
        $ xctl set env deploy web --list
        # deployment.apps/web, container web
        COLOR=blue
        # PAINT_COLOR from {"configMapKeyRef":{"key":"color","name":"paint"}}
        $ xctl set env deploy web --from=configmap/paint --keys=shape
        error: --keys: configmap/paint has no key "shape"
        [failed]
        $ xctl set env deploy web --from=node/n1
        error: --from node/n1: expected configmap/NAME or secret/NAME
        [failed]
        $ xctl set image deploy web web=example.com/web:9 --dry-run=server
        deployment.apps/web image updated (server dry run)
        $ xctl set image deploy web web=example.com/web:9 --dry-run=client -o name
        deployment.apps/web
        $ xctl set resources deploy web --limits memory=64Mi
        deployment.apps/web resource requirements updated
        $ xctl get deploy web -o jsonpath={.spec.template.spec.containers[0].image}{"\n"}
        example.com/web:2
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
