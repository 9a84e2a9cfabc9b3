//! `cargo xtask release-check`: the checks that need the release binary or take too long for CI. It
//! continues after a failed part, so that one run shows every problem. The next run repeats only what has not
//! passed, and the parts whose sources have changed.

mod part_sources;
mod released_data;
mod source_key;

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};

pub(crate) use self::released_data::previous_release;
use self::source_key::{SourceSnapshot, describe_build, has_release_tag};
use crate::architecture::Architecture;
use crate::checklist::Checklist;
use crate::commands::{WorkspaceDirs, cargo_command, named_binary, run_checked};
use crate::conformance::ConformanceArgs;
use crate::faults::FaultSubject;
use crate::result_journal::{ResultJournal, sha256};
use crate::suites::TestSuite;
use crate::{conformance, faults, package, training};

/// Arguments of `release-check`.
#[derive(Args)]
pub(crate) struct ReleaseCheckArgs {
    /// The parts to run. By default, all.
    parts: Vec<CheckPart>,
    /// A binary to use instead of that of packages, with `guestbook` beside it. Results are kept under its hash.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Repeat also what has passed.
    #[arg(long)]
    again: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum CheckPart {
    /// Print the binary's size, and test how it links and that it syncs.
    Binary,
    /// Open the data of every release.
    ReleasedData,
    /// Compare answers with kube-apiserver, Traefik and nginx, run other people's clients, and upgrade a busy proxy.
    Compatibility,
    /// Run many rounds of power losses, the whole model check of replicated volumes, and some seeds of `faults`.
    Faults,
    /// Take replicated volumes through all operations and their manual, on virtual hosts.
    Replicated,
    /// Take replicated volumes through 200 seeded faults, on virtual hosts with two kernels.
    ReplicatedFaults,
    /// Follow the tutorial, restore many backups of busy databases, and try three servers of S3.
    UserData,
    /// Run Kubernetes' conformance suite.
    Conformance,
    /// Run Kubernetes' ordinary tests beyond conformance.
    Extended,
    /// Run Kubernetes' tests of resources, volumes and the host on virtual hosts with cgroup v2.
    Guests,
    /// Install, upgrade, reboot and remove the packages on two virtual hosts.
    HostTest,
}

/// What the results of a run are kept under.
enum ResultKey {
    /// The binary's hash. All parts must pass with this very file.
    Binary(String),
    /// For each part, the hash of the sources that it exercises. They describe only a binary that was built from them.
    Sources { snapshot: SourceSnapshot, build_settings: String },
}

impl ResultKey {
    fn from_binary(binary: &Path) -> Result<Self> {
        Ok(Self::Binary(sha256(File::open(binary)?)?))
    }

    fn journal_name(&self, part: CheckPart) -> Result<String> {
        match self {
            Self::Binary(hash) => Ok(hash.clone()),
            Self::Sources { snapshot, build_settings } => {
                Ok(format!("{}-{}", part.name(), snapshot.key(&part.sources(), build_settings)?))
            }
        }
    }
}

impl CheckPart {
    fn name(self) -> String {
        self.to_possible_value().expect("no part is hidden").get_name().to_owned()
    }
}

/// Builds the binary of packages and runs the parts with it.
///
/// # Errors
/// Names the parts that failed.
pub(crate) fn run(args: ReleaseCheckArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let (binary, key) = prepare_binary(args.binary.as_deref(), &dirs)?;
    let mut checklist = Checklist::new("release-check");
    for part in if args.parts.is_empty() { CheckPart::value_variants() } else { &args.parts } {
        let name = part.name();
        checklist.run(&name, || {
            let mut journal =
                ResultJournal::open(&dirs.target.join("release-check"), &key.journal_name(*part)?)?;
            if args.again {
                journal.ignore_earlier_runs();
            }
            journal.resume(&name, || run_part(*part, &dirs, &binary, &journal))
        });
    }
    checklist.finish()
}

/// Returns the binary to check, which it builds unless one is named, and the key of its results.
fn prepare_binary(named: Option<&Path>, dirs: &WorkspaceDirs) -> Result<(PathBuf, ResultKey)> {
    let binary = match named {
        Some(named) => named_binary(named)?,
        None if has_release_tag(&dirs.root)? => build_with_guestbook(dirs)?,
        None => return build_from_snapshot(dirs),
    };
    let key = ResultKey::from_binary(&binary)?;
    Ok((binary, key))
}

fn build_from_snapshot(dirs: &WorkspaceDirs) -> Result<(PathBuf, ResultKey)> {
    let snapshot = SourceSnapshot::read(&dirs.root)?;
    let binary = build_with_guestbook(dirs)?;
    ensure!(
        SourceSnapshot::read(&dirs.root)? == snapshot,
        "files have changed during the build, so the sources of the binary are unknown: run the check again"
    );
    let build_settings = describe_build(&binary)?;
    Ok((binary, ResultKey::Sources { snapshot, build_settings }))
}

/// Builds the binary of packages, and puts the demo's application beside it.
fn build_with_guestbook(dirs: &WorkspaceDirs) -> Result<PathBuf> {
    let binary = training::build_for_packages(dirs, Architecture::NATIVE)?;
    run_checked(cargo_command().args(["build", "--release", "--locked", "--package=guestbook"]))?;
    let guestbook = dirs.target.join(Architecture::NATIVE.triple()).join("release/guestbook");
    let beside = binary.with_file_name("guestbook");
    if beside != guestbook {
        fs::copy(guestbook, beside)?;
    }
    Ok(binary)
}

fn run_part(part: CheckPart, dirs: &WorkspaceDirs, binary: &Path, journal: &ResultJournal) -> Result<()> {
    match part {
        CheckPart::Binary => test_binary(dirs, binary),
        CheckPart::ReleasedData => released_data::check(dirs, binary),
        CheckPart::Compatibility => test_in_turns("tests/compatibility", dirs, binary),
        CheckPart::Replicated => test_replicated_volumes(dirs, binary, journal),
        CheckPart::ReplicatedFaults => {
            faults::run_schedules(dirs, binary, FaultSubject::Volumes, &Vec::from_iter(0..10), journal)
        }
        CheckPart::UserData => {
            let buckets = journal.resume("buckets", || test_in_turns("cluster-backup/buckets", dirs, binary));
            let claims = journal.resume("claims", || test_in_turns("tests/user_data", dirs, binary));
            buckets.and(claims)
        }
        CheckPart::Faults => {
            let power_losses = journal.resume("power losses", || test_power_losses(dirs, binary));
            let model = journal.resume("replication model", check_replication_model);
            let run_seeds = |subject, count| {
                faults::run_schedules(dirs, binary, subject, &Vec::from_iter(0..count), journal)
            };
            let masters = run_seeds(FaultSubject::Masters, 4);
            let clusters = run_seeds(FaultSubject::Cluster, 21);
            power_losses.and(model).and(masters).and(clusters)
        }
        CheckPart::Conformance => conformance::run(&ConformanceArgs::whole_suite(binary), journal),
        CheckPart::Extended => conformance::run(&ConformanceArgs::extended_suite(binary), journal),
        CheckPart::Guests => conformance::run(&ConformanceArgs::guest_suite(binary), journal),
        CheckPart::HostTest => package::test_on_hosts(package::HostTestArgs::with_binary(binary)),
    }
}

fn test_binary(dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    let size_bytes = fs::metadata(binary).with_context(|| binary.display().to_string())?.len();
    println!("{} has {:.1} MB", binary.display(), size_bytes as f64 / 1e6);
    run_checked(&mut TestSuite::build_named("tests/binary")?.command_without_skips(dirs, binary))
}

fn test_in_turns(suite: &str, dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    let suite = TestSuite::build_named(suite)?;
    run_checked(suite.command_without_skips(dirs, binary).args(["--test-threads=1", "--nocapture"]))
}

fn test_power_losses(dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    let suite = TestSuite::build_named("raft/durability")?;
    run_checked(suite.command_without_skips(dirs, binary).env("XEBEC_POWER_LOSS_RUNS", "36"))
}

fn test_replicated_volumes(dirs: &WorkspaceDirs, binary: &Path, journal: &ResultJournal) -> Result<()> {
    let suite = TestSuite::build_named("tests/replicated")?;
    let scenarios = journal.resume("replicated scenarios", || {
        run_checked(suite.command_without_skips(dirs, binary).env("XEBEC_REPLICATED_PART", "scenarios"))
    });
    let hosts = journal.resume("replicated hosts", || package::test_replication_on_hosts(dirs, binary));
    scenarios.and(hosts)
}

fn check_replication_model() -> Result<()> {
    let mut test = cargo_command();
    test.args(["test", "--locked", "--package=xebec-replication", "--lib", "no_order_of_faults"]);
    run_checked(test.env("XEBEC_MODEL_FAULTS", "any"))
}
