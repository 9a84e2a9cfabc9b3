//! The list of tests.

mod attach;
mod containers;
mod devices;
mod exec;
mod host_network;
mod image_settings;
mod images;
mod isolation;
mod late_start;
mod limits;
mod load;
mod mount_points;
mod nesting;
mod network;
mod processes;
mod recovery;
mod resize;
mod shims;
mod tunnel;
mod users;
mod volumes;

use libtest_mimic::Trial;

pub(crate) use recovery::agent;

use crate::test_node::block_on;

/// Creates a trial for each async function, named by its path.
macro_rules! trials {
    ($($test:path,)*) => {
        vec![$(Trial::test(stringify!($test), || {
            block_on($test());
            Ok(())
        })),*]
    };
}

/// All tests, in the order in which they run.
pub(crate) fn all() -> Vec<Trial> {
    trials![
        containers::run_logs_and_exit_codes,
        containers::failed_start_reports_its_cause,
        exec::exec,
        exec::exec_streams,
        exec::exec_streams_are_full_duplex,
        exec::disconnect_kills_the_command,
        attach::attach,
        attach::attach_to_a_terminal,
        attach::stdin_once_closes_after_the_first_client,
        network::connect,
        network::sandbox_waits_for_the_pod_range,
        network::containers_share_an_address,
        containers::user_and_privileges,
        containers::mounts_and_limits,
        limits::pod_limits_cover_all_containers,
        limits::container_cannot_change_its_own_limits,
        limits::node_limits_cover_all_pods,
        limits::containers_follow_the_memory_policy,
        limits::limits_survive_what_a_systemd_reload_does,
        nesting::exec_into_a_container_with_its_own_cgroups,
        nesting::node_inside_a_container,
        shims::pods_leave_the_service_of_their_agent,
        shims::outdated_shim_is_recognized_and_removed_whole,
        shims::sigterm_gives_containers_their_grace,
        shims::pods_outlive_their_launcher_and_a_new_one_follows,
        shims::purge_removes_only_the_pods_of_its_folder,
        isolation::sysctls_affect_only_the_pod,
        isolation::localhost_seccomp_profile_is_enforced,
        isolation::recursive_read_only_covers_submounts,
        isolation::too_low_memory_limit_is_reported,
        isolation::missing_app_armor_profile_prevents_the_start,
        isolation::selinux_level_is_kept_and_an_unknown_label_prevents_the_start,
        devices::host_devices_require_privileges,
        devices::block_device_is_usable_as_requested,
        devices::volume_at_dev_is_left_unchanged,
        devices::hooks_prepare_the_root_or_prevent_the_start,
        processes::stop_signal_replaces_sigterm,
        processes::signal_without_an_effect_causes_no_event,
        processes::container_joins_the_processes_of_its_target,
        processes::shared_namespace_has_a_first_process_that_reaps,
        processes::host_name_can_be_the_fqdn,
        resize::limits_change_while_containers_run,
        resize::resized_limits_outlast_a_start,
        resize::exited_containers_do_not_hold_up_a_resize,
        resize::containers_run_on_their_cpus,
        users::pod_has_its_own_ids,
        users::ranges_survive_the_agent,
        users::only_unmasked_proc_shows_everything,
        volumes::image_volumes_are_read_only_and_kept,
        volumes::bind_options_restrict_a_mount,
        volumes::later_mounts_of_the_host_reach_new_containers,
        volumes::pod_keeps_a_mount_that_the_agent_has_lost,
        volumes::bidirectional_mounts_reach_the_host,
        volumes::only_propagating_mounts_receive_those_of_the_host,
        mount_points::parents_are_mounted_first,
        mount_points::dangling_links_are_resolved_inside_the_root,
        mount_points::mount_point_is_created_in_a_volume_that_takes_it,
        mount_points::unusable_paths_are_explained,
        image_settings::declared_volumes_are_writable_and_end_with_the_container,
        image_settings::declared_volume_never_hides_a_volume_of_the_pod,
        image_settings::user_out_of_range_never_runs_as_root,
        image_settings::cleared_entrypoint_and_empty_home_are_replaced,
        containers::sub_path_mounts,
        containers::host_network_and_privileged,
        containers::host_processes,
        recovery::pods_survive_their_agent,
        recovery::tmpfs_is_private_to_its_pod,
        recovery::killed_shims_leak_nothing,
        exec::an_idle_shim_sleeps,
        recovery::a_stopped_sandbox_holds_nothing,
        recovery::interrupted_launch_is_cleaned_up,
        recovery::node_starts_despite_damaged_or_busy_files,
        late_start::a_late_start_keeps_its_files,
        containers::system_image,
        images::pulled_image_runs_and_is_kept_while_in_use,
        network::routes,
        host_network::iptables_keeps_working,
        host_network::only_firewalls_get_the_rule,
        host_network::removal_leaves_the_host_as_it_was,
        tunnel::pods_behind_a_router,
        recovery::cgroups_that_are_not_mounted,
        recovery::unified_cgroups,
        load::many_pods_at_once,
        load::print_latencies,
    ]
}
