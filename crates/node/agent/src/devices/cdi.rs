//! The Container Device Interface: files in which drivers say what a device adds to a container.
//!
//! A device with an edit that Xebec cannot make is refused, so no container gets half a device.

#![allow(clippy::disallowed_methods, reason = "a CDI file is no Kubernetes object")]

use std::collections::BTreeSet;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::stat::{Mode, SFlag, makedev, mknod};
use xebec_files::text_file;
use xebec_json::Value;
use xebec_runtime::{BlockDevice, ContainerHook, ContainerSpec, Mount};
use xebec_schema::text_format::yaml;

use crate::data_dir::DataDir;

const MAX_SPEC_BYTES: u64 = 4 << 20;
const SUPPORTED_EDITS: [&str; 5] = ["env", "deviceNodes", "mounts", "hooks", "additionalGids"];

/// Adds devices such as `example.com/gpu=0` to a container. The last folder with a device counts.
pub(crate) fn apply(
    data_dir: &DataDir,
    ids: &BTreeSet<&str>,
    container: &mut ContainerSpec,
) -> Result<(), String> {
    if ids.is_empty() {
        return Ok(());
    }
    let folders = ["/etc/cdi".into(), "/var/run/cdi".into(), data_dir.cdi_specs()];
    let files = folders.iter().rev().flat_map(|folder| fs::read_dir(folder).into_iter().flatten().flatten());
    let specs: Vec<Value> = files.filter_map(|file| read_spec(&file.path())).collect();
    let mut used_specs = BTreeSet::new();
    for id in ids {
        let (index, device) =
            find_device(&specs, id).ok_or_else(|| format!("no CDI file describes the device {id}"))?;
        // The edits of a file apply once, for any number of its devices.
        let holders = used_specs.insert(index).then_some(&specs[index]).into_iter().chain([device]);
        for holder in holders {
            apply_edits(&holder["containerEdits"], data_dir, container)
                .map_err(|error| format!("CDI device {id}: {error}"))?;
        }
    }
    Ok(())
}

/// `None` for a file that cannot be read. The devices of the other files stay usable.
fn read_spec(path: &Path) -> Option<Value> {
    let is_small = fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= MAX_SPEC_BYTES);
    match path.extension()?.to_str()? {
        "json" if is_small => xebec_json::parse(&fs::read(path).ok()?).ok(),
        "yaml" if is_small => yaml::deserialize(&fs::read(path).and_then(text_file::decode).ok()?).ok(),
        _ => None,
    }
}

fn find_device<'a>(specs: &'a [Value], id: &str) -> Option<(usize, &'a Value)> {
    let (kind, name) = id.split_once('=')?;
    let mut of_kind = specs.iter().enumerate().filter(|(_, spec)| spec["kind"] == kind);
    of_kind.find_map(|(index, spec)| {
        Some((index, items(&spec["devices"]).find(|device| device["name"] == name)?))
    })
}

fn apply_edits(edits: &Value, data_dir: &DataDir, container: &mut ContainerSpec) -> Result<(), String> {
    let is_used = |value: &Value| value.is_object() || items(value).next().is_some();
    let mut used = edits.as_object().into_iter().flatten().filter(|(_, value)| is_used(value));
    if let Some((field, _)) = used.find(|(field, _)| !SUPPORTED_EDITS.contains(&field.as_str())) {
        return Err(format!("containerEdits.{field} is not supported"));
    }
    for (name, value) in items(&edits["env"]).filter_map(|entry| entry.as_str()?.split_once('=')) {
        container.env.retain(|(other, _)| other != name);
        container.env.push((name.to_owned(), value.to_owned()));
    }
    for node in items(&edits["deviceNodes"]) {
        let container_path = absolute_path(node, "path")?;
        let mut host_path = absolute_path(node, "hostPath").unwrap_or_else(|_| container_path.clone());
        if let Some(major) = node["major"].as_u64().filter(|major| *major > 0 && !host_path.exists()) {
            host_path = create_device_file(&data_dir.cdi_specs().join("dev"), node, major)
                .map_err(|error| format!("cannot create {}: {error}", container_path.display()))?;
        }
        let read_only = node["permissions"].as_str().is_some_and(forbids_writes);
        container.devices.retain(|other| other.container_path != container_path);
        container.devices.push(BlockDevice { host_path, container_path, read_only });
    }
    for mount in items(&edits["mounts"]) {
        if let Some(kind) = mount["type"].as_str().filter(|kind| !matches!(*kind, "" | "bind" | "none")) {
            return Err(format!("a mount of type {kind} is not supported"));
        }
        let source = absolute_path(mount, "hostPath")?;
        let target = absolute_path(mount, "containerPath")?;
        container.mounts.retain(|other| other.target != target);
        container.mounts.push(Mount::bind(
            source,
            target,
            items(&mount["options"]).any(|option| option == "ro"),
        ));
    }
    for hook in items(&edits["hooks"]) {
        container.hooks.push(parse_hook(hook)?);
    }
    let groups = items(&edits["additionalGids"]).filter_map(|gid| u32::try_from(gid.as_u64()?).ok());
    container.security.supplemental_groups.extend(groups.filter(|gid| *gid != 0));
    Ok(())
}

/// `permissions` are letters of `rwm`. None stands for all.
pub(crate) fn forbids_writes(permissions: &str) -> bool {
    !permissions.is_empty() && !permissions.contains('w')
}

/// For a device that has numbers, and no file on the host.
fn create_device_file(folder: &Path, node: &Value, major: u64) -> io::Result<PathBuf> {
    let (letter, kind) = if node["type"] == "b" { ('b', SFlag::S_IFBLK) } else { ('c', SFlag::S_IFCHR) };
    let minor = node["minor"].as_u64().unwrap_or(0);
    let mode = node["fileMode"].as_u64().unwrap_or(0o666) as u32 & 0o777;
    let path = folder.join(format!("{letter}{major}-{minor}-{mode:o}"));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    match mknod(&path, kind, Mode::empty(), makedev(major, minor)) {
        Ok(()) | Err(Errno::EEXIST) => {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).map(|()| path)
        }
        Err(error) => Err(error.into()),
    }
}

fn parse_hook(hook: &Value) -> Result<ContainerHook, String> {
    let stage = hook["hookName"].as_str().unwrap_or_default();
    if !ContainerHook::STAGES.contains(&stage) {
        return Err(format!("a hook at {stage:?} is not supported"));
    }
    let texts = |field: &str| items(&hook[field]).filter_map(Value::as_str).map(str::to_owned).collect();
    let timeout_seconds = hook["timeout"].as_u64().and_then(|it| u32::try_from(it).ok()).filter(|it| *it > 0);
    let path = absolute_path(hook, "path")?;
    Ok(ContainerHook {
        stage: stage.to_owned(),
        path,
        args: texts("args"),
        env: texts("env"),
        timeout_seconds,
    })
}

fn absolute_path(parent: &Value, field: &str) -> Result<PathBuf, String> {
    let path = parent[field].as_str().filter(|path| path.starts_with('/'));
    path.map(PathBuf::from).ok_or_else(|| format!("{field} must be an absolute path"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPEC: &str = "
kind: example.com/gpu
containerEdits: {mounts: [{hostPath: /opt/lib, containerPath: /lib/gpu, options: [ro, bind]}]}
devices:
  - {name: a, containerEdits: {env: [GPU=a], deviceNodes: [{path: /dev/gpu0, hostPath: /dev/null}]}}
  - {name: b, containerEdits: {env: [GPU=b], additionalGids: [44], hooks: []}}
  - {name: hooked, containerEdits: {hooks: [{hookName: createContainer, path: /bin/ctk, args: [ctk, link]}]}}
  - {name: late, containerEdits: {hooks: [{hookName: poststop, path: /bin/true}]}}
  - {name: cached, containerEdits: {intelRdt: {closID: a}}}
";

    #[test]
    fn edits_are_made_or_the_device_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let data_dir = DataDir::new(folder.path());
        fs::create_dir(data_dir.cdi_specs()).expect("created");
        fs::write(data_dir.cdi_specs().join("gpu.yaml"), SPEC).expect("written");
        fs::write(data_dir.cdi_specs().join("broken.json"), "{").expect("written");
        let with = |ids: &[&str]| {
            let mut spec = ContainerSpec::default();
            apply(&data_dir, &ids.iter().copied().collect(), &mut spec).map(|()| spec)
        };
        let spec = with(&["example.com/gpu=a", "example.com/gpu=b"]).expect("both are described");
        assert_eq!(spec.env, [("GPU".to_owned(), "b".to_owned())]);
        assert_eq!(spec.mounts, [Mount::bind("/opt/lib", "/lib/gpu", true)]);
        assert_eq!(
            (spec.devices[0].host_path.to_str(), spec.security.supplemental_groups),
            (Some("/dev/null"), vec![44])
        );
        let refusal = |id| with(&[id]).expect_err(id);
        assert_eq!(refusal("example.com/gpu=c"), "no CDI file describes the device example.com/gpu=c");
        assert!(refusal("example.com/gpu=late").ends_with("a hook at \"poststop\" is not supported"));
        assert!(refusal("example.com/gpu=cached").ends_with("containerEdits.intelRdt is not supported"));
        let hook = with(&["example.com/gpu=hooked"]).expect("it is described").hooks.remove(0);
        assert_eq!((hook.stage.as_str(), hook.args.join(" ").as_str()), ("createContainer", "ctk link"));
    }
}
