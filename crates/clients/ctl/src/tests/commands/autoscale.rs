//! `autoscale`: autoscalers for a Deployment.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn creates_an_autoscaler_with_the_given_targets() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        autoscale deployment web --max 5
        autoscale deploy/web --name both --min 2 --max 4 --cpu 70% --memory 200
        autoscale deploy/web --name odd --max 4 --cpu much
        autoscale deploy/web --name odd --min 5 --max 4
        autoscale deploy/none --max 4
        get hpa -o jsonpath={.items[*].spec.metrics[*].resource}{"\n"}
    "#;
    expect![[r#"
        $ xctl autoscale deployment web --max 5
        horizontalpodautoscaler.autoscaling/web autoscaled
        $ xctl autoscale deploy/web --name both --min 2 --max 4 --cpu 70% --memory 200
        horizontalpodautoscaler.autoscaling/both autoscaled
        $ xctl autoscale deploy/web --name odd --max 4 --cpu much
        error: --cpu much: expected a percentage such as 70%, or an amount such as 200m
        [failed]
        $ xctl autoscale deploy/web --name odd --min 5 --max 4
        error: HorizontalPodAutoscaler.autoscaling "odd" is invalid: spec.maxReplicas: Invalid value: 4: must be greater than or equal to `minReplicas`
        [failed]
        $ xctl autoscale deploy/none --max 4
        error: deployments.apps "none" not found; `xctl get deployments` lists the existing ones
        [failed]
        $ xctl get hpa -o jsonpath={.items[*].spec.metrics[*].resource}{"\n"}
        {"name":"cpu","target":{"averageUtilization":70,"type":"Utilization"}} {"name":"memory","target":{"averageValue":"200Mi","type":"AverageValue"}} {"name":"cpu","target":{"averageUtilization":80,"type":"Utilization"}}
    "#]].assert_eq(&cluster.transcript(lines).await);
}
