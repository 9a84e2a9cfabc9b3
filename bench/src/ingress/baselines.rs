//! The baselines for the ingress, nginx, haproxy and Traefik as reverse proxies, and the shared backend.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use xebec_json::{Value, json};

use super::cluster::{Certificate, HOST};
use super::{LOAD_CORE, PROXY_CORE};
use crate::process::ChildProcess;
use crate::sandbox::HOST_ADDRESS;

pub(crate) const BACKEND_PORT: u16 = 9080;
pub(crate) const NGINX_HTTP_PORT: u16 = 8082;
pub(crate) const NGINX_HTTPS_PORT: u16 = 8442;
pub(crate) const HAPROXY_HTTP_PORT: u16 = 8083;
pub(crate) const HAPROXY_HTTPS_PORT: u16 = 8443;
pub(crate) const TRAEFIK_HTTP_PORT: u16 = 8084;
pub(crate) const TRAEFIK_HTTPS_PORT: u16 = 8444;

/// The running servers. Dropping this kills them.
pub(crate) struct Baselines {
    pub(crate) nginx: ChildProcess,
    pub(crate) haproxy: ChildProcess,
    pub(crate) traefik: Option<ChildProcess>,
    _backend: ChildProcess,
    _dir: TempDir,
}

impl Baselines {
    /// Starts the backend and the proxies.
    pub(crate) fn start(certificate: &Certificate) -> Result<Self> {
        let dir = TempDir::with_prefix("xebec-bench-peers-")?;
        let path = |name: &str| dir.path().join(name).display().to_string();
        let start = |core: &str, name: &str, program: &str, text: &str, flags: &[&str]| {
            ensure!(Path::new(program).exists(), "{program} is not installed");
            fs::write(path(name), text)?;
            let mut command = Command::new("taskset");
            command.args(["-c", core, program]).args(flags).arg(path(name));
            ChildProcess::start(&mut command, &dir.path().join("log")).context(program.to_owned())
        };
        let prefix = dir.path().display().to_string();
        let flags = ["-p", &prefix, "-c"];
        let backend = nginx_config("endpoint", &backend_config());
        let proxy = nginx_config("proxy", &proxy_config(certificate));
        let folders = std::env::var_os("PATH").unwrap_or_default();
        let traefik =
            std::env::split_paths(&folders).map(|folder| folder.join("traefik")).find(|it| it.exists());
        let [settings, routes] = traefik_config(certificate, dir.path()).map(|it| it.to_string());
        fs::write(path("routes.yaml"), routes)?;
        let start_traefik = |program: PathBuf| {
            start(PROXY_CORE, "traefik.yaml", &program.to_string_lossy(), &settings, &["--configFile"])
        };
        Ok(Self {
            traefik: traefik.map(start_traefik).transpose()?,
            _backend: start(LOAD_CORE, "endpoint", "/usr/sbin/nginx", &backend, &flags)?,
            nginx: start(PROXY_CORE, "proxy", "/usr/sbin/nginx", &proxy, &flags)?,
            haproxy: start(
                PROXY_CORE,
                "haproxy",
                "/usr/sbin/haproxy",
                &haproxy_config(certificate),
                &["-db", "-f"],
            )?,
            _dir: dir,
        })
    }
}

fn nginx_config(name: &str, http: &str) -> String {
    format!(
        "daemon off;\nmaster_process off;\nworker_processes 1;\npid {name}.pid;\nerror_log stderr crit;\n\
         events {{ worker_connections 4000; }}\nhttp {{\n  keepalive_requests 1000000000;\n{http}}}\n"
    )
}

fn backend_config() -> String {
    format!(
        "  access_log off;\n  server {{ listen {HOST_ADDRESS}:{BACKEND_PORT} backlog=4096; location / {{ return 200 \"ok\\n\"; }} }}\n"
    )
}

/// The access log has the same fields as that of `xebec ingress`.
fn proxy_config(certificate: &Certificate) -> String {
    let [crt, key] = ["crt", "key"].map(|part| certificate.path(part).display().to_string());
    format!(
        "  log_format ours '$remote_addr \"$request_method $scheme://$http_host$request_uri $server_protocol\" '\n\
         \x20   '$status $body_bytes_sent $request_time $upstream_addr';\n\
         \x20 access_log access.log ours buffer=64k flush=1s;\n\
         \x20 upstream endpoint {{ server {HOST_ADDRESS}:{BACKEND_PORT}; keepalive 256; keepalive_requests 1000000000; }}\n\
         \x20 server {{\n\
         \x20   listen 127.0.0.1:{NGINX_HTTP_PORT} backlog=4096;\n\
         \x20   listen 127.0.0.1:{NGINX_HTTPS_PORT} ssl backlog=4096;\n\
         \x20   server_name {HOST};\n\
         \x20   ssl_protocols TLSv1.3;\n\
         \x20   ssl_certificate {crt};\n\
         \x20   ssl_certificate_key {key};\n\
         \x20   location / {{\n\
         \x20     proxy_pass http://endpoint;\n\
         \x20     proxy_http_version 1.1;\n\
         \x20     proxy_set_header Connection \"\";\n\
         \x20     proxy_set_header Host $http_host;\n\
         \x20     proxy_set_header X-Real-IP $remote_addr;\n\
         \x20     proxy_set_header X-Forwarded-For $remote_addr;\n\
         \x20     proxy_set_header X-Forwarded-Proto $scheme;\n\
         \x20     proxy_set_header X-Forwarded-Port $server_port;\n\
         \x20     proxy_set_header X-Forwarded-Host $http_host;\n\
         \x20   }}\n\
         \x20 }}\n"
    )
}

fn haproxy_config(certificate: &Certificate) -> String {
    let pem = certificate.path("pem").display().to_string();
    format!(
        "global\n  maxconn 4000\n  nbthread 1\n  ssl-default-bind-options ssl-min-ver TLSv1.3\n  log ring@access format raw local0\n\
         ring access\n  format raw\n  maxlen 1200\n  size 1048576\n\
         defaults\n  mode http\n  log global\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n\
         frontend bench\n  bind 127.0.0.1:{HAPROXY_HTTP_PORT} backlog 4096\n  bind 127.0.0.1:{HAPROXY_HTTPS_PORT} ssl crt {pem} backlog 4096\n\
         \x20 log-format '%ci \"%HM %[ssl_fc,iif(https,http)]://%[capture.req.hdr(0)]%HU %HV\" %ST %B %Ta %si:%sp'\n\
         \x20 declare capture request len 64\n  http-request capture req.hdr(Host) id 0\n\
         \x20 http-request set-header X-Real-IP %[src]\n\
         \x20 http-request set-header X-Forwarded-For %[src]\n\
         \x20 http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]\n\
         \x20 http-request set-header X-Forwarded-Port %[dst_port]\n\
         \x20 http-request set-header X-Forwarded-Host %[req.hdr(Host)]\n\
         \x20 acl ours hdr(host),field(1,:) {HOST}\n  use_backend endpoint if ours\n\
         backend endpoint\n  http-reuse always\n  server e {HOST_ADDRESS}:{BACKEND_PORT} pool-max-conn 256\n"
    )
}

/// The settings, and the routes.
fn traefik_config(certificate: &Certificate, folder: &Path) -> [Value; 2] {
    let address = |port: u16| json!({"address": format!("127.0.0.1:{port}")});
    let settings = json!({
        "global": {"checkNewVersion": false, "sendAnonymousUsage": false},
        "entryPoints": {"plain": address(TRAEFIK_HTTP_PORT), "tls": address(TRAEFIK_HTTPS_PORT)},
        "accessLog": {"filePath": folder.join("traefik.log"), "bufferingSize": 1000},
        "providers": {"file": {"filename": folder.join("routes.yaml")}},
    });
    let rule = format!("Host(`{HOST}`)");
    let url = format!("http://{HOST_ADDRESS}:{BACKEND_PORT}");
    let routes = json!({
        "http": {
            "routers": {"plain": {"rule": rule, "service": "s"}, "tls": {"rule": rule, "service": "s", "tls": {}}},
            "services": {"s": {"loadBalancer": {"servers": [{"url": url}]}}},
        },
        "tls": {"certificates": [{"certFile": certificate.path("crt"), "keyFile": certificate.path("key")}]},
    });
    [settings, routes]
}
