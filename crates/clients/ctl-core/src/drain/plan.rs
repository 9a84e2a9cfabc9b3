//! Decides which pods `drain` evicts, which pods it ignores, and which pods need an explicit option. The
//! messages are kubectl's.

use xebec_apimachinery::object::Object;
use xebec_model::pod::{is_terminal, spec};
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{object, owner_reference, volume};

/// The pods that a drain may take although it does them harm, or leave although they run.
#[derive(Clone, Copy, Default)]
pub struct DrainOptions {
    /// Leave the pods of DaemonSets.
    pub ignore_daemonsets: bool,
    /// Evict pods with `emptyDir` volumes.
    pub delete_emptydir_data: bool,
    /// Evict pods without a controller.
    pub force: bool,
}

/// The result of planning a drain.
#[derive(Default)]
pub struct DrainPlan<'a> {
    /// The pods to evict.
    pub evicted: Vec<&'a Object>,
    /// What the options have allowed.
    pub warnings: Vec<String>,
    /// Errors: if there are any, no pod is evicted.
    pub errors: Vec<String>,
}

/// Pods that need an option, and the messages about them.
struct PodCategory {
    names: Vec<String>,
    allowed: bool,
    warning: &'static str,
    error: &'static str,
}

/// Sorts the pods of a node into categories and applies the options.
pub fn plan_drain(pods: &[Object], options: DrainOptions) -> DrainPlan<'_> {
    let mut plan = DrainPlan::default();
    let group = |allowed, warning, error| PodCategory { names: Vec::new(), allowed, warning, error };
    let mut groups = [
        group(
            options.ignore_daemonsets,
            "ignoring DaemonSet-managed Pods",
            "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)",
        ),
        group(
            options.delete_emptydir_data,
            "deleting Pods with local storage",
            "cannot delete Pods with local storage (use --delete-emptydir-data to override)",
        ),
        group(
            options.force,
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

    fn planned(options: DrainOptions) -> String {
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
        let plan = plan_drain(&pods, options);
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
        .assert_eq(&planned(DrainOptions::default()));
        expect![[r#"
            web cache alone done
            ignoring DaemonSet-managed Pods: default/proxy
            deleting Pods with local storage: default/cache
            deleting Pods that declare no controller: default/alone

        "#]]
        .assert_eq(&planned(DrainOptions {
            ignore_daemonsets: true,
            delete_emptydir_data: true,
            force: true,
        }));
    }
}
