//! One shell on an empty server, in which commands run as if they were typed.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use xebec_tests::child_process::{KillOnDrop, expect_success};
use xebec_tests::demo_hosts::script_functions;
use xebec_tests::programs;

/// Follows the output of each command, with its exit status.
const END_MARK: &str = "@@ status ";

pub(crate) struct ServerShell {
    host: &'static str,
    dir: PathBuf,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    _process: KillOnDrop,
}

impl ServerShell {
    /// `home` is its working folder. `variables` must have `SERVER_ADDRESS` and `MIRROR`.
    pub(crate) fn open(host: &'static str, home: &Path, variables: &[(&str, &str)]) -> Self {
        let dir = home.with_file_name(host);
        fs::create_dir(&dir).expect("created");
        let mut bash = Command::new("ip");
        bash.args(["netns", "exec", &format!("xeb-{host}"), "bash"]).current_dir(home);
        bash.env("XEBEC_DEMO_HOST", host).env("XEBEC_BIN", programs::xebec()).env("SERVER_DIR", &dir);
        bash.env("PACKAGING", concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging"));
        bash.env("HOME", home).env_remove("KUBECONFIG").envs(variables.iter().copied());
        let mut process = bash.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("bash starts");
        let input = process.stdin.take().expect("it is piped");
        let output = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let mut shell = Self { host, dir, input, output, _process: KillOnDrop(process) };
        let complaints = shell.run(include_str!("server.sh")).expect("the server is set up");
        assert_eq!(complaints, "");
        shell
    }

    /// Returns all that a command has printed.
    pub(crate) fn run(&mut self, command: &str) -> Result<String> {
        let (printed, has_succeeded) = self.run_any_status(command)?;
        ensure!(has_succeeded, "{command} has failed: {printed}");
        Ok(printed)
    }

    pub(crate) fn run_any_status(&mut self, command: &str) -> Result<(String, bool)> {
        writeln!(self.input, "{{ {command}\n}} </dev/null 2>&1; echo \"{END_MARK}$?\"")?;
        let mut printed = String::new();
        loop {
            let line = self.output.next().context("the shell has ended")??;
            if let Some((rest, status)) = line.split_once(END_MARK) {
                return Ok(((printed + rest).trim_end().to_owned(), status == "0"));
            }
            printed = printed + &line + "\n";
        }
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// Ends all processes of the server, and removes its disk.
    pub(crate) fn burn(self) {
        expect_success(&mut script_functions(&format!("remove_host {}", self.host)));
        fs::remove_dir_all(&self.dir).expect("removed");
    }
}
