//! The end-to-end tests. Each module is a suite, and all are one program, so that they are linked once.
//! `xebec_tests::suite_program` describes its command line.
//!
//! A suite's function `run_suite` lists its tests. Nothing collects `#[test]` functions here.

mod backup;
mod bad_days;
mod bad_input;
mod binary;
mod clients;
mod cluster_faults;
mod command_line;
mod compatibility;
mod dns;
mod envtest;
mod eviction;
mod grpcurl;
mod guestbook;
mod history;
mod host_address;
mod images;
mod ingress;
mod key_rotation;
mod kubectl;
mod kubectl_pods;
mod kubectl_schema;
mod lost_server;
mod membership;
mod network;
mod partition;
mod pods;
mod protobuf;
mod readme;
mod rejoin;
mod replicated;
mod security;
mod services;
mod single;
mod sleep;
mod streams;
mod tenant_limits;
mod ui;
mod undo;
mod user_data;
mod volume_data;
mod why;
mod workloads;

use std::process::ExitCode;

use xebec_tests::suite_program::{self, NamedSuite};

/// Lists modules as suites, each under its own name.
macro_rules! suites {
    ($($module:ident),+ $(,)?) => {
        &[$((stringify!($module), $module::run_suite)),+]
    };
}

const CI_SUITES: &[NamedSuite] = suites![
    backup,
    bad_days,
    bad_input,
    binary,
    clients,
    cluster_faults,
    command_line,
    dns,
    envtest,
    eviction,
    grpcurl,
    guestbook,
    history,
    host_address,
    images,
    ingress,
    key_rotation,
    kubectl,
    kubectl_pods,
    kubectl_schema,
    lost_server,
    membership,
    network,
    partition,
    pods,
    protobuf,
    readme,
    rejoin,
    replicated,
    security,
    services,
    single,
    sleep,
    streams,
    tenant_limits,
    ui,
    undo,
    volume_data,
    why,
    workloads,
];

/// These take long, so they run only when they are named.
const RELEASE_CHECK_SUITES: &[NamedSuite] = suites![compatibility, user_data];

fn main() -> ExitCode {
    suite_program::run(CI_SUITES, RELEASE_CHECK_SUITES)
}
