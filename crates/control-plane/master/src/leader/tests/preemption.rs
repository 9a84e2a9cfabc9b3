//! A preemption beside the controller that replaces its victim.

use xebec_apimachinery::object::Object;
use xebec_apiserver::{DeleteOptions, RequestContext, Target};
use xebec_json::json;
use xebec_model::condition;
use xebec_model::pod::node_name;

use super::{TestCluster, deployment, leading};

#[tokio::test(start_paused = true)]
async fn the_preemptor_gets_the_room_of_its_victim() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.join_node("n1", "10").await;
    for (name, class, replicas, cpu) in [("low", "", 2, "3"), ("high", "system-cluster-critical", 1, "6")] {
        let mut workload = deployment(name, replicas);
        let spec = &mut workload["spec"]["template"]["spec"];
        spec["priorityClassName"] = class.into();
        spec["containers"][0]["resources"] = json!({"requests": {"cpu": cpu}});
        cluster.create_json(workload).await;
        cluster.settle().await;
    }
    let placement = |pod: &Object| {
        [["spec", "nodeName"], ["status", "nominatedNodeName"]].map(|path| pod.text(&path).to_owned())
    };
    let (victims, others): (Vec<_>, Vec<_>) =
        cluster.list("pods", "default").into_iter().partition(Object::is_terminating);
    let [victim] = &victims[..] else { panic!("{victims:?}") };
    assert_eq!(condition::REASON.get(condition::get(victim, "DisruptionTarget")), "PreemptionByScheduler");
    assert_eq!(placement(&others[0]), ["", "n1"]);
    assert_eq!((others.len(), others.iter().filter_map(node_name).count()), (3, 1), "the replacement waits");
    assert!(cluster.events().contains(&"Normal Preempted".to_owned()));

    let options = DeleteOptions { grace_seconds: Some(0), ..DeleteOptions::default() };
    let target = Target::from_object(victim).expect("a known kind");
    cluster.api.delete(&RequestContext::system("test", 1), &target, &options).await.expect("deleted");
    cluster.settle().await;
    let pods = cluster.list("pods", "default");
    assert_eq!(placement(&pods[0]), ["n1", ""]);
    assert_eq!((pods.len(), pods.iter().filter_map(node_name).count()), (3, 2));
    cluster.shutdown().await;
}
