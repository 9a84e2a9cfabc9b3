//! The parts of a Secret that explanations read: the names of its keys, and what an Ingress can use.

use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_ingress_routes::access::CredentialKind;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::secret::{DATA, TYPE};
use xebec_model::tls_secret::TLS_SECRET_TYPE;

/// Empties the values that no explanation reads, for a caller that keeps Secrets in memory.
#[must_use]
pub fn without_unread_values(mut secret: Object) -> Object {
    // It has a copy of all values.
    ANNOTATIONS.remove_key(&mut secret, LAST_APPLIED);
    let data = DATA.get(&secret);
    let is_read = |key: &str| {
        TYPE.get(&secret) == TLS_SECRET_TYPE && matches!(key, "tls.crt" | "tls.key")
            || CredentialKind::can_use(key, data.text(key))
    };
    let unread: Vec<String> = data.keys().filter(|key| !is_read(key)).map(str::to_owned).collect();
    for key in unread {
        DATA.insert(&mut secret, &key, b"".as_slice());
    }
    secret
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn only_key_pairs_and_password_hashes_stay() {
        let hash = "e1NIQX14";
        for (kind, key) in [(TLS_SECRET_TYPE, "eA=="), ("Opaque", "")] {
            let secret = json!({"metadata": {"annotations": {LAST_APPLIED: "eA=="}}, "type": kind,
                "data": {"password": "eA==", "tls.key": "eA==", "ann": hash}});
            let kept = without_unread_values(Object::from_typed(&secret));
            assert_eq!(DATA.json(&kept), Some(&json!({"password": "", "tls.key": key, "ann": hash})));
            assert_eq!(kept.annotation(LAST_APPLIED), None);
        }
    }
}
