//! Explains an error about a file by the volume that is mounted there.

use std::path::Path;

use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume_claim::spec::VOLUME_NAME;
use xebec_model::storage::claim_name;
use xebec_model::well_known::{DEFAULT_CONTAINER_PATH, TOKEN_MOUNT_PATH};
use xebec_model::{Volume, VolumeMount, container, persistent_volume, pod, volume, volume_mount};
use xebec_traffic::Workload;

use super::privileges::user_id;
use super::{LogClue, LogLine};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::pod_references::data_keys;
use crate::wording::list;

const MISSING: &[&str] = &["no such file", "not found", "cannot find", "does not exist", "enoent"];
const DENIED: &[&str] = &["permission denied", "operation not permitted", "eacces"];
const DEFAULT_MODE: i64 = 0o644;
const ANY_EXECUTE: i64 = 0o111;
const OTHERS_READ: i64 = 0o004;

/// A volume as a container has it.
struct MountedVolume<'a> {
    name: &'a str,
    at: &'a str,
    sub_path: Option<&'a str>,
    is_read_only: bool,
    claim: Option<String>,
    /// The node's folder behind a `hostPath`. `fsGroup` does not apply to it.
    host_path: Option<&'a str>,
    source: Option<FileSource<'a>>,
}

/// The ConfigMap or Secret of a volume.
struct FileSource<'a> {
    kind: &'static str,
    name: &'a str,
    /// `None` if the object is not known, or if the volume renames its keys.
    keys: Option<Vec<&'a str>>,
    mode: i64,
}

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    let words = line.text.split(|letter: char| letter.is_whitespace() || "'\"`‘’“”:,;()[]=".contains(letter));
    let mut paths =
        words.map(|word| word.trim_end_matches('.')).filter(|word| word.len() > 1 && word.starts_with('/'));
    paths.find_map(|path| {
        let (around, others): (Vec<_>, Vec<_>) =
            mounted_volumes(line).partition(|mount| Path::new(path).starts_with(mount.at));
        match around.iter().max_by_key(|mount| mount.at.len()) {
            Some(mount) => mount.explain(line, path),
            None if line.has_any(MISSING) => {
                explain_missing_token(path).or_else(|| explain_misplaced(&others, path))
            }
            None if line.has_any(DENIED) => explain_other_user(line, path),
            None => None,
        }
    })
}

/// A command without a path is searched in the usual folders, and a volume may cover one of them.
pub(super) fn find_hidden_programs(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(MISSING) || line.text.contains('/') {
        return None;
    }
    let MountedVolume { name, at, .. } = mounted_volumes(line).find(MountedVolume::covers_programs)?;
    Some(LogClue {
        cause: format!(
            "cannot find its command, and its volume {name} hides the programs that the image has in {at}"
        ),
        fix: "Mount single files with subPath, or mount the volume at another path.".to_owned(),
    })
}

fn mounted_volumes<'a>(line: &LogLine<'a>) -> impl Iterator<Item = MountedVolume<'a>> {
    container::VOLUME_MOUNTS
        .get(line.container)
        .filter_map(|mount| MountedVolume::new(line.facts, line.pod, mount))
}

fn explain_other_user(line: &LogLine<'_>, path: &str) -> Option<LogClue> {
    let user = user_id(line).filter(|user| *user != 0)?;
    Some(LogClue {
        cause: format!("has no permission for {path} of its image, because runAsUser makes it user {user}"),
        fix: "Use the user that the image is made for, or mount a volume there if it writes.".to_owned(),
    })
}

fn explain_missing_token(path: &str) -> Option<LogClue> {
    path.starts_with(TOKEN_MOUNT_PATH).then(|| LogClue {
        cause: "has no token for the API, because automountServiceAccountToken is false".to_owned(),
        fix: "Set it to true in the pod's spec.".to_owned(),
    })
}

/// A file of that name is mounted elsewhere.
fn explain_misplaced(mounts: &[MountedVolume<'_>], path: &str) -> Option<LogClue> {
    let (folder, file) = path.rsplit_once('/')?;
    let has_file = |mount: &&MountedVolume<'_>| {
        mount.sub_path.is_none()
            && mount.source.iter().flat_map(|it| &it.keys).any(|keys| keys.contains(&file))
    };
    let MountedVolume { name, at, .. } = mounts.iter().find(has_file)?;
    Some(LogClue {
        cause: format!("looks for {path}, but its volume {name} puts that file into {at}"),
        fix: format!("Set the mountPath to {folder}/, or tell the program where the file is."),
    })
}

impl<'a> MountedVolume<'a> {
    fn new(facts: &'a ClusterFacts, pod: &'a Object, mount: &'a VolumeMount) -> Option<Self> {
        let name = volume_mount::NAME.get(mount);
        let volume = pod::spec::VOLUMES.get(pod).find(|volume| volume::NAME.get(volume) == name)?;
        let claim = claim_name(pod, volume);
        let claimed_folder = || {
            let claim = facts.find("PersistentVolumeClaim", pod.namespace(), claim.as_deref()?)?;
            let volume = facts.find("PersistentVolume", "", VOLUME_NAME.get(claim))?;
            persistent_volume::spec::host_path::PATH.non_empty(volume)
        };
        Some(Self {
            name,
            host_path: volume::host_path::PATH.non_empty(volume).or_else(claimed_folder),
            claim,
            at: volume_mount::MOUNT_PATH.get(mount),
            sub_path: volume_mount::SUB_PATH.non_empty(mount),
            is_read_only: volume_mount::READ_ONLY.get(mount),
            source: FileSource::new(facts, pod, volume),
        })
    }

    fn covers_programs(&self) -> bool {
        DEFAULT_CONTAINER_PATH.split(':').any(|folder| Path::new(folder).starts_with(self.at))
    }

    fn explain(&self, line: &LogLine<'_>, path: &str) -> Option<LogClue> {
        if line.has_any(&["read-only file system"]) {
            self.explain_read_only(path)
        } else if line.has_any(&["is a directory", "eisdir"]) && Path::new(path) == self.at {
            self.explain_folder(path)
        } else if line.has_any(&["directory index of"]) {
            Some(self.explain_missing_index(path))
        } else if line.has_any(DENIED) {
            self.explain_denial(line, path)
        } else if line.has_any(MISSING) && Path::new(path) != self.at && !path.starts_with(TOKEN_MOUNT_PATH) {
            self.explain_hidden(line, path)
        } else {
            None
        }
    }

    fn explain_read_only(&self, path: &str) -> Option<LogClue> {
        let opening = format!("writes to {path}, but its volume {}", self.name);
        match &self.source {
            Some(source) => Some(LogClue {
                cause: format!("{opening} is a {}, which is always read-only", source.kind),
                fix: "Copy its files to an emptyDir with an init container, and mount that there.".to_owned(),
            }),
            None => self.is_read_only.then(|| LogClue {
                cause: format!("{opening} is mounted read-only"),
                fix: "Remove readOnly from the volumeMount.".to_owned(),
            }),
        }
    }

    fn explain_folder(&self, path: &str) -> Option<LogClue> {
        let FileSource { kind, name, keys, .. } = self.source.as_ref()?;
        let known = keys.as_deref().map(|keys| format!(" ({})", list(keys))).unwrap_or_default();
        let reason = match self.sub_path {
            Some(key) => format!("its subPath {key} is no key of {kind} {name}"),
            None => format!("the whole {kind} {name} is mounted there"),
        };
        Some(LogClue {
            cause: format!("finds a folder at {path}, because {reason}"),
            fix: format!("Set the subPath of the volumeMount to the file's key{known}."),
        })
    }

    fn explain_denial(&self, line: &LogLine<'_>, path: &str) -> Option<LogClue> {
        let volume = self.name;
        let user = user_id(line).filter(|user| *user != 0);
        if let Some(folder) = self.host_path {
            let owner = user.map_or_else(|| "the container's user".to_owned(), |user| format!("user {user}"));
            return Some(LogClue {
                cause: format!(
                    "has no permission for {path} of its volume {volume}, which is the node's folder {folder}"
                ),
                fix: format!(
                    "Make {owner} the owner of that folder, because fsGroup does not apply to a hostPath."
                ),
            });
        }
        let lacks_group = !pod::spec::security_context::FS_GROUP.is_set(line.pod);
        match (&self.source, user) {
            (Some(FileSource { mode, .. }), Some(user)) if mode & OTHERS_READ == 0 && lacks_group => {
                Some(LogClue {
                    cause: format!(
                        "may not read {path} as user {user}, because the files of its volume {volume} have the mode {mode:04o}"
                    ),
                    fix: "Set securityContext.fsGroup, or a wider defaultMode.".to_owned(),
                })
            }
            (Some(FileSource { mode, .. }), _) if mode & ANY_EXECUTE == 0 => Some(LogClue {
                cause: format!(
                    "cannot run {path}, because the files of its volume {volume} have the mode {mode:04o}"
                ),
                fix: "Set defaultMode: 0755 in that volume.".to_owned(),
            }),
            (None, Some(user)) if lacks_group => Some(LogClue {
                cause: format!(
                    "has no permission for {path}, because its volume {volume} does not belong to its user {user}"
                ),
                fix: format!(
                    "Set securityContext.fsGroup: {user} in the pod's spec, or change the owner with an init container."
                ),
            }),
            _ => None,
        }
    }

    fn explain_missing_index(&self, path: &str) -> LogClue {
        let Self { name, at, .. } = self;
        LogClue {
            cause: format!(
                "finds no index file in {path}, and its volume {name} hides what the image has in {at}"
            ),
            fix: "Put an index.html into that volume.".to_owned(),
        }
    }

    /// Nothing shows whether the image has the file.
    fn explain_missing_data(&self, line: &LogLine<'_>, path: &str) -> LogClue {
        let Self { name, at, .. } = self;
        let opening = format!("cannot find {path} in its volume {name}");
        let own = Workload::from_pod(line.pod);
        let mut others = line.facts.in_namespace("Pod", line.pod.namespace()).into_iter();
        let other_volume = others.find_map(|pod| {
            let mut mounts = pod::regular_containers(pod).flat_map(|it| container::VOLUME_MOUNTS.get(it));
            let mount = mounts.find(|mount| volume_mount::MOUNT_PATH.get(mount) == *at)?;
            let claim = MountedVolume::new(line.facts, pod, mount)?.claim?;
            (Workload::from_pod(pod) != own && Some(&claim) != self.claim.as_ref())
                .then_some((pod.name(), claim))
        });
        match other_volume {
            Some((pod, claim)) => LogClue {
                cause: format!("{opening}, while pod {pod} has another one at {at}: the claim {claim}"),
                fix: "If they are meant to share files, give both that claim.".to_owned(),
            },
            None => LogClue {
                cause: format!("{opening}, which hides whatever the image has in {at}"),
                fix: "Put the file there, as with an init container. If the volume is not meant for that path, move it."
                    .to_owned(),
            },
        }
    }

    fn explain_hidden(&self, line: &LogLine<'_>, path: &str) -> Option<LogClue> {
        let Some(source) = &self.source else { return Some(self.explain_missing_data(line, path)) };
        let Self { name, at, .. } = self;
        let opening = format!("cannot find {path}: its volume {name} hides what the image has in {at}");
        let keys = source.keys.as_ref()?;
        if keys.iter().any(|key| Path::new(at).join(key) == Path::new(path)) {
            return None;
        }
        let content = if keys.is_empty() { "an empty folder".to_owned() } else { list(keys) };
        Some(LogClue {
            cause: format!("{opening}, and has only {content}"),
            fix: "Mount single files with subPath, or correct the file's name.".to_owned(),
        })
    }
}

impl<'a> FileSource<'a> {
    fn new(facts: &'a ClusterFacts, pod: &Object, volume: &'a Volume) -> Option<Self> {
        let sources = [
            (
                "ConfigMap",
                volume::config_map::NAME,
                volume::config_map::ITEMS,
                volume::config_map::DEFAULT_MODE,
            ),
            ("Secret", volume::secret::SECRET_NAME, volume::secret::ITEMS, volume::secret::DEFAULT_MODE),
        ];
        sources.into_iter().find_map(|(kind, name, items, mode)| {
            let name = name.non_empty(volume)?;
            let object = if items.is_set(volume) { None } else { facts.find(kind, pod.namespace(), name) };
            let keys = object.map(|object| data_keys(object).collect());
            Some(Self { kind, name, keys, mode: mode.find(volume).unwrap_or(DEFAULT_MODE) })
        })
    }
}
