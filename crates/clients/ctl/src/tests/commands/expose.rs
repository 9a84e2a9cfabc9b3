//! `expose`: Services for a Deployment.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn creates_a_service_with_the_given_options() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        expose deployment web --port 80 --target-port 8080
        get svc web -o jsonpath={.spec.selector.app}:{.spec.ports[0].targetPort}{"\n"}
        expose deployment web --name inner --port 80 --selector=app=web,tier=back -l team=red --cluster-ip=None
        get svc inner -o jsonpath={.spec.selector}{.metadata.labels}{.spec.clusterIP}{"\n"}
        expose deployment web --name odd --port 80 --selector=app
        delete svc inner
        get deploy,svc -o name
    "#;
    expect![[r#"
        $ xctl expose deployment web --port 80 --target-port 8080
        service/web exposed
        $ xctl get svc web -o jsonpath={.spec.selector.app}:{.spec.ports[0].targetPort}{"\n"}
        web:8080
        $ xctl expose deployment web --name inner --port 80 --selector=app=web,tier=back -l team=red --cluster-ip=None
        service/inner exposed
        $ xctl get svc inner -o jsonpath={.spec.selector}{.metadata.labels}{.spec.clusterIP}{"\n"}
        {"app":"web","tier":"back"}{"team":"red"}None
        $ xctl expose deployment web --name odd --port 80 --selector=app
        error: --selector app: expected KEY=VALUE
        [failed]
        $ xctl delete svc inner
        service/inner deleted
        $ xctl get deploy,svc -o name
        deployment.apps/web
        service/web
    "#]]
.assert_eq(&cluster.transcript(lines).await);
}
