//! Access rules and settings that need the leader, the proxies and the ingress together.

use xebec_tests::demo::{Demo, NODE_ADDRESSES};

use super::curl_any_status;
use super::edge::{wait_for_fragment, wait_for_text};
use super::gateways::{run, why};

pub(crate) fn an_ingress_for_nginx_gets_its_login_and_its_source_range(demo: &Demo) {
    let annotate = |text: &str| {
        run(demo, &format!("annotate --overwrite ingress staff nginx.ingress.kubernetes.io/{text}"))
            .expect("annotated");
    };
    let wait_for_answer = |user: &str, page: &str| {
        for node in NODE_ADDRESSES {
            wait_for_fragment(page, || curl_any_status(&["-u", user, "-H", "Host: staff.test", node]));
        }
    };
    run(demo, "create ingress staff --class nginx --rule staff.test/*=website:http").expect("created");
    ["auth-type=basic", "auth-secret=staff", "whitelist-source-range=10.99.0.1"]
        .into_iter()
        .for_each(annotate);
    run(demo, "annotate ingressclass xebec ingress.xebec.io/also-serves=nginx").expect("annotated");
    wait_for_fragment("Secret \"staff\": it does not exist", || why(demo, "ingress/staff"));
    run(demo, "create secret generic staff --from-literal auth=jane:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=")
        .expect("created");
    wait_for_answer("jane:secret", "A website");
    wait_for_answer("jane:guess", "401");
    run(demo, "delete secret staff").expect("deleted");
    wait_for_answer("jane:secret", "503");
    annotate("whitelist-source-range=10.42.0.0/16,10.99.0.16/28");
    wait_for_answer("jane:secret", "403");
    run(demo, "delete ingress staff").expect("deleted");
    wait_for_text("", || run(demo, "get secrets -n kube-system -l ingress.xebec.io/input -o name"));
}

pub(crate) fn an_external_name_is_a_backend_only_with_the_switch(demo: &Demo) {
    let get = || curl_any_status(&["-H", "Host: alias.test", NODE_ADDRESSES[0]]);
    let port = run(demo, "get service website -o=jsonpath={.spec.ports[0].port}").expect("a port");
    demo.apply(
        "{apiVersion: v1, kind: Service, metadata: {name: alias}, \
         spec: {type: ExternalName, externalName: website.default.svc.cluster.local}}",
    );
    run(demo, &format!("create ingress alias --rule alias.test/*=alias:{port}")).expect("created");
    wait_for_fragment("external-names", || why(demo, "ingress/alias"));
    for (change, page) in [("=true", "A website"), ("-", "503")] {
        run(
            demo,
            &format!("annotate -n kube-system service ingress ingress.xebec.io/external-names{change}"),
        )
        .expect("annotated");
        wait_for_fragment(page, get);
    }
    run(demo, "delete ingress/alias service/alias").expect("deleted");
}

pub(crate) fn the_ingress_can_be_switched_off_and_on(demo: &Demo) {
    let switch = |value: &str| {
        run(
            demo,
            &format!("annotate --overwrite -n kube-system service ingress ingress.xebec.io/disabled={value}"),
        )
    };
    let get = || curl_any_status(&["-H", "Host: guestbook.mywebshop.com", NODE_ADDRESSES[0]]);
    switch("yes").expect_err("only true and false are valid");
    switch("true").expect("annotated");
    wait_for_text("", || run(demo, "get pods -n kube-system -l k8s-app=ingress -o name"));
    wait_for_text("", || run(demo, "get ingressclasses -o name"));
    wait_for_fragment("switched off", || why(demo, "ingress/webshop"));
    run(demo, "expose deployment website --name other --port 80 --target-port http --type LoadBalancer")
        .expect("created");
    wait_for_fragment("A website", get);
    run(demo, "delete service other").expect("deleted");
    switch("false").expect("annotated");
    wait_for_fragment("Welcome", get);
}
