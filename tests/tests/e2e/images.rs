//! Pods with images from a real registry, with TLS and a password, on the demo's bridge. Node n2 trusts the
//! registry's CA, and n1 does not.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::registry::{PASSWORD, Registry, RegistryOptions, USERNAME};
use xebec_tests::suite::SharedCluster;
use xebec_tests::waiting::eventually;
use xebec_tests::{programs, suite, test_cases};

const BRIDGE_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 99, 0, 1));
const PRIVATE: RegistryOptions = RegistryOptions { tls: true, password: true };
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        RegistryDemo::boot,
        test_cases![
            deployment_pulls_with_the_secret_of_its_service_account,
            pod_starts_once_its_secret_is_corrected,
            another_namespace_needs_a_login_of_its_own,
            failed_pulls_are_explained,
            only_always_follows_a_moved_tag,
            later_layer_keeps_the_mode_of_tmp_for_a_lower_case_user,
            deletion_cancels_a_stalled_pull,
            image_commands_pull_list_and_remove,
            restarted_agent_repeats_an_interrupted_pull,
        ],
    )
}

fn deployment_pulls_with_the_secret_of_its_service_account(cluster: &RegistryDemo) {
    let image = cluster.push("shop:1", "open");
    cluster.apply(&json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "shop"},
        "imagePullSecrets": [{"name": "login"}]}));
    let spec = json!({"nodeName": "n2", "serviceAccountName": "shop", "containers": [{"name": "main", "image": image}]});
    let labels = json!({"app": "shop"});
    cluster.apply(&json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop"},
        "spec": {"replicas": 3, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": spec}}}));
    cluster.wait_for_output("get deployment shop", "3/3");
    cluster.wait_for_output("get events", &format!("Successfully pulled image {image:?} in "));
}

fn pod_starts_once_its_secret_is_corrected(cluster: &RegistryDemo) {
    let image = cluster.push("private:1", "admitted");
    cluster.create_login("changing", "wrong-horse");
    cluster.run_pod(
        "private",
        &image,
        &json!({"imagePullSecrets": [{"name": "changing"}, {"name": "gone"}]}),
    );
    cluster.wait_for_output("why pod/private", "imagePullSecrets (changing, gone) hold a valid login");
    cluster.wait_for_output("describe pod private", "Unable to retrieve some image pull secrets (gone)");
    cluster.xctl("delete secret changing");
    cluster.create_login("changing", PASSWORD);
    cluster.wait_for_output("logs private", "admitted");
    let log = fs::read_to_string(cluster.demo.dir().join("n2/log")).expect("the agent has a log");
    for text in [log, cluster.xctl("get events")] {
        assert!(!text.contains("wrong-horse") && !text.contains(PASSWORD), "{text}");
    }
}

fn another_namespace_needs_a_login_of_its_own(cluster: &RegistryDemo) {
    let image = cluster.push("walled:1", "inside");
    cluster.run_pod("owner", &image, &json!({}));
    cluster.wait_for_output("logs owner", "inside");
    cluster.run_pod("neighbor", &image, &json!({"imagePullSecrets": []}));
    cluster.wait_for_output("logs neighbor", "inside");
    cluster.xctl("create namespace outside");
    for (policy, state) in
        [("IfNotPresent", "imagePullSecrets"), ("Never", "was not pulled for this namespace")]
    {
        let name = policy.to_lowercase();
        let container = json!({"name": "main", "image": image, "imagePullPolicy": policy});
        cluster.apply(
            &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "outside", "name": name},
            "spec": {"nodeName": "n2", "containers": [container]}}),
        );
        cluster.wait_for_output(&format!("why pod/{name} -n outside"), state);
    }
    cluster.xctl("delete pods --all -n outside");
}

fn failed_pulls_are_explained(cluster: &RegistryDemo) {
    let image = cluster.push("explained:1", "unused");
    for (pod, image, overrides, advice) in [
        ("misspelled", &format!("{image}0"), json!({}), "correct the name or the tag"),
        ("invalid", &image.to_uppercase(), json!({}), "in lower case"),
        ("anonymous", &image, json!({"imagePullSecrets": []}), "list NAME in the pod's imagePullSecrets"),
        ("untrusted", &image, json!({"nodeName": "n1"}), "tls.ca_file"),
    ] {
        cluster.run_pod(pod, image, &overrides);
        cluster.wait_for_output(&format!("why pod/{pod}"), advice);
        cluster.xctl(&format!("delete pod {pod}"));
    }
}

/// The tag `latest` defaults to `Always`, and others to `IfNotPresent`.
fn only_always_follows_a_moved_tag(cluster: &RegistryDemo) {
    for (tag, after_second_push) in [("latest", "second"), ("stable", "first")] {
        for (pushed, expected) in [("first", "first"), ("second", after_second_push)] {
            let pod = format!("{tag}-{pushed}");
            cluster.run_pod(&pod, &cluster.push(&format!("moving:{tag}"), pushed), &json!({}));
            cluster.wait_for_output(&format!("logs {pod}"), expected);
        }
    }
}

fn later_layer_keeps_the_mode_of_tmp_for_a_lower_case_user(cluster: &RegistryDemo) {
    let dir = tempfile::tempdir().expect("the directory is created");
    let shell = |script: &str| expect_success(Command::new("sh").args(["-ec", script]).current_dir(&dir));
    shell(
        "mkdir -m 1777 tmp; cp /bin/busybox .; tar cf 1.tar busybox tmp; touch tmp/seed; tar cf 2.tar tmp/seed",
    );
    let diff_ids =
        ["1.tar", "2.tar"].map(|file| format!("sha256:{:.64}", shell(&format!("sha256sum {file}"))));
    let command = [
        "/busybox",
        "sh",
        "-c",
        "echo >/tmp/new && /busybox stat -c '%a %u' /tmp /tmp/new; /busybox sleep 600",
    ];
    let config = json!({"config": {"user": "1000", "cmd": command, "WorkingDir": null},
        "rootfs": {"type": "layers", "diff_ids": diff_ids}});
    let manifest = json!([{"Config": "config.json", "Layers": ["1.tar", "2.tar"]}]);
    for (file, document) in [("config.json", config), ("manifest.json", manifest)] {
        fs::write(dir.path().join(file), document.to_string()).expect("the file is written");
    }
    shell("tar cf image.tar *.json 1.tar 2.tar");
    let source = format!("docker-archive:{}", dir.path().join("image.tar").display());
    let image = cluster.registry.copy_from(&source, "seeded:1", &[]).expect("the image is pushed");
    cluster.run_pod("seeded", &image, &json!({}));
    cluster.wait_for_output("logs seeded", "1777 0\n644 1000\n");
}

fn deletion_cancels_a_stalled_pull(cluster: &RegistryDemo) {
    let (_listener, mut connection) = cluster.run_stalled_pod("stalled");
    cluster.wait_for_output("why pod/stalled", "which node n2 has been pulling");
    cluster.run_pod("bystander", &cluster.push("bystander:1", "unaffected"), &json!({}));
    cluster.wait_for_output("logs bystander", "unaffected");
    cluster.xctl("delete pod stalled --timeout 10s");
    connection.set_read_timeout(Some(TIMEOUT)).expect("the timeout is valid");
    std::io::copy(&mut connection, &mut std::io::sink()).expect("the agent closes the connection");
}

fn image_commands_pull_list_and_remove(cluster: &RegistryDemo) {
    let dir = tempfile::tempdir().expect("the directory is created");
    let run = |args: &str| xebec_image(&format!("{args} --data-dir {}", dir.path().display()));
    let file = dir.path().join("registries.yaml");
    let registry = &cluster.registry;
    let yaml = format!(
        "configs:\n  '{}':\n    auth: {{username: {USERNAME}, password: {PASSWORD}}}\n    tls: {{ca_file: {:?}}}\n",
        registry.address(),
        registry.ca_file()
    );
    fs::write(&file, yaml).expect("the file is written");
    let [first, second] = ["tool:1", "tool:2"].map(|name| cluster.push(name, name));
    let error = run(&format!("pull {first}")).expect_err("the CA is unknown").to_string();
    assert!(error.contains("certificate error"), "{error}");

    let run = |args: &str| run(args).expect("the command succeeds");
    run(&format!("import {}", cluster.pack("imported").display()));
    let imported = run("ls");
    for image in [&first, &second] {
        assert!(run(&format!("pull {image} --registries {}", file.display())).contains(image));
        assert!(run("ls").contains(image));
    }
    run(&format!("rm {first}"));
    let pruned = run("prune");
    assert!(pruned.contains(&second) && !pruned.contains(&first), "{pruned}");
    assert_eq!(run("ls"), imported);
}

fn restarted_agent_repeats_an_interrupted_pull(cluster: &mut RegistryDemo) {
    let (listener, connection) = cluster.run_stalled_pod("interrupted");
    let address = listener.local_addr().expect("the listener is bound");
    cluster.demo.kill_component("n2");
    drop((listener, connection));
    cluster.registry = Registry::start_at(address, PRIVATE).expect("the registry starts");
    cluster.push("interrupted:1", "recovered");
    cluster.xctl("delete secret login");
    cluster.create_login("login", PASSWORD);
    cluster.start_trusting_agent();
    cluster.wait_for_output("logs interrupted", "recovered");
}

/// Runs `xebec image` with arguments that are separated by spaces, and returns its stdout.
fn xebec_image(args: &str) -> Result<String> {
    let output = Command::new(programs::xebec()).arg("image").args(args.split(' ')).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// The demo with a registry, whose credentials are in the Secret `login`.
struct RegistryDemo {
    registry: Registry,
    demo: Demo,
}

impl RegistryDemo {
    fn boot() -> Option<Self> {
        let demo = Demo::up()?;
        let registry = Registry::start(BRIDGE_ADDRESS, PRIVATE).expect("the registry starts");
        let cluster = Self { registry, demo };
        cluster.create_login("login", PASSWORD);
        cluster.demo.wait_for_all_pods();
        cluster.demo.kill_component("n2");
        cluster.start_trusting_agent();
        Some(cluster)
    }

    fn start_trusting_agent(&self) {
        let original = include_str!("../../../cluster-configs/three-masters/n2.toml");
        let address = self.registry.address();
        let ca_file = self.registry.ca_file();
        let path = self.demo.dir().join("n2/registries.toml");
        let config = format!("{original}\n[registries.configs.'{address}'.tls]\nca_file = {ca_file:?}\n");
        fs::write(&path, config).expect("the file is written");
        self.demo.start_node("n2", &path);
    }

    fn create_login(&self, name: &str, password: &str) {
        self.xctl(&format!(
            "create secret docker-registry {name} --docker-server {} --docker-username {USERNAME} \
             --docker-password {password}",
            self.registry.address()
        ));
    }

    /// Packs an image that prints `greeting` and keeps running. Returns the archive.
    fn pack(&self, greeting: &str) -> PathBuf {
        let root = tempfile::tempdir().expect("the directory is created");
        fs::copy("/bin/busybox", root.path().join("busybox")).expect("busybox is installed");
        fs::write(root.path().join("greeting"), format!("{greeting}\n")).expect("the file is written");
        let archive = self.demo.dir().join("greeter.tar");
        let root = root.path().display();
        let output = archive.display();
        xebec_image(&format!(
            "pack {root} --name xebec.local/greeter:1 --output {output} --cmd /busybox tail -f /greeting"
        ))
        .expect("the image is packed");
        archive
    }

    /// Pushes an image that prints `greeting`. Returns its full name.
    fn push(&self, name: &str, greeting: &str) -> String {
        self.registry.push(&self.pack(greeting), name).expect("the image is pushed")
    }

    /// Creates a pod on n2 with the Secret `login`. `overrides` replace fields of its spec.
    fn run_pod(&self, name: &str, image: &str, overrides: &Value) {
        let mut spec = json!({"nodeName": "n2", "imagePullSecrets": [{"name": "login"}],
            "containers": [{"name": "main", "image": image}]});
        for (field, value) in overrides.as_object().expect("the overrides are an object") {
            spec[field] = value.clone();
        }
        self.apply(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}));
    }

    /// Creates a pod whose registry never answers, and waits for the agent's connection.
    fn run_stalled_pod(&self, name: &str) -> (TcpListener, TcpStream) {
        let listener = TcpListener::bind((BRIDGE_ADDRESS, 0)).expect("a port is free");
        listener.set_nonblocking(true).expect("the listener is open");
        let address = listener.local_addr().expect("the listener is bound");
        self.run_pod(name, &format!("{address}/{name}:1"), &json!({}));
        let (connection, _) = eventually("the agent to connect", TIMEOUT, || Ok(listener.accept()?));
        (listener, connection)
    }

    fn apply(&self, manifest: &Value) {
        self.demo.apply(&manifest.to_string());
    }

    fn xctl(&self, args: &str) -> String {
        self.demo.xctl(&args.split(' ').collect::<Vec<_>>()).expect("the command succeeds")
    }

    /// Repeats an `xctl` command until its stdout contains `expected`, whatever its exit status.
    fn wait_for_output(&self, args: &str, expected: &str) {
        eventually(&format!("`xctl {args}` to print {expected:?}"), TIMEOUT, || {
            let output = self.demo.xctl_output(&args.split(' ').collect::<Vec<_>>())?;
            ensure!(String::from_utf8_lossy(&output.stdout).contains(expected), "{output:?}");
            Ok(())
        });
    }
}

impl SharedCluster for RegistryDemo {
    fn logs(&self) -> String {
        self.demo.logs()
    }

    fn tear_down(self) {
        drop(self.registry);
        self.demo.down();
    }
}
