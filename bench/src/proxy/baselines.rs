//! The baselines for the proxy, and the backends. The node runs haproxy (default and tuned), nginx's
//! stream module and DNAT rules. The server runs iperf3, nginx and a UDP echo server.

use std::fs;
use std::net::TcpStream;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use super::topology::{ECHO_PORT, HTTP_PORT, IPERF_PORT, PORTS, server_address};
use super::udp::EchoServer;
use crate::hosts;
use crate::process::ChildProcess;
use crate::wait::eventually;

/// Each baseline listens on the server's port plus its offset.
const HAPROXY_OFFSET: u16 = 10_000;
const TUNED_OFFSET: u16 = 20_000;
const DNAT_OFFSET: u16 = 30_000;
const NGINX_OFFSET: u16 = 40_000;
const STREAM_MODULE: &str = "/usr/lib/nginx/modules/ngx_stream_module.so";

/// The running servers. Dropping this kills them.
pub(crate) struct Baselines {
    pub(crate) haproxy: ChildProcess,
    pub(crate) tuned: ChildProcess,
    pub(crate) nginx: ChildProcess,
    _servers: [ChildProcess; 2],
    _echo: EchoServer,
    _dir: TempDir,
}

pub(crate) fn haproxy_address(port: u16) -> String {
    format!("10.60.0.1:{}", port + HAPROXY_OFFSET)
}

pub(crate) fn tuned_address(port: u16) -> String {
    format!("10.60.0.1:{}", port + TUNED_OFFSET)
}

pub(crate) fn dnat_address(port: u16) -> String {
    format!("10.60.0.1:{}", port + DNAT_OFFSET)
}

pub(crate) fn nginx_address(port: u16) -> String {
    format!("10.60.0.1:{}", port + NGINX_OFFSET)
}

impl Baselines {
    /// Starts all servers and waits until the web server is reachable.
    pub(crate) fn start() -> Result<Self> {
        ensure!(
            Path::new(STREAM_MODULE).exists(),
            "nginx lacks a module: install the package libnginx-mod-stream"
        );
        let dir = TempDir::with_prefix("xebec-bench-peers-")?;
        let file = |name: &str, text: &str| -> Result<String> {
            let path = dir.path().join(name);
            fs::write(&path, text)?;
            Ok(path.display().to_string())
        };
        let log = dir.path().join("log");
        let start = |host, program: &str, arguments: &[&str]| {
            ensure!(Path::new(program).exists(), "{program} is not installed");
            ChildProcess::start(hosts::command(host, program).args(arguments), &log)
                .context(program.to_owned())
        };
        let haproxy = |name, offset, tuning| {
            let config = file(name, &haproxy_config(offset, tuning))?;
            start("node", "/usr/sbin/haproxy", &["-db", "-f", &config])
        };
        let nginx = |host, name, body: String| {
            let config = file(name, &nginx_config(name, &body))?;
            start(host, "/usr/sbin/nginx", &["-c", &config, "-p", &dir.path().display().to_string()])
        };
        let rules = file("nft", &dnat_rules())?;
        let loaded = hosts::command("node", "nft").args(["-f", &rules]).status()?;
        ensure!(loaded.success(), "`nft -f {rules}` failed");
        let web = nginx("server", "web", web_config())?;
        let iperf = start("server", "/usr/bin/iperf3", &["-s", "-p", &IPERF_PORT.to_string()])?;
        let baselines = Self {
            haproxy: haproxy("haproxy", HAPROXY_OFFSET, "")?,
            tuned: haproxy("tuned", TUNED_OFFSET, "option splice-request\n  option splice-response")?,
            nginx: nginx("node", "stream", stream_config())?,
            _servers: [web, iperf],
            _echo: EchoServer::start(ECHO_PORT)?,
            _dir: dir,
        };
        for address in [haproxy_address(HTTP_PORT), tuned_address(HTTP_PORT), server_address(HTTP_PORT)] {
            eventually(&address, || {
                Ok(hosts::run_on("client", || TcpStream::connect(&address).map(drop))??)
            })?;
        }
        Ok(baselines)
    }
}

fn haproxy_config(offset: u16, tuning: &str) -> String {
    let pipes = if tuning.is_empty() { "" } else { "  tune.pipesize 1048576\n" };
    let listen = |port: &u16| {
        format!("listen p{port}\n  bind :{}\n  server s {}\n", port + offset, server_address(*port))
    };
    let listens: String = PORTS.iter().map(listen).collect();
    format!(
        "global\n  maxconn 4000\n{pipes}defaults\n  mode tcp\n  {tuning}\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n{listens}"
    )
}

fn nginx_config(name: &str, body: &str) -> String {
    format!(
        "load_module {STREAM_MODULE};\ndaemon off;\nmaster_process off;\nworker_processes 1;\nworker_rlimit_nofile 16384;\npid {name}.pid;\nerror_log stderr crit;\nevents {{ worker_connections 8000; }}\n{body}"
    )
}

fn web_config() -> String {
    let listen = format!("listen {HTTP_PORT} backlog=4096; keepalive_requests 1000000000;");
    format!("http {{ access_log off; server {{ {listen} location / {{ return 200 \"ok\\n\"; }} }} }}\n")
}

fn stream_config() -> String {
    let server = server_address(ECHO_PORT);
    format!(
        "stream {{ server {{ listen {} udp; proxy_pass {server}; proxy_timeout 10s; }} }}\n",
        ECHO_PORT + NGINX_OFFSET
    )
}

fn dnat_rules() -> String {
    let rule = |port: &u16| {
        let from = port + DNAT_OFFSET;
        let to = server_address(*port);
        format!("    tcp dport {from} dnat to {to}\n    udp dport {from} dnat to {to}\n")
    };
    let rules: String = PORTS.iter().map(rule).collect();
    format!(
        "table ip peers {{\n  chain in {{\n    type nat hook prerouting priority dstnat\n{rules}  }}\n  chain out {{\n    type nat hook postrouting priority srcnat\n    oifname \"xbcserver\" masquerade\n  }}\n}}\n"
    )
}
