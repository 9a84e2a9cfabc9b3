//! A client-go informer in a pod (`informer.go`) resumes its watch on another master when its own dies.

use anyhow::ensure;
use xebec_json::json;
use xebec_tests::demo::Demo;
use xebec_tests::go;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

pub(crate) fn sees_each_change_once_while_masters_die(demo: &Demo) {
    let program = go::kubernetes_program("informer");
    write_config_map(demo, "steady", "old");
    demo.apply(&include_str!("informer.yaml").replace("PROGRAM", &program.display().to_string()));
    let mut expected = vec!["add steady old".to_owned()];
    wait_for_events(demo, &expected);
    // client-go lists again after a watch that ends within a second without an event.
    write_config_map(demo, "first", "old");
    expected.push("add first old".to_owned());
    wait_for_events(demo, &expected);

    // The Service picks the informer's master, so each one dies in turn. That includes the leader.
    for master in ["m1", "m2", "m3"] {
        demo.kill_component(master);
        write_config_map(demo, master, "old");
        write_config_map(demo, master, "new");
        demo.xctl(&["delete", "configmap", master]).expect("the delete succeeds");
        expected.extend([format!("add {master} old"), format!("update {master} new")]);
        expected.push(format!("delete {master} new"));
        wait_for_events(demo, &expected);
        demo.run_up_script();
    }
}

fn write_config_map(demo: &Demo, name: &str, value: &str) {
    let metadata = json!({"name": name, "labels": {"watched": "yes"}});
    let object =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"value": value}});
    eventually("a leader to accept the write", TIMEOUT, || demo.try_apply(&object.to_string()));
}

/// An informer that had to list again would report an update of `steady`, or miss changes.
fn wait_for_events(demo: &Demo, expected: &[String]) {
    eventually("the informer to report every change", TIMEOUT, || {
        let log = demo.xctl(&["logs", "informer"])?;
        let events: Vec<&str> = log.lines().filter_map(|line| line.strip_prefix("event: ")).collect();
        ensure!(events == expected, "expected {expected:?} in\n{log}");
        Ok(())
    });
}
