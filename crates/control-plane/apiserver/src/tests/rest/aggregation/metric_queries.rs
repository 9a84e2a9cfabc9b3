//! The queries of autoscalers reach a metrics adapter in the form that Kubernetes sends.

use expect_test::expect;
use xebec_kinds::metric_query::{MetricQuery, MetricSubject};

use super::*;
use crate::aggregation::{query_metric, sync_api_services};

/// Answers with one sample, whose name is the request's URI.
async fn adapter(uri: http::Uri) -> Json<Value> {
    let name = uri.path_and_query().map(ToString::to_string);
    Json(json!({"items": [{"describedObject": {"name": name}, "value": "1500m"}]}))
}

#[tokio::test]
async fn queries_go_to_the_registered_adapter() {
    let (rest, server) = registered_with(Router::new().fallback(adapter)).await;
    let ask = async |metric: &str, subject: MetricSubject| {
        let query = MetricQuery {
            namespace: "shop".into(),
            metric: metric.into(),
            series: "verb=GET".into(),
            subject,
        };
        match query_metric(&rest.api.0, &admin(), &query).await {
            Ok(samples) => format!("{} {}\n", samples[0].millis, samples[0].name),
            Err(error) => format!("{error}\n"),
        }
    };
    let mut answers = ask("queue", MetricSubject::External).await;
    for group in ["custom.metrics.k8s.io", "external.metrics.k8s.io"] {
        rest.send("POST", SERVICES, &api_service(group, "v1beta1", &server.ca_bundle())).await;
    }
    answers += &ask("queue", MetricSubject::External).await;
    expose(&rest.api, server.port()).await;
    sync_api_services(&rest.api.0, &admin()).await;
    let object = MetricSubject::Object { resource: "services".into(), name: "web".into() };
    for subject in
        [MetricSubject::Pods("app=web".into()), object, MetricSubject::Namespace, MetricSubject::External]
    {
        answers += &ask("hits|sum", subject).await;
    }
    answers += &ask("..", MetricSubject::External).await;
    expect![[r#"
        no APIService serves external.metrics.k8s.io: install a metrics adapter
        APIService "v1beta1.external.metrics.k8s.io" is not available: not checked yet
        1500 /apis/custom.metrics.k8s.io/v1beta1/namespaces/shop/pods/*/hits%7Csum?labelSelector=app%3Dweb&metricLabelSelector=verb%3DGET
        1500 /apis/custom.metrics.k8s.io/v1beta1/namespaces/shop/services/web/hits%7Csum?metricLabelSelector=verb%3DGET
        1500 /apis/custom.metrics.k8s.io/v1beta1/namespaces/shop/metrics/hits%7Csum?metricLabelSelector=verb%3DGET
        1500 /apis/external.metrics.k8s.io/v1beta1/namespaces/shop/hits%7Csum?labelSelector=verb%3DGET
        the name ".." may not be '..'
    "#]].assert_eq(&answers);
}
