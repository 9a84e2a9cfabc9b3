//! The mode and the owner of a file from the API. An item's own settings override those of its volume.

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};

use super::atomic_writer::VolumeFile;
use super::fs_group::fs_group;

#[derive(Clone, Copy)]
pub(super) struct FileAccess {
    mode: u32,
    owner: Option<u32>,
}

impl FileAccess {
    pub(super) const DEFAULT: Self = Self { mode: 0o644, owner: None };

    /// Applies the settings of a volume or an item.
    pub(super) fn with(self, mode: Option<i64>, user: Option<i64>) -> Self {
        Self {
            mode: mode.and_then(|mode| u32::try_from(mode).ok()).unwrap_or(self.mode),
            owner: user.and_then(|user| u32::try_from(user).ok()).or(self.owner),
        }
    }

    /// A credential is only for its owner and the pod's `fsGroup`, if either is known.
    pub(super) fn for_credential(self, pod: &Object, user: Option<i64>) -> Self {
        let access = self.with(None, user.or(self.owner.map(i64::from)).or_else(|| common_user(pod)));
        if access.owner.is_some() || fs_group(pod).is_some() {
            Self { mode: 0o600, ..access }
        } else {
            access
        }
    }

    pub(super) fn file(self, content: impl Into<Bytes>) -> VolumeFile {
        // The agent is root.
        VolumeFile { bytes: content.into(), mode: self.mode, owner: self.owner.filter(|uid| *uid != 0) }
    }
}

/// The `runAsUser` of all containers, if they agree.
fn common_user(pod: &Object) -> Option<i64> {
    let default = pod::spec::security_context::RUN_AS_USER.find(pod);
    let mut users =
        pod::all_containers(pod).map(|it| container::security_context::RUN_AS_USER.find(it).or(default));
    users.next()?.filter(|first| users.all(|user| user == Some(*first)))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn a_credential_is_private_if_its_readers_are_known() {
        for (of_pod, of_init, expected) in [
            (json!({}), json!({"runAsUser": 5}), (0o644, None)),
            (json!({"runAsUser": 5}), json!({}), (0o600, Some(5))),
            (json!({"runAsUser": 5}), json!({"runAsUser": 6}), (0o644, None)),
            (json!({"fsGroup": 7}), json!({}), (0o600, None)),
        ] {
            let spec = json!({"securityContext": of_pod, "containers": [{}], "initContainers": [{"securityContext": of_init}]});
            let access =
                FileAccess::DEFAULT.for_credential(&Object::from_typed(&json!({"spec": spec})), None);
            assert_eq!((access.mode, access.owner), expected, "{spec}");
        }
    }
}
