//! The data of claims on the demo cluster: it moves between the nodes, comes and goes as tar archives, and is
//! backed up.

mod archives;
mod backups;
mod full_disks;
mod moves;
mod pauses;
mod raw_devices;
mod replacements;
mod restored_cluster;
mod small_disks;
mod target_faults;
mod undo;

use std::process::ExitCode;
use std::time::Duration;

use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        Demo::up,
        test_cases![
            small_disks::kept_folders_make_way_for_an_import_a_move_and_a_restore,
            archives::an_archive_fills_an_empty_claim_and_comes_back_the_same,
            archives::an_export_is_of_one_instant,
            archives::a_claim_is_not_exported_without_the_right_to_create_pods,
            moves::claims_of_a_pod_move_together_and_back_with_its_last_write,
            moves::a_canceled_move_leaves_the_data_where_it_was,
            moves::a_move_ends_with_one_copy_whichever_process_is_killed,
            moves::a_move_replaces_the_copy_of_an_earlier_attempt_but_no_orphan,
            moves::a_drain_takes_the_volumes_along_and_an_undo_finds_them,
            backups::the_claims_of_a_pod_are_restored_to_one_instant,
            backups::a_canceled_restore_leaves_the_data_and_the_pod,
            replacements::a_restore_ends_with_both_copies_wherever_its_agent_is_killed,
            full_disks::a_full_disk_takes_its_backup,
            backups::a_failed_hook_is_reported_by_the_backup_and_by_its_restore,
            pauses::a_pause_ends_at_its_limit_and_fails_no_probe,
            pauses::a_pause_ends_with_its_agent,
            backups::a_vanished_target_is_reported_until_it_returns,
            target_faults::a_lost_pack_is_reported_and_stored_again,
            target_faults::a_target_that_is_handed_over_is_only_read,
            moves::a_move_that_a_budget_holds_is_explained_and_backed_up,
            raw_devices::a_raw_device_moves_and_is_restored_away_from_its_lost_node,
            backups::a_tenant_sees_only_the_backups_of_the_own_namespace,
            undo::an_undone_scale_gets_the_kept_folders_or_the_backups_or_waits,
            restored_cluster::a_restored_cluster_starts_on_the_newest_copies_and_only_reads_its_target,
        ],
    )
}

fn xctl(demo: &Demo, line: &str) -> String {
    try_xctl(demo, line).unwrap_or_else(|error| panic!("{error:#}"))
}

fn try_xctl(demo: &Demo, line: &str) -> anyhow::Result<String> {
    demo.xctl(&Vec::from_iter(line.split(' '))).map(|output| output.trim().to_owned())
}

/// Runs a command as soon as the pod does.
fn run_in(demo: &Demo, pod: &str, command: &str) -> String {
    eventually(command, TIMEOUT, || demo.xctl(&["exec", pod, "--", "/bin/sh", "-c", command]))
        .trim()
        .to_owned()
}

/// A user with a ClusterRole in the namespace `default`.
fn create_user(demo: &Demo, name: &str, role: &str) -> Xctl {
    xctl(demo, &format!("create serviceaccount {name}"));
    xctl(demo, &format!("create rolebinding {name} --clusterrole {role} --serviceaccount default:{name}"));
    let token = xctl(demo, &format!("create token {name}"));
    let kubeconfig = demo.dir().join(format!("{name}.kubeconfig"));
    std::fs::copy(demo.kubeconfig(), &kubeconfig).expect("copied");
    let user = Xctl::new(&kubeconfig);
    user.run(&["config", "set-credentials", name, "--token", &token]).expect("it has the user");
    user.run(&["config", "set-context", "--current", "--user", name]).expect("it is the user's");
    user
}
