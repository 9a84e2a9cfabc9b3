//! Decides how external volumes get a container's SELinux label, as the kubelet does.
//! `hostPath` and NFS volumes never do.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::{Container, container, persistent_volume, pod, se_linux_options, volume_mount};

use super::records::VolumeLabel;
use super::request::VolumeRequest;
use crate::pod::runtime_spec::selinux::{SelinuxPolicy, effective_options, is_privileged};

impl VolumeLabel {
    /// What the pod asks for. A driver that takes no mount option turns that into `Recursive`.
    pub(super) fn for_request(request: &VolumeRequest, policy: &SelinuxPolicy) -> Self {
        let is_csi = request.csi_driver().is_some();
        if request.is_block() || !is_csi && !persistent_volume::spec::LOCAL.is_set(&request.volume) {
            return Self::Unchanged;
        }
        let is_recursive =
            pod::spec::security_context::SE_LINUX_CHANGE_POLICY.get(&request.pod) == "Recursive";
        if !is_csi || request.claim.is_none() || is_recursive {
            return Self::Recursive;
        }
        common_file_label(&request.pod, &request.name, policy).map_or(Self::Recursive, Self::MountOption)
    }
}

/// The label of the confined containers that mount a volume, if each names a level and all agree.
fn common_file_label(pod: &Object, volume: &str, policy: &SelinuxPolicy) -> Option<String> {
    let is_user = |container: &&Container| {
        !is_privileged(container)
            && container::VOLUME_MOUNTS.get(container).any(|mount| volume_mount::NAME.get(mount) == volume)
    };
    let file_label = |container: &Container| {
        let level = se_linux_options::LEVEL.non_empty(effective_options(pod, container)?)?;
        policy.labels(pod, container, level).ok().map(|labels| labels.file)
    };
    let users = pod::regular_containers(pod).filter(is_user);
    let mut labels: BTreeSet<String> = users.map(file_label).collect::<Option<_>>()?;
    if labels.len() == 1 { labels.pop_first() } else { None }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use xebec_json::{Value, json};

    use super::*;
    use crate::pod::runtime_spec::selinux::tests::policy;

    fn label(source: &str, pod_context: Value, second_context: Value) -> VolumeLabel {
        let object = |value: Value| Object::from_json(value.to_string().as_bytes()).expect("an object");
        let user = |context| json!({"name": "a", "securityContext": context, "volumeMounts": [{"name": "v", "mountPath": "/v"}]});
        let containers = [user(json!({})), user(second_context)];
        let pod = json!({"spec": {"securityContext": pod_context, "containers": containers}});
        let request = VolumeRequest {
            pod: Arc::new(object(pod)),
            name: "v".into(),
            volume: object(json!({"spec": {source: {"driver": "d"}}})),
            claim: Some(Object::default()),
            read_only: false,
            label: VolumeLabel::Unchanged,
        };
        VolumeLabel::for_request(&request, &policy())
    }

    #[test]
    fn only_a_csi_volume_with_one_known_level_is_mounted_with_its_label() {
        let none = || json!({});
        let level = |level: &str| json!({"seLinuxOptions": {"level": level}});
        let mounted = VolumeLabel::MountOption("system_u:object_r:container_file_t:s0:c1,c2".into());
        let recursive = json!({"seLinuxOptions": {"level": "s0:c1,c2"}, "seLinuxChangePolicy": "Recursive"});
        let privileged = json!({"privileged": true, "seLinuxOptions": {"level": "s0"}});
        assert_eq!(label("csi", level("s0:c1,c2"), privileged), mounted);
        assert_eq!(label("csi", level("s0:c1,c2"), level("s0:c3,c4")), VolumeLabel::Recursive);
        assert_eq!(label("csi", recursive, none()), VolumeLabel::Recursive);
        assert_eq!(label("csi", none(), none()), VolumeLabel::Recursive);
        assert_eq!(label("local", level("s0:c1,c2"), none()), VolumeLabel::Recursive);
        for source in ["hostPath", "nfs"] {
            assert_eq!(label(source, level("s0:c1,c2"), none()), VolumeLabel::Unchanged);
        }
    }
}
