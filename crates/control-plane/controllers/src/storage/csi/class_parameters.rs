//! The parameters of a StorageClass. Those with the prefix `csi.storage.k8s.io/` are not for the driver: they
//! name the file system and the Secrets.

use xebec_apimachinery::name::{dns_label, dns_subdomain};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::field::Field;
use xebec_model::{SecretReference, persistent_volume as pv, storage_class};

use super::call::{CallFailure, StringMap, string_map};

const RESERVED_PREFIX: &str = "csi.storage.k8s.io/";
/// The use of the Secret that goes with `CreateVolume` and `DeleteVolume`.
pub(super) const PROVISIONER_SECRET: &str = "provisioner-";
/// The uses of the Secrets to which a volume refers.
pub(super) const VOLUME_SECRETS: [(&str, Field<Object, SecretReference>); 5] = [
    ("controller-publish-", pv::spec::csi::CONTROLLER_PUBLISH_SECRET_REF),
    ("controller-expand-", pv::spec::csi::CONTROLLER_EXPAND_SECRET_REF),
    ("node-stage-", pv::spec::csi::NODE_STAGE_SECRET_REF),
    ("node-publish-", pv::spec::csi::NODE_PUBLISH_SECRET_REF),
    ("node-expand-", pv::spec::csi::NODE_EXPAND_SECRET_REF),
];
/// The Secret without a use serves all that have none of their own.
const OTHER_SECRETS: [&str; 3] = ["", PROVISIONER_SECRET, "controller-modify-"];

/// The parameters of a class for one claim.
pub(super) struct ClassParameters<'a> {
    pub(super) class: &'a Object,
    pub(super) claim: &'a Object,
    pub(super) volume_name: &'a str,
}

impl ClassParameters<'_> {
    pub(super) fn for_driver(&self) -> Result<StringMap, CallFailure> {
        let all = || storage_class::PARAMETERS.get(self.class);
        let is_unknown = |key: &&str| key.strip_prefix(RESERVED_PREFIX).is_some_and(|name| !is_known(name));
        match all().map(|(key, _)| key).find(is_unknown) {
            Some(key) => {
                Err(parameter_error(key, "is unknown, and its prefix is reserved: correct or remove it"))
            }
            None => Ok(string_map(all().filter(|(key, _)| !key.starts_with(RESERVED_PREFIX)))),
        }
    }

    /// Older classes have the parameter without the prefix.
    pub(super) fn fs_type(&self) -> &str {
        let older = storage_class::PARAMETERS.get(self.class).find(|it| it.0.eq_ignore_ascii_case("fstype"));
        let reserved = storage_class::PARAMETERS.get(self.class).get(&format!("{RESERVED_PREFIX}fstype"));
        reserved.or(older.map(|(_, value)| value)).unwrap_or_default()
    }

    /// The `SecretReference` for one use, with its templates filled in.
    pub(super) fn secret(&self, usage: &str) -> Result<Option<SecretReference>, CallFailure> {
        let [name_key, namespace_key] =
            ["name", "namespace"].map(|part| format!("{RESERVED_PREFIX}{usage}secret-{part}"));
        let find = |key: &str| storage_class::PARAMETERS.get(self.class).get(key);
        let (name, namespace) = match (find(&name_key), find(&namespace_key)) {
            (Some(name), Some(namespace)) => (self.fill_name(name), self.fill_namespace(namespace)),
            (None, None) if usage.is_empty() => return Ok(None),
            (None, None) => return self.secret(""),
            _ => {
                return Err(parameter_error(&name_key, &format!("and {namespace_key} must be set together")));
            }
        };
        let invalid =
            |key: &str, text: &str| parameter_error(key, &format!("gives the invalid name {text:?}"));
        dns_subdomain(&name).map_err(|_| invalid(&name_key, &name))?;
        dns_label(&namespace).map_err(|_| invalid(&namespace_key, &namespace))?;
        Ok(Some(json!({"namespace": namespace, "name": name}).into()))
    }

    /// Fills in only values that the claim's author cannot choose. Otherwise the author could use the Secrets
    /// of any namespace.
    fn fill_namespace(&self, template: &str) -> String {
        template.replace("${pv.name}", self.volume_name).replace("${pvc.namespace}", self.claim.namespace())
    }

    fn fill_name(&self, template: &str) -> String {
        let mut name = self.fill_namespace(template).replace("${pvc.name}", self.claim.name());
        for (key, value) in self.claim.annotations() {
            let placeholder = format!("${{pvc.annotations['{key}']}}");
            // Once, so that annotations which quote each other cannot blow the name up.
            if template.contains(&placeholder) {
                name = name.replacen(&placeholder, value, 1);
            }
        }
        name
    }
}

fn parameter_error(key: &str, problem: &str) -> CallFailure {
    CallFailure::invalid(format!("the parameter {key} {problem}"))
}

fn is_known(name: &str) -> bool {
    let usage = name.strip_suffix("secret-name").or(name.strip_suffix("secret-namespace"));
    let is_usage =
        |usage: &str| OTHER_SECRETS.contains(&usage) || VOLUME_SECRETS.iter().any(|it| it.0 == usage);
    name == "fstype" || usage.is_some_and(is_usage)
}
