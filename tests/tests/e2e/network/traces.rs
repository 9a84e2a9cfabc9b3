//! `xctl net trace`, and the policies that it explains.

use super::*;

const CLUSTER_POLICY_KIND: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusternetworkpolicies.policy.networking.k8s.io
  annotations: {api-approved.kubernetes.io: unapproved}
spec:
  group: policy.networking.k8s.io
  scope: Cluster
  names: {kind: ClusterNetworkPolicy, plural: clusternetworkpolicies}
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";

/// Waits until paper and attempt agree, and the first stop has this text. "" stands for none.
#[track_caller]
fn expect_trace(demo: &Demo, arguments: &str, first_stop: &str) {
    eventually("the trace", TIMEOUT, || {
        let output =
            demo.xctl_output(&Vec::from_iter(["net", "trace"].into_iter().chain(arguments.split(' '))))?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        let stop = text.lines().find(|line| line.starts_with("STOP")).unwrap_or_default();
        let has_failed = text.lines().last().is_some_and(|line| line.starts_with("STOP"));
        ensure!(
            stop.contains(first_stop) && [!has_failed, output.status.success()] == [first_stop.is_empty(); 2],
            "{text}"
        );
        Ok(())
    });
}

fn apply_policy(demo: &Demo, pod: &str, rules: &str) {
    let spec = format!("{{podSelector: {{matchLabels: {{app: {pod}}}}}, {rules}}}");
    demo.apply(&format!(
        "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{name: p}}, spec: {spec}}}"
    ));
}

fn delete_policy(demo: &Demo) {
    demo.xctl(&["delete", "networkpolicy", "p"]).expect("deleted");
}

pub(crate) fn a_trace_names_the_first_thing_that_stops_a_call(demo: &Demo) {
    for (arguments, stop) in [
        ("old1 old2", ""),
        ("old1 kube-dns", "the Service is kube-dns.kube-system"),
        ("old1 svc/old2:81", "default/old2 does not serve port 81/TCP"),
        ("old1 old2:9", "refused: pod default/old2 does not listen on port 9"),
        ("old1 pod/old2:9 --udp", "does not listen on port 9"),
    ] {
        expect_trace(demo, arguments, stop);
    }
    apply_policy(demo, "old1", "policyTypes: [Egress]");
    expect_trace(
        demo,
        "old1 old2",
        "denied by NetworkPolicy default/p: allow egress to pod kube-system/kube-dns",
    );
    delete_policy(demo);
    shell("n2", "nft 'table ip t { chain i { type filter hook input priority -1; udp dport 8472 drop; }; }'");
    expect_trace(demo, "old1 pod/old2:80", "open the tunnel between n1 and n2");
    shell("n2", "nft delete table ip t");
}

pub(crate) fn cluster_policies_come_before_and_after_those_of_a_namespace(demo: &Demo) {
    let apply = |tier: &str, rules: &str| {
        let spec = format!(
            "{{tier: {tier}, subject: {{pods: {{podSelector: {{matchLabels: {{app: old2}}}}}}}}, {rules}}}"
        );
        let kind = "apiVersion: policy.networking.k8s.io/v1beta1, kind: ClusterNetworkPolicy";
        demo.apply(&format!("{{{kind}, metadata: {{name: {}}}, spec: {spec}}}", tier.to_lowercase()));
    };
    demo.apply(CLUSTER_POLICY_KIND);
    apply(
        "Baseline",
        "ingress: [{action: Deny, from: [{namespaces: {}}]}], egress: [{action: Deny, to: [{nodes: {}}]}]",
    );
    expect_trace(demo, "old1 old2", "denied by spec.ingress[0] of ClusterNetworkPolicy baseline");
    expect_trace(demo, "old2 10.99.0.21:10250", "denied by spec.egress[0] of ClusterNetworkPolicy baseline");
    apply_policy(demo, "old2", "ingress: [{ports: [{port: 7}]}]");
    expect_trace(demo, "old1 old2:7", "");
    apply(
        "Admin",
        "ingress: [{action: Accept, from: [{namespaces: {}}]}], egress: [{action: Accept, to: [{networks: [10.99.0.0/24]}]}]",
    );
    expect_trace(demo, "old1 old2:80", "");
    expect_trace(demo, "old2 10.99.0.21:10250", "");
    demo.xctl(&["delete", "crd", "clusternetworkpolicies.policy.networking.k8s.io"]).expect("deleted");
    delete_policy(demo);
    eventually("no policy table", TIMEOUT, || {
        ensure!(!shell("n2", "nft list tables").contains("xebec-policy"));
        Ok(())
    });
}

pub(crate) fn policies_hold_for_ipv6(demo: &Demo) {
    let rules =
        "ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0}}]}, {from: [{podSelector: {}}], ports: [{port: 7}]}]";
    apply_policy(demo, "new2", rules);
    let service = addresses(demo, "service", "new2")[1];
    expect_trace(
        demo,
        &format!("new1 [{service}]:80"),
        "denied by NetworkPolicy default/p: allow ingress from pod default/new1",
    );
    expect_trace(demo, &format!("new1 [{service}]:7"), "");
    expect_trace(demo, "new1 new2:80", "");
    for host in ["n2", "m1"] {
        shell(host, "{ echo flush ruleset; nft list ruleset; } | nft --check -f -");
    }
    delete_policy(demo);
}
