//! Types the commands of the tutorial, and compares their output with that on the page.
//!
//! Docker Hub, Let's Encrypt and the bucket are stood in for by servers on the demo's bridge. The images have Debian's
//! PostgreSQL, and Miniflux from its source.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Result, ensure};
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::NODE_ADDRESSES;
use xebec_tests::demo_hosts::{BRIDGE, script_functions};
use xebec_tests::pebble::{self, Pebble, PebbleOptions};
use xebec_tests::registry::{Registry, RegistryOptions};
use xebec_tests::s3_server::S3Server;
use xebec_tests::waiting::try_eventually;
use xebec_tests::{go, postgres, programs};

use super::server_shell::ServerShell;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/start/tutorial.md");
/// The commands after this heading run on the second server.
const LOSS_HEADING: &str = "\n## Lose the server\n";
const MINIFLUX_VERSION: &str = "2.3.5";
/// These commands only look. They are repeated until the cluster has done what the page shows.
const LOOKING_COMMANDS: [&str; 5] =
    ["xctl get ", "xctl why ", "xctl backups status", "xctl volume ", "curl -fsS "];
const TIMEOUT: Duration = Duration::from_secs(120);

/// A command after a prompt, and the lines below it.
struct TypedCommand {
    command: String,
    output: String,
}

pub(crate) fn each_command_of_the_tutorial_prints_what_the_page_shows() {
    let dir = PathBuf::from(env::var_os("XEBEC_DEMO_DIR").expect("run this in scripts/sandbox.sh"));
    let home = dir.join("home");
    fs::create_dir_all(&home).expect("created");
    expect_success(&mut script_functions("make_hosts"));
    let registry = Registry::start(BRIDGE.parse().expect("an address"), RegistryOptions::default());
    let registry = registry.expect("it starts");
    push_images(&registry, &dir).expect("pushed");
    let bucket = S3Server::start_at(BRIDGE, "backups");
    let ca = Pebble::start(PebbleOptions::default());
    let roots = dir.join("roots.pem").display().to_string();
    let certificates = ["ca.crt", "root"].map(|name| fs::read_to_string(ca.path(name)).expect("it exists"));
    fs::write(&roots, certificates.concat()).expect("written");

    let page = fs::read_to_string(PAGE).expect("the page is readable");
    let page = page
        .replace("https://acme-v02.api.letsencrypt.org/directory", pebble::DIRECTORY)
        .replace("https://storage.example.com", &bucket.url);
    let (first_half, second_half) = page.split_once(LOSS_HEADING).expect("the page has the heading");
    let mut differences = Vec::new();
    for ((host, text), address) in [("n1", first_half), ("n2", second_half)].into_iter().zip(NODE_ADDRESSES) {
        let variables = [
            ("SERVER_ADDRESS", address),
            ("MIRROR", &registry.url()),
            ("SSL_CERT_FILE", &roots),
            ("CURL_CA_BUNDLE", &roots),
        ];
        let mut shell = ServerShell::open(host, &home, &variables);
        if let Err(error) = follow(&mut shell, text, &home, &mut differences) {
            panic!("{}\n{}\n{error:#}", shell.log(), differences.join("\n"));
        }
        shell.burn();
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

fn push_images(registry: &Registry, dir: &Path) -> Result<()> {
    let archive = dir.join("image.tar");
    postgres::pack_image(&programs::xebec(), &archive);
    registry.push(&archive, "library/postgres:15")?;

    let root = dir.join("miniflux");
    let program = go::install(&format!("miniflux.app/v2@v{MINIFLUX_VERSION}"));
    let code = format!("add_program '{}' '{}' /usr/bin/miniflux", root.display(), program.display());
    expect_success(&mut script_functions(&code));
    let mut pack = Command::new(programs::xebec());
    pack.args(["image", "pack", "--name=miniflux", "--user=65534", "--env=LISTEN_ADDR=0.0.0.0:8080"]);
    expect_success(pack.arg(root).arg("--output").arg(&archive).args(["--cmd", "/usr/bin/miniflux"]));
    registry.push(&archive, &format!("miniflux/miniflux:{MINIFLUX_VERSION}")).map(drop)
}

/// A `yaml` block is saved under the name in its first line. The output of an `sh` block is not shown.
fn follow(shell: &mut ServerShell, text: &str, home: &Path, differences: &mut Vec<String>) -> Result<()> {
    for block in text.split("```").skip(1).step_by(2) {
        let (language, content) = block.split_once('\n').expect("a block has lines");
        match language {
            "yaml" => {
                let name = content.lines().next().and_then(|line| line.strip_prefix("# "));
                fs::write(home.join(name.expect("the first line names the file")), content)?;
            }
            "sh" => content.lines().try_for_each(|command| shell.run(command).map(drop))?,
            "console" => {
                let outcomes = read_console(content).map(|typed| compare_output(shell, &typed));
                differences.extend(outcomes.filter_map(Result::err).map(|error| format!("{error:#}")));
            }
            _ => panic!("the test does not know blocks of {language:?}"),
        }
    }
    Ok(())
}

fn read_console(block: &str) -> impl Iterator<Item = TypedCommand> {
    block.strip_prefix("$ ").expect("a block begins with a prompt").split("\n$ ").map(|part| {
        let mut lines = part.lines();
        let mut command = lines.next().unwrap_or_default().to_owned();
        while command.ends_with('\\') {
            command = command + "\n" + lines.next().expect("the command goes on");
        }
        TypedCommand { command, output: Vec::from_iter(lines).join("\n") }
    })
}

fn compare_output(shell: &mut ServerShell, typed: &TypedCommand) -> Result<()> {
    let TypedCommand { command, output } = typed;
    let only_looks =
        LOOKING_COMMANDS.iter().any(|start| command.starts_with(start)) && !command.contains(" -d ");
    try_eventually("the page's output", if only_looks { TIMEOUT } else { Duration::ZERO }, || {
        let (printed, _) = shell.run_any_status(command)?;
        ensure!(mask_figures(&printed) == mask_figures(output), "$ {command}\n{printed}");
        Ok(())
    })?;
    println!("$ {command}\n{output}");
    Ok(())
}

/// The words of a text without its times, sizes and IDs, which differ from run to run. Other single digits stay.
fn mask_figures(text: &str) -> Vec<&str> {
    let is_figure = |word: &str| {
        let digits = word.matches(|it: char| it.is_ascii_digit()).count();
        let is_id = word.len() >= 8 && word.chars().all(|it| it.is_ascii_hexdigit());
        is_id || digits > 1 || digits == 1 && word.ends_with('s') || ["B", "KiB", "MiB"].contains(&word)
    };
    let words =
        text.split(|it: char| it.is_whitespace() || ",/\"".contains(it)).filter(|word| !word.is_empty());
    words.map(|word| if is_figure(word) { "#" } else { word }).collect()
}
