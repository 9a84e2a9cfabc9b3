//! Tests for containers that cannot start: images, commands, and pods that the API server rejects.

use expect_test::expect;
use xebec_json::json;

use super::super::{Situation, event, node, pod_with_state};
use super::{crashing, deployed, deployment, ended_run, replica_set, waiting, with_field};

#[test]
fn image_that_no_node_has() {
    let message = "image \"example.com/web:1\" is not on this node; import it with `xebec image import`";
    let missing = pod_with_state("web-a", &waiting("ErrImagePull", message), &json!({}));
    deployed(missing)
        .check("Deployment/web", &expect!["Pod web-a cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
}

#[test]
fn invalid_image_name() {
    let message = "Failed to apply default image tag \"Web:1\": repository name must be lowercase";
    let named = pod_with_state("web-a", &waiting("InvalidImageName", message), &json!({}));
    deployed(named)
        .check("Deployment/web", &expect![[r#"Pod web-a cannot start its container web: the image example.com/web:1 cannot be used (Failed to apply default image tag "Web:1": repository name must be lowercase); write the image name as NAME:TAG or REGISTRY/NAME:TAG, in lower case. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a cannot start its container web: the image example.com/web:1 cannot be used (Failed to apply default image tag "Web:1": repository name must be lowercase); write the image name as NAME:TAG or REGISTRY/NAME:TAG, in lower case."#]]);
}

#[test]
fn command_that_its_image_lacks() {
    let mut last = ended_run(127, "StartError", 0);
    last["terminated"]["message"] = "cannot start \"/wbe\": No such file or directory".into();
    deployed(crashing(&last))
        .check("Deployment/web", &expect![[r#"Pod web-a keeps restarting: its container web failed to start: cannot start "/wbe": No such file or directory; correct its command or args, which refer to a file that is missing from the image or not executable. Its container web was restarted 3 times and last ran for 0s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a keeps restarting: its container web failed to start: cannot start "/wbe": No such file or directory; correct its command or args, which refer to a file that is missing from the image or not executable. Its container web was restarted 3 times and last ran for 0s, ending 30s ago. The next restart is in 10s."#]]);
}

#[test]
fn image_for_another_architecture() {
    let mut last = ended_run(126, "StartError", 0);
    last["terminated"]["message"] = "cannot start \"/web\": Exec format error (os error 8)".into();
    deployed(crashing(&last))
        .check("Deployment/web", &expect![[r#"Pod web-a keeps restarting: its container web failed to start (cannot start "/web": Exec format error (os error 8)) because its image is for a different CPU architecture; use an image that is built for the node's architecture. Its container web was restarted 3 times and last ran for 0s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a keeps restarting: its container web failed to start (cannot start "/web": Exec format error (os error 8)) because its image is for a different CPU architecture; use an image that is built for the node's architecture. Its container web was restarted 3 times and last ran for 0s, ending 30s ago. The next restart is in 10s."#]]);
}

#[test]
fn program_exits_with_restart_policy_always() {
    deployed(crashing(&ended_run(0, "Completed", 1)))
        .log(&["done"])
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web exits successfully, and restartPolicy Always starts it again; give it a long-running command, or use a Pod with restartPolicy OnFailure if it is meant to exit. Its log ends with: done. Its container web was restarted 3 times and last ran for 1s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web exits successfully, and restartPolicy Always starts it again; give it a long-running command, or use a Pod with restartPolicy OnFailure if it is meant to exit. Its log ends with: done. Its container web was restarted 3 times and last ran for 1s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn program_logs_an_error_before_it_exits() {
    deployed(crashing(&ended_run(1, "Error", 2)))
        .log(&["starting", "config.yaml: line 3: unknown key \"colr\""])
        .check("Deployment/web", &expect![[r#"Pod web-a keeps restarting: its container web exits with code 1 after printing: config.yaml: line 3: unknown key "colr"; fix this error (`xctl logs web-a -c web` shows the full log). Its log ends with: starting ⏎ config.yaml: line 3: unknown key "colr". Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a keeps restarting: its container web exits with code 1 after printing: config.yaml: line 3: unknown key "colr"; fix this error (`xctl logs web-a -c web` shows the full log). Its log ends with: starting ⏎ config.yaml: line 3: unknown key "colr". Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."#]]);
}

#[test]
fn memory_limit_with_milli_suffix() {
    let state = waiting("CreateContainerError", "write memory.limit_in_bytes: Device or resource busy");
    let pod = with_field(
        pod_with_state("web-a", &state, &json!({})),
        "resources",
        json!({"limits": {"memory": "128m"}}),
    );
    deployed(pod)
        .check("Deployment/web", &expect!["Pod web-a cannot start its container web: its resources.limits.memory is 128m, which is 0.128 bytes; write 128Mi if you meant mebibytes. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a cannot start its container web: its resources.limits.memory is 128m, which is 0.128 bytes; write 128Mi if you meant mebibytes."]);
}

#[test]
fn isolation_unsupported_by_the_node() {
    let mut rejected = pod_with_state("web-a", &json!({}), &json!({}));
    rejected["status"] = json!({"phase": "Failed", "reason": "PodOSNotSupported",
        "message": "Pod was rejected: spec.os.name is \"windows\", and this node runs linux"});
    Situation::default().with(node("n1", "2", "4Gi")).with(rejected).check("Pod/web-a", &expect![[r#"Pod web-a was rejected by its node: Pod was rejected: spec.os.name is "windows", and this node runs linux; correct the manifest, delete the pod, and apply the manifest again."#]]);
    let without_sandbox = pod_with_state("web-a", &waiting("ContainerCreating", ""), &json!({}));
    let message = "Failed to create pod sandbox: spec.hostUsers is false, and this node has no user namespaces for pods: \
         leave the field out";
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(without_sandbox)
        .with(event("Pod/web-a", "FailedCreatePodSandBox", message, 2))
        .check("Pod/web-a", &expect!["Pod web-a has been starting on node n1 for 10m and reports an error: Failed to create pod sandbox: spec.hostUsers is false, and this node has no user namespaces for pods: leave the field out; correct the manifest, delete the pod, and apply the manifest again."]);
}

/// The Deployment web without pods, and the error that prevents them.
fn rejected_by_admission(message: &str) -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(deployment(0)).with(replica_set()).with(event(
        "ReplicaSet/web-1",
        "FailedCreate",
        &format!("Error creating: pods \"web-1-x7\" is forbidden: {message}"),
        7,
    ))
}

#[test]
fn exceeded_quota() {
    rejected_by_admission("exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2")
        .check("Deployment/web", &expect!["Deployment web cannot create its pods: exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2; raise the ResourceQuota with `xctl edit resourcequota small`, or delete or shrink other pods in the namespace. As a result, Deployment web has 0 of 1 replicas available."])
        .check("ReplicaSet/web-1", &expect!["ReplicaSet web-1 cannot create its pods: exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2; raise the ResourceQuota with `xctl edit resourcequota small`, or delete or shrink other pods in the namespace. As a result, ReplicaSet web-1 has 0 of 1 replicas ready."]);
}

#[test]
fn quota_requires_limits() {
    rejected_by_admission("failed quota: small: must specify limits.cpu,limits.memory for: web")
        .check("Deployment/web", &expect!["Deployment web cannot create its pods: failed quota: small: must specify limits.cpu,limits.memory for: web; set limits.cpu,limits.memory in the resources of each container, as the ResourceQuota requires. As a result, Deployment web has 0 of 1 replicas available."]);
}

#[test]
fn limit_range() {
    rejected_by_admission("maximum memory usage per Container is 1Gi, but limit is 2Gi")
        .check("Deployment/web", &expect!["Deployment web cannot create its pods: maximum memory usage per Container is 1Gi, but limit is 2Gi; set the resources of its containers within the LimitRange of the namespace. As a result, Deployment web has 0 of 1 replicas available."]);
}

#[test]
fn pod_security() {
    rejected_by_admission("violates PodSecurity \"baseline:latest\": privileged (container \"web\" must not set securityContext.privileged=true)")
        .check("Deployment/web", &expect![[r#"Deployment web cannot create its pods: violates PodSecurity "baseline:latest": privileged (container "web" must not set securityContext.privileged=true); correct these fields in the pod template, or ask the administrator of namespace default to relax the label pod-security.kubernetes.io/enforce. As a result, Deployment web has 0 of 1 replicas available."#]]);
}

#[test]
fn missing_service_account() {
    rejected_by_admission("error looking up service account default/bot: serviceaccount \"bot\" not found")
        .check("Deployment/web", &expect![[r#"Deployment web cannot create its pods: error looking up service account default/bot: serviceaccount "bot" not found; create it with `xctl create serviceaccount bot`, or correct serviceAccountName in the template. As a result, Deployment web has 0 of 1 replicas available."#]]);
}

#[test]
fn stuck_rollout_with_available_old_pods() {
    let message = "image \"example.com/web:2\" is not on this node; import it with `xebec image import`";
    let broken = with_field(
        pod_with_state("web-b", &waiting("ImagePullBackOff", message), &json!({})),
        "image",
        json!("example.com/web:2"),
    );
    let mut newest = replica_set();
    newest["metadata"]["name"] = "web-2".into();
    newest["metadata"]["annotations"]["deployment.kubernetes.io/revision"] = "2".into();
    let mut stalled = deployment(1);
    stalled["status"]["replicas"] = 2.into();
    stalled["status"]["conditions"] =
        json!([{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]);
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(stalled)
        .with(replica_set())
        .with(newest)
        .with(super::owned_by(super::ready("web-a"), "ReplicaSet/web-1"))
        .with(super::owned_by(broken, "ReplicaSet/web-2"))
        .check("Deployment/web", &expect!["Pod web-b cannot start its container web: the image example.com/web:2 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Deployment web still runs its old template. The rollout made no progress within its progressDeadlineSeconds of 600. Alternatively, roll back to the previous revision with `xctl rollout undo deployment/web`."])
        .check("Pod/web-b", &expect!["Pod web-b cannot start its container web: the image example.com/web:2 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
}
