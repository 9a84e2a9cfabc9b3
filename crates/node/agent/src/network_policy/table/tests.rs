//! The table in a real kernel, in a network namespace of the test's own.

use std::process::Command;

use nix::sched::{CloneFlags, unshare};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_network_policy::{PodIdentity, PolicyCompiler};
use xebec_tests::skips::root_or_skip;

use super::*;

fn in_new_network(test: fn()) {
    if root_or_skip("network namespaces") {
        let run = move || unshare(CloneFlags::CLONE_NEWNET).map(|()| test()).expect("a namespace");
        std::thread::spawn(run).join().expect("the test passes");
    }
}

fn shell(script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).output().expect("a shell");
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The table's sets and chains.
fn listing() -> BTreeSet<String> {
    let text = shell("nft list ruleset | sed '1d;$d'");
    text.split("\n\n").map(|block| block.trim().to_owned()).collect()
}

fn handle() -> u64 {
    find_table(policy_table(IpFamily::V4)).expect("a list").expect("the table").handle
}

fn pod(namespace: u32, number: u32, app: u32) -> (IpAddr, Arc<PodIdentity>) {
    let address = IpAddr::from(((10 << 24) + number).to_be_bytes());
    let pod = json!({
        "metadata": {"namespace": format!("n{namespace}"), "name": number.to_string(), "labels": {"app": app.to_string()}},
        "spec": {"containers": [{"ports": [{"name": "web", "containerPort": 80 + app}]}]}, "status": {"podIP": address}});
    (address, PodIdentity::from_object(&Object::from_typed(&pod)).into())
}

fn policy(namespace: u32, number: u32, app: u32) -> Arc<NetworkPolicy> {
    let selector = |app: u32| json!({"matchLabels": {"app": app.to_string()}});
    let policy = json!({"metadata": {"namespace": format!("n{namespace}"), "name": format!("{number}.{}", "x".repeat(248))},
        "spec": {"podSelector": selector(app),
            "ingress": [{"from": [{"podSelector": selector(number)}], "ports": [{"port": "web"}, {"protocol": "SCTP"}]}],
            "egress": [{"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}}]}, {"ports": [{"port": 53}]}]}});
    NetworkPolicy::from_object(&Object::from_typed(&policy)).into()
}

fn cluster_policy(number: u32) -> Arc<NetworkPolicy> {
    let tier = ["Admin", "Baseline"][number as usize];
    let all = json!({"namespaces": {}});
    let policy = json!({"metadata": {"name": tier}, "spec": {"tier": tier, "subject": all,
        "ingress": [{"action": "Pass", "from": [all], "protocols": [{"destinationNamedPort": "web"}]}],
        "egress": [{"action": "Deny", "to": [{"nodes": {}}, {"networks": ["10.0.0.0/8", "::/0"]}]}]}});
    NetworkPolicy::from_cluster_object(Object::from_typed(&policy)).into()
}

#[test]
fn changes_lead_to_the_same_table_as_a_replacement() {
    in_new_network(|| {
        let mut compiler = PolicyCompiler::default();
        let mut random = StdRng::seed_from_u64(1);
        let mut rules = Arc::new(compiler.compile());
        let mut changed = None;
        for _ in 0..12 {
            let mut table = PolicyTable::default();
            table.sync(&rules, false).expect("replaced");
            changed.inspect(|changed| assert_eq!(*changed, listing()));
            let first_handle = handle();
            for _ in 0..10 {
                let [namespace, number, app] = [(); 3].map(|()| random.random_range(0..2));
                match random.random_range(0..6) {
                    5 => compiler
                        .set_cluster_policies(&Vec::from_iter((number..=app).map(cluster_policy)), &[]),
                    0 => compiler.set_pod(pod(namespace, number, app).1),
                    1 => compiler.set_local_pods([pod(namespace, number, app)].into()),
                    2 => compiler.remove_policy(&policy(namespace, number, app)),
                    _ => compiler.set_policy(policy(namespace, number, app)),
                }
                rules = Arc::new(compiler.compile());
                table.sync(&rules, true).expect("changed");
            }
            assert_eq!(handle(), first_handle, "the kernel takes every change");
            changed = Some(listing());
        }
    });
}

#[test]
fn a_firewall_can_save_and_load_the_table_and_its_damage_is_repaired() {
    in_new_network(|| {
        let mut compiler = PolicyCompiler::default();
        let mut table = PolicyTable::default();
        compiler.set_local_pods([pod(0, 1, 1)].into());
        compiler.set_policy(policy(0, 1, 1));
        compiler.set_cluster_policies(&[0, 1].map(cluster_policy), &[]);
        let rules = Arc::new(compiler.compile());
        table.sync(&rules, false).expect("written");
        let before = listing();
        assert!(has_cluster_rules());
        for damage in [
            "nft flush ruleset",
            "nft flush table inet xebec-policy",
            "{ echo flush ruleset; nft list ruleset; } | nft -f -",
            "{ echo flush ruleset; nft --terse list ruleset; } | nft -f -",
        ] {
            shell(damage);
            table.sync(&rules, true).expect("repaired");
            assert_eq!(listing(), before, "{damage}");
            assert!(find_table(policy_table(IpFamily::V4)).expect("a list").is_some_and(|it| it.is_restored));
        }
        remove(IpFamily::V4).and_then(|()| remove(IpFamily::V4)).expect("removed");
        assert_eq!(shell("nft list ruleset"), "");
    });
}

#[test]
fn a_thousand_policies_for_five_thousand_pods_fit_into_one_transaction() {
    in_new_network(|| {
        let mut compiler = PolicyCompiler::default();
        let mut table = PolicyTable::default();
        (0..5000).for_each(|number| compiler.set_pod(pod(0, number, number % 1000).1));
        compiler.set_local_pods((0..100).map(|number| pod(0, number, number)).collect());
        (0..1000).for_each(|number| compiler.set_policy(policy(0, number, number % 100)));
        table.sync(&Arc::new(compiler.compile()), false).expect("written");
        compiler.remove_policy(&policy(0, 7, 7));
        table.sync(&Arc::new(compiler.compile()), false).expect("changed");
        assert_eq!(
            list_rules(policy_table(IpFamily::V4), Some("ingress/n0")).expect("a list").len(),
            999 + 1
        );
    });
}

#[test]
fn a_thousand_peers_and_ports_become_a_few_rules() {
    in_new_network(|| {
        let blocks =
            (0..1000).map(|it| format!("11.{}.{}.0/23", it / 250, it % 250)).chain(["240.0.0.0/4".into()]);
        let peers = blocks.flat_map(|cidr| [json!({"ipBlock": {"cidr": cidr}}), json!({"podSelector": {}})]);
        let ports =
            (1..=1000).map(|it| json!({"port": 2 * it})).chain([json!({"port": 1999, "endPort": 65535})]);
        let policy = json!({"metadata": {"namespace": "n0", "name": "p"},
            "spec": {"ingress": [{"from": Vec::from_iter(peers), "ports": Vec::from_iter(ports)}]}});
        let policy = Arc::new(NetworkPolicy::from_object(&Object::from_typed(&policy)));
        let mut compiler = PolicyCompiler::default();
        let mut table = PolicyTable::default();
        compiler.set_local_pods([pod(0, 1, 1)].into());
        let handles = [(); 2].map(|()| {
            compiler.set_policy(policy.clone());
            table.sync(&Arc::new(compiler.compile()), false).expect("written");
            handle()
        });
        assert_eq!(handles[0], handles[1], "the kernel takes the change");
        assert!(!has_cluster_rules());
        shell("{ echo flush ruleset; nft list ruleset; } | nft -f -");
        let text = Vec::from_iter(shell("nft list ruleset").split_whitespace()).join(" ");
        for part in [
            "chain ingress-2/p { jump ingress-2.0-peers }",
            "{ ip saddr @pods-1 goto ingress-2.0 ip saddr @ingress-2.0-addresses goto ingress-2.0 }",
            "tcp dport @ingress-2.0-ports-6 accept }",
            "11.3.0.0-11.3.249.255, 240.0.0.0/4 }",
            "{ 2, 4, 6,",
            "1996, 1998-65535 }",
        ] {
            assert!(text.contains(part), "{part} is not in {text}");
        }
        assert!(!text.contains("ingress-1.0"), "{text}");
    });
}
