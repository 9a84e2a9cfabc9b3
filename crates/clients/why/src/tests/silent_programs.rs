//! Programs that end without a word.

use super::*;

#[test]
fn names_in_the_configuration_are_looked_up() {
    let cause = |(name, value): (&str, &str)| {
        let ended = json!({"restartCount": 3, "lastState": {"terminated": {"exitCode": 1}}});
        let mut pod = pod_with_state("web", &json!({"waiting": {"reason": "CrashLoopBackOff"}}), &ended);
        pod["spec"]["containers"][0]["env"] = json!([{"name": name, "value": value}]);
        let service = json!({"kind": "Service", "metadata": {"name": "postgres", "namespace": "default"},
            "spec": {"type": "ExternalName", "externalName": "example.com"}});
        let situation = Situation::default().with(node("n1", "2", "2Gi")).with(pod).with(service).log(&[]);
        format!("{}\n", situation.explain("Pod", "web").reasons[0])
    };
    let cases = [
        ("DATABASE_URL", "postgres://me:secret@postgers/shop"),
        ("CACHE_HOST", "redis"),
        ("API", "api.invalid:443"),
        (
            "FINE",
            "postgres:5432 http://localhost 10.0.0.1:80 s3://bucket nginx:1 http://db-0.postgres http://a.b.svc word",
        ),
    ];
    expect_test::expect![[r#"
        Pod web keeps restarting: its container web exited with code 1 without a word, and cannot resolve the host name postgers: the Service in namespace default is named postgres.
        Pod web keeps restarting: its container web exited with code 1 without a word, and cannot resolve the host name redis: namespace default has no Service redis.
        Pod web keeps restarting: its container web exited with code 1 without a word, and names the host api.invalid, which does not resolve from here.
        Pod web keeps restarting: its container web exits with code 1 and prints nothing.
    "#]].assert_eq(&cases.map(cause).concat());
}
