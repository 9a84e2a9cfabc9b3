//! `xctl ui` in a real browser, on the demo cluster.

mod page_server;
mod traffic;

use std::fs;
use std::net::TcpStream;
use std::process::{Command, ExitCode};

use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, Message};
use xebec_client::{Identity, Kubeconfig};
use xebec_json::json;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::go::kubernetes_program;
use xebec_tests::{suite, test_cases};

use page_server::PageServer;

const WEBSITE: &str = "/object?kind=deployments.apps&ns=default&name=website";
const LOADED: &str = "//main[@aria-busy='false']";
const CONFIRM: &str = "//dialog//button[@class='primary']";
const MARKUP: &str = "<img src=x id=planted>";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        Demo::up,
        test_cases![
            only_the_page_with_the_link_gets_in,
            three_mistakes_are_found_and_taken_back,
            every_view_keeps_text_as_text_and_fits_a_phone,
            the_map_has_routes_and_the_claims_of_a_stateful_set,
            a_failed_backup_is_among_the_problems,
            a_replicated_claim_shows_its_copies,
            a_log_follows_the_next_container,
            a_reader_is_offered_no_write,
            traffic::a_rollout_that_answers_500_is_found_and_taken_back,
            traffic::the_map_shows_a_denied_call,
            a_manifest_is_created_searched_and_deleted,
            a_node_is_cordoned_and_drained,
            the_map_shows_pods_leave_a_lost_node
        ],
    )
}

fn xctl(demo: &Demo, words: &str) -> String {
    demo.xctl(&words.split(' ').collect::<Vec<_>>()).expect(words)
}

fn shell_image(demo: &Demo) -> String {
    xctl(demo, "get deploy/website -o jsonpath={.spec.template.spec.containers[0].image}")
}

fn only_the_page_with_the_link_gets_in(demo: &Demo) {
    let server = PageServer::start(&demo.kubeconfig());
    let (origin, token) = server.link.split_once("/#token=").expect("a link");
    let address = &origin["http://".len()..];
    let redeem = |host: &str, from: &str, token: &str| {
        let headers = [format!("-HHost: {host}"), format!("-HOrigin: {from}")];
        expect_success(
            Command::new("curl")
                .args(["-si", "--noproxy", "*", "-d", token])
                .args(headers)
                .arg(format!("{origin}/key")),
        )
    };
    let renamed = address.replace("127.0.0.1", "example.test");
    let neighbour = "http://127.0.0.1:1";
    let mut refusals = vec![
        redeem(&renamed, &format!("http://{renamed}"), token),
        redeem(address, neighbour, token),
        redeem(address, origin, "0"),
    ];
    let answer = redeem(address, origin, token);
    assert!(answer.starts_with("HTTP/1.1 200") && answer.contains("default-src 'none'"), "{answer}");
    refusals.push(redeem(address, origin, token));
    assert!(refusals.iter().all(|it| it.starts_with("HTTP/1.1 403")), "{refusals:?}");

    let gets_a_view = |(from, key): (&str, &str)| {
        let request = ClientRequestBuilder::new(format!("ws://{address}/live").parse().expect("a URL"))
            .with_header("Origin", from);
        tungstenite::client(request, TcpStream::connect(address).expect("connected")).is_ok_and(
            |(mut socket, _)| {
                socket.send(Message::text(json!({"key": key, "url": "/"}).to_string())).expect("sent");
                socket.read().is_ok_and(|message| message.is_text())
            },
        )
    };
    let key = answer.lines().last().expect("a key");
    assert_eq!([(origin, key), (origin, token), (neighbour, key)].map(gets_a_view), [true, false, false]);
}

fn three_mistakes_are_found_and_taken_back(demo: &mut Demo) {
    xctl(demo, "create configmap shop --from-literal DATABASE_URL=postgres://db");
    let state =
        || xctl(demo, "get deploy/website svc/website cm/shop -o jsonpath={.items[*].spec}{.items[*].data}");
    let before = state();
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.expect("//h3[span='leader']");

    browser.visit(WEBSITE);
    browser.expect("//figure//*[@class='line']");
    // End and Backspace first.
    browser.type_into("//input[@name='replicas']", "\u{e010}\u{e003}0\n");
    browser.click(CONFIRM);
    browser.expect("//span[.='Scaled website to 0.']");
    browser.visit("/object?kind=configmaps&ns=default&name=shop&tab=edit");
    browser.expect("//textarea");
    browser.evaluate(
        "document.querySelectorAll('textarea').forEach(it => it.value = it.value.replace('//db', '//bd'))",
    );
    browser.click("//button[.='Review changes']");
    browser.expect("//dialog//ins[contains(., 'postgres://bd')]");
    browser.click(CONFIRM);
    browser.expect("//span[.='Saved.']");
    xctl(demo, "delete service website");

    browser.type_into("//main", "o");
    browser.expect("//div[@class='problems']//p[contains(., 'xebec-admin deleted Service website')]");
    browser.type_into("//main", "t");
    browser.expect("//h1[.='Timeline of default']");
    for object in ["Service website", "ConfigMap shop", "Deployment website"] {
        browser.click(&format!("//li[.//a='{object}' and .//b='xebec-admin']//button[.='Undo']"));
        browser.click(CONFIRM);
        browser.expect(&format!("//ol/li[1][.//a='{object}' and not(.//span='deleted')]"));
    }
    assert_eq!(state(), before);
    browser.visit("/");
    browser.expect("//h1[.='Everything is well']");
}

fn every_view_keeps_text_as_text_and_fits_a_phone(demo: &mut Demo) {
    let image = shell_image(demo);
    demo.xctl(&[
        "run",
        "loud",
        "--image",
        &image,
        "--command",
        "--",
        "sh",
        "-c",
        &format!("echo '{MARKUP}'; sleep 999"),
    ])
    .expect("created");
    demo.xctl(&["annotate", "pod/loud", &format!("note={MARKUP}")]).expect("annotated");
    demo.xctl(&["create", "role", MARKUP, "--verb", "get", "--resource", "pods"]).expect("created");
    xctl(demo, "wait pod/loud --for condition=Ready --timeout 60s");
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.set_width(380);
    let check = |text: &str| {
        browser.expect(&format!("{LOADED}[contains(., '{text}')]"));
        let found = browser
            .evaluate("[!!document.getElementById('planted'), document.documentElement.scrollWidth > 380]");
        assert_eq!(found, json!([false, false]), "{}", browser.evaluate("location.href"));
    };
    let tab = |name: &str| format!("/object?kind=pods&ns=default&name=loud&tab={name}");
    let with_markup = ["/", "/timeline", "/list?kind=roles", "/search?q=planted"].map(str::to_owned);
    let with_markup = with_markup
        .into_iter()
        .chain(["logs", "history", "yaml", "edit"].map(tab))
        .map(|path| (path, MARKUP));
    let others = [
        ("/map".into(), "www.mywebshop.com"),
        ("/kinds".into(), "RoleBinding"),
        (tab("events"), "Scheduled"),
        (tab("terminal"), "Start"),
    ];
    for (path, text) in with_markup.chain(others) {
        browser.visit(&path);
        check(text);
    }
    browser.click("//button[.='Start']");
    browser.type_into("//textarea", &format!("echo; echo $((6*7))'{MARKUP}'\n"));
    check(&format!("42{MARKUP}"));
}

fn the_map_has_routes_and_the_claims_of_a_stateful_set(demo: &mut Demo) {
    let routes = kubernetes_program("gateway-api")
        .join("config/crd/standard/gateway.networking.k8s.io_httproutes.yaml");
    xctl(demo, &format!("apply --server-side -f {}", routes.display()));
    xctl(demo, "wait crd/httproutes.gateway.networking.k8s.io --for condition=Established");
    xctl(demo, "create namespace depot");
    demo.apply(&include_str!("ui/depot.yaml").replace("IMAGE", &shell_image(demo)));
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/map?ns=depot");
    for station in
        ["HTTPRoute · Gateway front · depot.example.com", "Service · 80", "StatefulSet · 1 of 1 ready"]
    {
        browser.expect(&format!("//div[@data-name='store']//small[.='{station}']"));
    }
    browser.click("//div[@data-name='store']//div[@class='chips']/a[contains(., 'data-store-0')]");
    browser.expect("//dd[.='Bound']");
    xctl(demo, "delete namespace depot --wait=false");
}

fn a_failed_backup_is_among_the_problems(demo: &mut Demo) {
    let target = demo.dir().join("target");
    demo.apply(
        "{apiVersion: v1, kind: PersistentVolumeClaim,
        metadata: {name: cargo, annotations: {volume.kubernetes.io/selected-node: n1}},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}",
    );
    xctl(demo, "wait pvc/cargo --for jsonpath={.status.phase}=Bound");
    demo.enable_backups(&target);
    fs::rename(&target, target.with_extension("away")).expect("renamed");
    demo.xctl(&["volume", "backup", "cargo"]).expect_err("the target is gone");
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.expect(
        "//div[@class='problems'][contains(., 'cargo') and contains(., 'its last backup has failed')]",
    );
    xctl(demo, "backups disable");
    xctl(demo, "delete pvc/cargo");
}

/// The demo's hosts have no DRBD, so this volume comes from a manifest.
fn a_replicated_claim_shows_its_copies(demo: &mut Demo) {
    let copy = json!({"standing": "Out", "epoch": 1, "isDamaged": false});
    let record = json!({"replaces": "", "record": {"primary": "Second", "copies": [copy, copy]},
        "members": [{"node": "east", "root": "/v"}, {"node": "west", "root": "/v"}],
        "comparison": {"finishedAt": "2027-01-01T00:00:00Z", "differingBytes": 8192}});
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": "twin", "annotations": {"xebec.io/replication": record.to_string()}},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "16Mi"}}});
    demo.apply(&volume.to_string());
    demo.apply(
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: twin},
        spec: {storageClassName: '', volumeName: twin, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}",
    );
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/object?kind=persistentvolumeclaims&ns=default&name=twin");
    browser.expect("//div[dt = 'PRIMARY']/dd[a = 'west' and span = 'stale']");
    browser.expect("//dd[. = '8 KiB differed at 2027-01-01T00:00:00Z']");
    xctl(demo, "delete pvc/twin pv/twin");
}

fn a_log_follows_the_next_container(demo: &mut Demo) {
    // The first container waits for a word, and leaves it for the second.
    let script =
        "cat /dev/shm/word && exec sleep 999; echo waiting; until [ -s /dev/shm/word ]; do sleep 1; done";
    demo.xctl(&["run", "twice", "--image", &shell_image(demo), "--command", "--", "sh", "-c", script])
        .expect("created");
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/object?kind=pods&ns=default&name=twice&tab=logs");
    browser.expect("//pre[contains(., 'waiting')]");
    // The container may end before this command does.
    demo.xctl_output(&["exec", "twice", "--", "sh", "-c", "echo ahoy >/dev/shm/word"]).expect("it runs");
    browser.expect("//pre[contains(., 'ahoy') and not(contains(., 'waiting'))]");
}

fn a_reader_is_offered_no_write(demo: &mut Demo) {
    xctl(demo, "create serviceaccount reader");
    xctl(demo, "create rolebinding reader --clusterrole view --serviceaccount default:reader");
    xctl(demo, "label deploy/website seen=yes");
    let mut config = Kubeconfig::read(&demo.kubeconfig()).expect("valid");
    let path = demo.dir().join("reader.kubeconfig");
    config.credentials.identity = Identity::Token(xctl(demo, "create token reader").trim().to_owned());
    config.write(&path).expect("written");
    let (_server, browser) = PageServer::with_browser(&path);
    browser.expect("//h1[contains(., ' in default')]");
    browser.visit(&format!("{WEBSITE}&tab=history"));
    let hides_values = ".//ins='(new value)' and not(.//ins='yes')";
    browser.expect(&format!("{LOADED}[{hides_values} and .//a='YAML' and not(.//button or .//a='Edit')]"));
    browser.expect("//nav[a='Pods' and not(a='Secrets' or a='Nodes')]");
}

fn a_manifest_is_created_searched_and_deleted(demo: &mut Demo) {
    let container = json!({"name": "main", "image": shell_image(demo),
        "command": ["sh", "-c", "echo ahoy from $HOSTNAME; echo other; sleep 999"]});
    let manifest = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "crew"},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "crew"}}, "template": {
            "metadata": {"labels": {"app": "crew"}},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}}});
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/list?kind=statefulsets.apps&ns=default");
    browser.click("//a[.='Create…']");
    browser.type_into("//textarea", &manifest.to_string());
    browser.click("//button[.='Review']");
    browser.expect("//dialog//b[.='StatefulSet crew']");
    demo.xctl(&["get", "statefulset/crew"]).expect_err("it waits for consent");
    browser.click(CONFIRM);
    browser.expect("//span[.='Created StatefulSet crew.']");

    browser.visit("/object?kind=statefulsets.apps&ns=default&name=crew&tab=alllogs");
    browser.expect("//pre[contains(., 'crew-1 other')]");
    browser.type_into("//input[@placeholder='Search lines and pods']", "ahoy");
    browser.expect(
        "//pre[contains(., 'from crew-0') and contains(., 'from crew-1') and not(contains(., 'other'))]",
    );

    browser.click("//button[.='Delete']");
    browser.click(CONFIRM);
    browser.expect("//span[.='Deleted crew.']");
    xctl(demo, "wait pod -l app=crew --for delete");
}

fn a_node_is_cordoned_and_drained(demo: &mut Demo) {
    let is_cordoned = || xctl(demo, "get node/n2 -o jsonpath={.spec.unschedulable}") == "true";
    let container = json!({"name": "main", "image": shell_image(demo), "command": ["sleep", "999"]});
    let lodger = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lodger"},
        "spec": {"nodeName": "n2", "terminationGracePeriodSeconds": 0, "containers": [container]}});
    demo.apply(&lodger.to_string());
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/object?kind=nodes&name=n2");
    browser.click("//button[.='Drain']");
    browser.expect("//dialog//b[.='Pod lodger']");
    browser.click(CONFIRM);
    xctl(demo, "wait pod/lodger --for delete");
    assert!(is_cordoned());
    for (button, outcome, expected) in
        [("Uncordon", "Uncordoned", false), ("Cordon", "Cordoned", true), ("Uncordon", "Uncordoned", false)]
    {
        browser.click(&format!("//button[.='{button}']"));
        browser.click(CONFIRM);
        browser.expect(&format!("//span[.='{outcome} n2.']"));
        assert_eq!(is_cordoned(), expected);
    }
    demo.wait_for_all_pods();
}

fn the_map_shows_pods_leave_a_lost_node(demo: &mut Demo) {
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.type_into("//main", "m");
    let lost = xctl(demo, "get pods -l app=redis -o jsonpath={.items[0].spec.nodeName}");
    let host = |test: &str| format!("//div[@data-name='redis']//div[@data-key{test}'{lost}']");
    browser.expect(&format!("{}//a[@class='good']", host("=")));
    demo.cut_power(&lost);
    browser.expect(&format!("{}[contains(., 'down')]", host("=")));
    browser.expect(&format!("{}//a[@class='good']", host("!=")));
    browser.type_into("//main", "o");
    browser.expect(&format!("//div[@class='problems']//a[.='Node {lost}']"));
}
