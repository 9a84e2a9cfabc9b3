//! Traefik and nginx on the demo's bridge. nginx is also the backend that speaks TLS.

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use xebec_tests::child_process::{KillOnDrop, expect_success};
use xebec_tests::demo::Demo;
use xebec_tests::sandbox::downloading_command;

use super::{BRIDGE, TRAEFIK};

const INSTALL_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/peer-programs.sh");
/// Both have the password `secret`.
const USERS: &str = "john:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n\
    jane:$6$salt$egUxKNxDs8kPfh8iPMNcosMhb2eWah6d3R44JDm5Rj/j/XWR5E33QPd0YmHXoDHOIDR6kL5D3JcQcz0O8FHE00\n";

pub(super) struct PeerServers {
    _processes: [KillOnDrop; 2],
    _folder: TempDir,
}

impl PeerServers {
    /// Also stores the certificate and the users in the cluster.
    pub(super) fn start(demo: &Demo) -> Self {
        let programs = expect_success(&mut downloading_command(INSTALL_SCRIPT));
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().display();
        let identity = rcgen::generate_simple_self_signed(["tls.test".to_owned()]).expect("a certificate");
        for (name, text) in [
            ("tls.crt", identity.cert.pem().as_str()),
            ("tls.key", &identity.signing_key.serialize_pem()),
            ("auth", USERS),
            ("nginx.conf", include_str!("nginx.conf")),
        ] {
            fs::write(folder.path().join(name), text).expect("written");
        }
        for line in [
            format!("create secret tls site --cert {path}/tls.crt --key {path}/tls.key"),
            format!("create secret generic users --from-file {path}/auth"),
        ] {
            demo.xctl(&Vec::from_iter(line.split(' '))).expect("created");
        }

        let mut nginx = Command::new("nginx");
        nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder.path());
        let mut traefik = Command::new(format!("{}/traefik", programs.trim_end()));
        traefik.env_clear().env("KUBECONFIG", demo.kubeconfig()).args([
            "--global.checkNewVersion=false",
            "--global.sendAnonymousUsage=false",
            "--providers.kubernetesIngress.ingressClass=traefik",
            "--providers.kubernetesIngress.allowExternalNameServices=true",
            "--serversTransport.insecureSkipVerify=true",
            // The entry points of k3s.
            &format!("--entryPoints.web.address={BRIDGE}:{}", TRAEFIK.http_port),
            &format!("--entryPoints.websecure.address={BRIDGE}:{}", TRAEFIK.https_port),
            "--entryPoints.websecure.http.tls=true",
        ]);
        let processes = [nginx, traefik].map(|mut command| KillOnDrop(command.spawn().expect("it starts")));
        Self { _processes: processes, _folder: folder }
    }
}
