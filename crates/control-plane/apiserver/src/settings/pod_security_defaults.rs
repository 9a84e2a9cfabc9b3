//! The Pod Security levels of namespaces without labels, like the defaults of Kubernetes' admission
//! plugin. A label always takes precedence.

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::LABELS;
use xebec_validation::admission::pod_security::{Level, label};

/// The level and version of each mode, and the exempt namespaces.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct PodSecurityDefaults {
    /// Pods that violate this level are refused.
    pub enforce: String,
    /// `latest`, or a Kubernetes release such as `v1.33` whose rules apply.
    pub enforce_version: String,
    /// Pods that violate this level are logged by the master.
    pub audit: String,
    /// Like `enforce_version`.
    pub audit_version: String,
    /// Clients that create pods that violate this level get a warning.
    pub warn: String,
    /// Like `enforce_version`.
    pub warn_version: String,
    /// Namespaces where only their own labels apply.
    pub exempt_namespaces: Vec<String>,
}

impl Default for PodSecurityDefaults {
    fn default() -> Self {
        let [level, version] = ["privileged", "latest"].map(str::to_owned);
        Self {
            enforce: level.clone(),
            enforce_version: version.clone(),
            audit: level.clone(),
            audit_version: version.clone(),
            warn: level,
            warn_version: version,
            exempt_namespaces: vec!["kube-system".to_owned()],
        }
    }
}

impl PodSecurityDefaults {
    /// Validates all levels and versions.
    ///
    /// # Errors
    /// The field and its valid values.
    pub fn check(&self) -> Result<(), String> {
        for (mode, level, version) in self.modes() {
            if Level::parse(level).is_none() {
                return Err(format!(
                    "{mode} = {level:?}: write \"privileged\", \"baseline\" or \"restricted\""
                ));
            }
            let minor = version.strip_prefix("v1.").and_then(|minor| minor.parse::<u16>().ok());
            if version != "latest" && minor.is_none() {
                return Err(format!(
                    "{mode}_version = {version:?}: write \"latest\" or a release such as \"v1.33\""
                ));
            }
        }
        Ok(())
    }

    fn modes(&self) -> [(&'static str, &str, &str); 3] {
        [
            ("enforce", &self.enforce, &self.enforce_version),
            ("audit", &self.audit, &self.audit_version),
            ("warn", &self.warn, &self.warn_version),
        ]
    }

    /// Adds the missing labels to a namespace.
    pub(crate) fn fill_in(&self, namespace: &mut Object) {
        let is_exempt = self.exempt_namespaces.iter().any(|exempt| exempt == namespace.name());
        warn_at_the_enforced_level(namespace, if is_exempt { None } else { Level::parse(&self.warn) });
        if is_exempt {
            return;
        }
        for (mode, level, version) in self.modes() {
            for (label, value) in [(label(mode), level), (label(&format!("{mode}-version")), version)] {
                if LABELS.get(namespace).text(&label).is_empty() {
                    LABELS.insert(namespace, &label, value);
                }
            }
        }
    }
}

/// A workload is accepted even if its pods will be refused, so its author needs a warning. As in Kubernetes,
/// an `enforce` label that is stricter than the default for warnings stands in for a missing `warn` label.
fn warn_at_the_enforced_level(namespace: &mut Object, default: Option<Level>) {
    let value = |namespace: &Object, mode: &str| LABELS.get(namespace).text(&label(mode)).to_owned();
    if !value(namespace, "warn").is_empty() || Level::parse(&value(namespace, "enforce")) <= default {
        return;
    }
    for (from, to) in [("enforce", "warn"), ("enforce-version", "warn-version")] {
        if value(namespace, to).is_empty() {
            let enforced = value(namespace, from);
            LABELS.insert(namespace, &label(to), enforced);
        }
    }
}
