//! The state of the fake runtime. It has no clock: `now` is an argument.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use jiff::Timestamp;

use super::Behavior;
use super::pulls::FakeRegistry;
use crate::cgroup::check_memory_limit;
use crate::image::ImageAudience;
use crate::{
    CgroupUsage, ContainerPhase, ContainerSpec, ContainerState, ContainerUsage, DiskUsage, ImageInfo,
    LayerUsage, NodeNetwork, Resources, RuntimeError, Sandbox, SandboxSpec,
};

/// The digest of every image.
const DIGEST: &str = "sha256:0000000000000000000000000000000000000000000000000000000000000000";

#[derive(Debug, Default)]
pub(super) struct FakeState {
    pub(super) images: BTreeMap<String, Behavior>,
    pub(super) registry: FakeRegistry,
    pub(super) execs: BTreeMap<String, (i32, String)>,
    pub(super) fail_execs: Option<String>,
    pub(super) fail_sandboxes: Option<String>,
    pub(super) sandboxes: BTreeMap<String, FakeSandbox>,
    pub(super) calls: Vec<String>,
    pub(super) network: NodeNetwork,
    pub(super) fail_network: Option<String>,
    /// Memory usage in bytes, by pod and container id.
    pub(super) memory: BTreeMap<(String, String), u64>,
    /// The size of writable layers, by pod and container id.
    pub(super) layer_bytes: BTreeMap<(String, String), u64>,
    /// The number of assigned addresses. They are never reused.
    addresses: u8,
    /// The number of assigned process ids.
    pids: u32,
}

#[derive(Debug)]
pub(super) struct FakeSandbox {
    pub(super) spec: SandboxSpec,
    pub(super) sandbox: Sandbox,
    pub(super) specs: BTreeMap<String, ContainerSpec>,
    behaviors: BTreeMap<String, Behavior>,
    /// Containers that will start later.
    late: Vec<ContainerState>,
}

impl FakeState {
    pub(super) fn run_sandbox(&mut self, spec: SandboxSpec) -> Result<Sandbox, RuntimeError> {
        self.calls.push(format!("run_sandbox {}/{} {}", spec.namespace, spec.name, spec.pod_uid));
        if let Some(entry) = self.sandboxes.get(&spec.pod_uid) {
            return Ok(entry.sandbox.clone());
        }
        if let Some(message) = &self.fail_sandboxes {
            return Err(RuntimeError::Network(message.clone()));
        }
        self.pids += 1;
        let mut ips = Vec::new();
        if !spec.host_network {
            self.addresses += 1;
            ips.push(IpAddr::V4(Ipv4Addr::new(10, 42, 0, self.addresses + 1)));
        }
        let sandbox = Sandbox::new(&spec, ips, 1000 + self.pids, true);
        let entry = FakeSandbox {
            sandbox: sandbox.clone(),
            specs: Default::default(),
            behaviors: Default::default(),
            late: Default::default(),
            spec,
        };
        self.sandboxes.insert(sandbox.pod_uid.clone(), entry);
        Ok(sandbox)
    }

    /// Starts a container. Returns the time after which it exits by itself, if it does.
    pub(super) fn start_container(
        &mut self,
        pod_uid: &str,
        spec: ContainerSpec,
        now: Timestamp,
    ) -> Result<Option<Duration>, RuntimeError> {
        self.calls.push(format!("start_container {pod_uid} {} {}", spec.id, spec.image));
        let behavior = self.images.get(&spec.image).cloned();
        let behavior = behavior.ok_or(RuntimeError::ImageNotFound { image: spec.image.clone() })?;
        if let Some(image) = spec.volume_images().find(|image| !self.images.contains_key(*image)) {
            return Err(RuntimeError::ImageNotFound { image: image.to_owned() });
        }
        self.pids += 1;
        let pid = 1000 + self.pids;
        let missing = || RuntimeError::NoSandbox { pod_uid: pod_uid.into() };
        let entry = self.sandboxes.get_mut(pod_uid).ok_or_else(missing)?;
        if entry.specs.contains_key(&spec.id) {
            return Err(RuntimeError::Exists { what: format!("container {:?}", spec.id) });
        }
        if let Behavior::FailStart { message } = &behavior {
            let command = spec.command.first().cloned().unwrap_or_default();
            return Err(RuntimeError::Start { command, message: message.clone(), exit_code: 127 });
        }
        let ends_after = match &behavior {
            Behavior::Exit { after, .. } => Some(*after),
            _ => None,
        };
        let state = ContainerState {
            id: spec.id.clone(),
            image: spec.image.clone(),
            image_id: DIGEST.into(),
            pid,
            started_at: now,
            phase: ContainerPhase::Running,
        };
        let late = if let Behavior::StartLate { after } = &behavior { Some(*after) } else { None };
        entry.behaviors.insert(spec.id.clone(), behavior);
        entry.specs.insert(spec.id.clone(), spec);
        if let Some(after) = late {
            entry.late.push(ContainerState { started_at: now + after, ..state });
            return Err(RuntimeError::NoAnswer { pod_uid: pod_uid.into() });
        }
        entry.sandbox.containers.push(state);
        Ok(ends_after)
    }

    pub(super) fn signal(
        &mut self,
        pod_uid: &str,
        id: &str,
        signal: i32,
        now: Timestamp,
    ) -> Result<(), RuntimeError> {
        self.calls.push(format!("signal_container {pod_uid} {id} {signal}"));
        let missing = || RuntimeError::NoContainer { pod_uid: pod_uid.into(), id: id.into() };
        let entry = self.sandboxes.get(pod_uid).ok_or_else(missing)?;
        let behavior = entry.behaviors.get(id).ok_or_else(missing)?;
        if signal == libc::SIGKILL || *behavior != Behavior::IgnoreSignals {
            self.end(pod_uid, id, 128 + signal, Some(signal), false, now);
        }
        Ok(())
    }

    pub(super) fn update_resources(
        &mut self,
        pod_uid: &str,
        id: Option<&str>,
        resources: Resources,
    ) -> Result<(), RuntimeError> {
        self.calls.push(format!("update_resources {pod_uid} {}", id.unwrap_or("pod")));
        let is_covered =
            |(uid, container): &(String, String)| uid == pod_uid && id.is_none_or(|id| id == container);
        let used_bytes = self.memory.iter().filter(|(key, _)| is_covered(key)).map(|(_, bytes)| bytes).sum();
        check_memory_limit(&resources, used_bytes)?;
        let missing = || RuntimeError::NoSandbox { pod_uid: pod_uid.into() };
        let entry = self.sandboxes.get_mut(pod_uid).ok_or_else(missing)?;
        let current = match id {
            None => &mut entry.spec.resources,
            Some(id) => {
                let missing = || RuntimeError::NoContainer { pod_uid: pod_uid.into(), id: id.into() };
                &mut entry.specs.get_mut(id).ok_or_else(missing)?.resources
            }
        };
        let old = std::mem::take(current);
        *current = Resources {
            pids_limit: resources.pids_limit.or(old.pids_limit),
            oom_score_adj: old.oom_score_adj,
            cpuset: resources.cpuset.or(old.cpuset),
            huge_pages: if resources.huge_pages.is_empty() { old.huge_pages } else { resources.huge_pages },
            ..resources
        };
        Ok(())
    }

    pub(super) fn set_cpuset(&mut self, pod_uid: &str, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        self.calls.push(format!("set_cpuset {pod_uid} {id} {cpus}"));
        let missing = || RuntimeError::NoContainer { pod_uid: pod_uid.into(), id: id.into() };
        let spec = self.sandboxes.get_mut(pod_uid).and_then(|entry| entry.specs.get_mut(id));
        spec.ok_or_else(missing)?.resources.cpuset = Some(cpus.to_owned());
        Ok(())
    }

    pub(super) fn layer_usage(&self, pod_uid: &str) -> Vec<LayerUsage> {
        let containers = self.sandboxes.get(pod_uid).into_iter().flat_map(|entry| &entry.sandbox.containers);
        let usage = containers.filter_map(|container| {
            let key = (pod_uid.to_owned(), container.id.clone());
            let disk = DiskUsage { bytes: *self.layer_bytes.get(&key)?, inodes: 1 };
            Some(LayerUsage { pod_uid: key.0, id: key.1, disk })
        });
        usage.collect()
    }

    /// Kills all containers of a sandbox. The sandbox and its containers stay listed.
    pub(super) fn stop_sandbox(&mut self, pod_uid: &str, now: Timestamp) {
        let Some(entry) = self.sandboxes.get_mut(pod_uid) else { return };
        entry.sandbox.alive = false;
        entry.sandbox.stopped = true;
        entry.sandbox.pid = 0;
        let ids: Vec<String> = entry.sandbox.containers.iter().map(|state| state.id.clone()).collect();
        for id in ids {
            self.end(pod_uid, &id, 128 + libc::SIGKILL, Some(libc::SIGKILL), false, now);
        }
    }

    pub(super) fn remove_container(&mut self, pod_uid: &str, id: &str) {
        self.calls.push(format!("remove_container {pod_uid} {id}"));
        if let Some(entry) = self.sandboxes.get_mut(pod_uid) {
            entry.sandbox.containers.retain(|container| container.id != id);
            entry.specs.remove(id);
            entry.behaviors.remove(id);
        }
    }

    pub(super) fn container(&self, pod_uid: &str, id: &str) -> Option<&ContainerState> {
        self.sandboxes.get(pod_uid)?.sandbox.containers.iter().find(|container| container.id == id)
    }

    /// The memory usage of all running containers.
    pub(super) fn usage(&self) -> Vec<ContainerUsage> {
        let mut all = Vec::new();
        for (uid, entry) in &self.sandboxes {
            let running = entry.sandbox.containers.iter().filter(|it| it.phase == ContainerPhase::Running);
            for (key, bytes) in
                running.filter_map(|it| self.memory.get_key_value(&(uid.clone(), it.id.clone())))
            {
                let usage = CgroupUsage { working_set_bytes: *bytes, ..CgroupUsage::default() };
                all.push(ContainerUsage {
                    pod_uid: key.0.clone(),
                    id: key.1.clone(),
                    usage,
                    details: Default::default(),
                });
            }
        }
        all
    }

    /// Ends a running container. Has no effect on others.
    pub(super) fn end(
        &mut self,
        pod_uid: &str,
        id: &str,
        code: i32,
        signal: Option<i32>,
        oom_killed: bool,
        now: Timestamp,
    ) {
        let Some(entry) = self.sandboxes.get_mut(pod_uid) else { return };
        for container in &mut entry.sandbox.containers {
            if container.id == id && container.phase == ContainerPhase::Running {
                container.pid = 0;
                container.phase = ContainerPhase::Exited { code, signal, finished_at: now, oom_killed };
            }
        }
    }

    /// Ends containers whose time is over, and starts delayed ones.
    pub(super) fn apply_elapsed_time(&mut self, now: Timestamp) {
        for entry in self.sandboxes.values_mut() {
            entry.sandbox.containers.extend(entry.late.extract_if(.., |state| state.started_at <= now));
        }
        let mut ended = Vec::new();
        for (uid, entry) in &self.sandboxes {
            for container in &entry.sandbox.containers {
                if let Some(Behavior::Exit { code, after }) = entry.behaviors.get(&container.id)
                    && container.started_at + *after <= now
                {
                    ended.push((uid.clone(), container.id.clone(), *code, container.started_at + *after));
                }
            }
        }
        for (uid, id, code, at) in ended {
            self.end(&uid, &id, code, None, false, at);
        }
    }

    pub(super) fn image_info(&self, name: &str) -> Option<ImageInfo> {
        self.images.contains_key(name).then(|| ImageInfo {
            names: vec![name.to_owned()],
            digest: DIGEST.into(),
            size_bytes: 1024,
            pinned: !self.registry.pulled.contains(name),
            audience: self.registry.audiences.get(name).cloned().unwrap_or(ImageAudience::Everybody),
            last_used: None,
        })
    }
}
