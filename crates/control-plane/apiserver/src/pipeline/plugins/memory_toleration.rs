//! Releases up to 0.3.0 wrote a toleration of memory pressure into pods that request memory or CPU. An update may remove
//! no toleration, and their manifests lack this one.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::TolerationSpec;
use xebec_model::pod::spec::TOLERATIONS;
use xebec_model::taint::MEMORY_PRESSURE;

/// Keeps the toleration of a stored pod.
pub(crate) fn restore(new: &mut Object, old: &Object) {
    let toleration =
        TolerationSpec::from(json!({"key": MEMORY_PRESSURE, "operator": "Exists", "effect": "NoSchedule"}));
    if TOLERATIONS.get(old).contains(&toleration) && !TOLERATIONS.get(new).contains(&toleration) {
        TOLERATIONS.push(new, toleration);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stored_toleration_is_restored() {
        let toleration = json!({"key": MEMORY_PRESSURE, "operator": "Exists", "effect": "NoSchedule"});
        for stored in [Object::default(), Object::from_typed(&json!({"spec": {"tolerations": [toleration]}}))]
        {
            let mut sent = Object::default();
            restore(&mut sent, &stored);
            restore(&mut sent, &stored);
            assert_eq!(sent, stored);
        }
    }
}
