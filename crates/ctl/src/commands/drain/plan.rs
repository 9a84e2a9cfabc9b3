//! Decides which pods `drain` evicts, which pods it ignores, and which pods need an explicit option. The
//! messages are kubectl's.

use xebec_api::object::Object;
use xebec_model::pod::{is_terminal, spec};
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{object, owner_reference, volume};

use super::DrainArgs;

/// The result of planning a drain.
#[derive(Default)]
pub(super) struct DrainPlan<'a> {
    pub(super) evicted: Vec<&'a Object>,
    pub(super) warnings: Vec<String>,
    /// Errors: if there are any, no pod is evicted.
    pub(super) errors: Vec<String>,
}

/// Pods that need an option, and the messages about them.
struct PodCategory {
    names: Vec<String>,
    allowed: bool,
    warning: &'static str,
    error: &'static str,
}

/// Sorts the pods of a node into categories and applies the options.
pub(super) fn plan_drain<'a>(pods: &'a [Object], args: &DrainArgs) -> DrainPlan<'a> {
    let mut plan = DrainPlan::default();
    let group = |allowed, warning, error| PodCategory { names: Vec::new(), allowed, warning, error };
    let mut groups = [
        group(
            args.ignore_daemonsets,
            "ignoring DaemonSet-managed Pods",
            "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)",
        ),
        group(
            args.delete_emptydir_data,
            "deleting Pods with local storage",
            "cannot delete Pods with local storage (use --delete-emptydir-data to override)",
        ),
        group(
            args.force,
            "deleting Pods that declare no controller",
            "cannot delete Pods that declare no controller (use --force to override)",
        ),
    ];
    let [daemons, local, unmanaged] = &mut groups;
    for pod in pods {
        let name = format!("{}/{}", pod.namespace(), pod.name());
        if pod.annotation(MIRROR_POD).is_some() {
            // A static pod stays on its node, whatever happens to its mirror.
            continue;
        }
        if is_terminal(pod) {
            plan.evicted.push(pod);
        } else if controller_kind(pod) == Some("DaemonSet") {
            daemons.names.push(name);
        } else {
            if has_local_storage(pod) {
                local.names.push(name.clone());
            }
            if controller_kind(pod).is_none() {
                unmanaged.names.push(name);
            }
            plan.evicted.push(pod);
        }
    }
    for group in groups.into_iter().filter(|group| !group.names.is_empty()) {
        let names = group.names.join(", ");
        if !group.allowed {
            plan.errors.push(format!("{}: {names}", group.error));
        } else {
            plan.warnings.push(format!("{}: {names}", group.warning));
        }
    }
    plan
}

fn controller_kind(pod: &Object) -> Option<&str> {
    let mut owners = object::metadata::OWNER_REFERENCES.get(pod);
    owner_reference::KIND.find(owners.find(|owner| owner_reference::CONTROLLER.get(owner))?)
}

fn has_local_storage(pod: &Object) -> bool {
    spec::VOLUMES.get(pod).any(|volume| volume::EMPTY_DIR.is_set(volume))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn pod(name: &str, owner: Option<&str>, spec: &Value, phase: &str) -> Object {
        let owners: Vec<Value> =
            owner.map(|kind| json!({"kind": kind, "controller": true})).into_iter().collect();
        let value = json!({"metadata": {"name": name, "namespace": "default", "ownerReferences": owners},
            "spec": spec, "status": {"phase": phase}});
        Object::from_json(value.to_string().as_bytes()).expect("valid object")
    }

    fn planned(options: &str) -> String {
        let mut mirror = pod("static", Some("Node"), &json!({}), "Running");
        mirror.set(&["metadata", "annotations", MIRROR_POD], "static-1");
        let pods = [
            mirror,
            pod("web", Some("ReplicaSet"), &json!({}), "Running"),
            pod("proxy", Some("DaemonSet"), &json!({}), "Running"),
            pod("cache", Some("ReplicaSet"), &json!({"volumes": [{"name": "a", "emptyDir": {}}]}), "Running"),
            pod("alone", None, &json!({}), "Running"),
            pod("done", None, &json!({}), "Succeeded"),
        ];
        let words = ["xctl", "drain", "n1"].into_iter().chain(options.split_whitespace());
        let cli = crate::cli::Cli::try_parse_from(words).expect("valid command line");
        let crate::cli::Command::Drain(args) = cli.command else { panic!("drain") };
        let plan = plan_drain(&pods, &args);
        let names: Vec<&str> = plan.evicted.iter().map(|pod| pod.name()).collect();
        format!("{}\n{}\n{}\n", names.join(" "), plan.warnings.join("\n"), plan.errors.join("\n"))
    }

    #[test]
    fn plans_evictions_by_options() {
        expect![[r#"
            web cache alone done

            cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore): default/proxy
            cannot delete Pods with local storage (use --delete-emptydir-data to override): default/cache
            cannot delete Pods that declare no controller (use --force to override): default/alone
        "#]]
        .assert_eq(&planned(""));
        expect![[r#"
            web cache alone done
            ignoring DaemonSet-managed Pods: default/proxy
            deleting Pods with local storage: default/cache
            deleting Pods that declare no controller: default/alone

        "#]]
        .assert_eq(&planned("--ignore-daemonsets --delete-emptydir-data --force"));
    }
}
