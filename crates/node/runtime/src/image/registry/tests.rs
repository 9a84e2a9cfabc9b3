//! From a node's registry settings to the endpoints of a pull. Nothing here sends a request.

use expect_test::expect;

use super::*;

const K3S_FILE: &str = r#"
mirrors:
  docker.io:
    endpoint: ["https://harbor.example/v2/hub/", "cache.example:5000"]
    rewrite: {"^library/(.*)": "official/$1"}
  plain.example:5000:
    endpoint: ["http://plain.example:5000"]
  direct.example:
  "*":
    endpoint: ["http://all.example"]
configs:
  harbor.example:443:
    auth: {username: robot, password: 123456}
    tls:
      ca_file:
      unknown: true
  docker.io:
    auth: {identity_token: secret}
  "*":
    tls: {insecure_skip_verify: true}
auths: {}
"#;

#[test]
fn mirrors_come_first_and_get_no_pod_credentials() {
    let config = RegistriesConfig::from_yaml(K3S_FILE).expect("is valid");
    let pod_credentials = [Credentials::RegistryToken("secret".into())];
    let mut lines = String::new();
    for name in [
        "nginx",
        "plain.example:5000/a",
        "direct.example/a",
        "other.example/a",
        "a.example:x/a",
        "a.example?/a",
    ] {
        lines += &format!("{name}\n");
        match plan_endpoints(&config, &name.parse().expect("is valid"), &pod_credentials) {
            Ok(endpoints) => lines.extend(endpoints.iter().map(|endpoint| {
                let Endpoint { credentials, tls, .. } = endpoint;
                format!("  {} {credentials:?} insecure={}\n", endpoint.url("x"), tls.insecure_skip_verify)
            })),
            Err(error) => lines += &format!("  {error}\n"),
        }
    }
    expect![[r#"
        nginx
          https://harbor.example/v2/hub/official/nginx/x?ns=docker.io [Basic(..)] insecure=false
          https://cache.example:5000/v2/official/nginx/x?ns=docker.io [] insecure=true
          https://registry-1.docker.io/v2/library/nginx/x [RegistryToken(..), IdentityToken(..)] insecure=false
        plain.example:5000/a
          http://plain.example:5000/v2/a/x [RegistryToken(..)] insecure=true
        direct.example/a
          https://direct.example/v2/a/x [RegistryToken(..)] insecure=true
        other.example/a
          http://all.example/v2/a/x?ns=other.example [] insecure=true
          https://other.example/v2/a/x [RegistryToken(..)] insecure=true
        a.example:x/a
          invalid name: registry "a.example:x" must be HOST or HOST:PORT
        a.example?/a
          invalid name: registry "a.example?" must be HOST or HOST:PORT
    "#]].assert_eq(&lines);
}

#[test]
fn errors_name_the_field_but_no_secret() {
    let errors = [
        "mirrors: {a: {endpoint: ['ftp://a']}}",
        "mirrors: {a: {endpoint: ['https://user:secret@a']}}",
        "mirrors: {a: {rewrite: {'(': b}}}",
        "configs: {a: {auth: secret}}",
        "configs: {a: {auth: {auth: secret}}}",
    ]
    .map(|text| format!("{}\n", RegistriesConfig::from_yaml(text).expect_err("is invalid")));
    expect![[r#"
        mirrors.a.endpoint[0]: endpoint "ftp://a" must be a URL such as https://mirror.example:5000
        mirrors.a.endpoint[0]: an endpoint must not contain credentials: set them in configs.HOST.auth
        mirrors.a.rewrite: regex parse error:
            (
            ^
        error: unclosed group
        configs.a.auth: auth must be a table with the strings username and password, or auth (username:password in base64), or identity_token
        configs.a.auth: auth must be a table with the strings username and password, or auth (username:password in base64), or identity_token
    "#]].assert_eq(&errors.concat());
}

#[test]
fn tabs_and_typographic_characters_get_the_hints_of_manifests() {
    let dir = tempfile::tempdir().expect("tempdir");
    let path = dir.path().join("registries.yaml");
    let load = |text: &str| {
        std::fs::write(&path, text).expect("write");
        let prefix = format!("{}: ", path.display());
        RegistriesConfig::load(&path).map_err(|error| error.to_string().replace(&prefix, ""))
    };
    let errors = [
        "mirrors:\n\ta:\n\t\tendpoint: [b]\n",
        "mirrors:\n  a:\n\tendpoint: [b]\n",
        "mirrors:\n\u{a0}\u{a0}a:\n\u{a0}\u{a0}\u{a0}\u{a0}endpoint: [b]\n",
        "mirrors:\n  a:\n    endpoint:\n      -\u{a0}https://b\n",
        "mirrors:\n  “*”:\n    endpoint: [b]\n",
        "mirrors:\n  a:\n    endpoint: [“https://b”]\n",
        "configs:\n  a:\n    auth:\n      password:\u{a0}secret\n",
        "configs:\n  a:\n    auth:\n      username: u\n      password:\u{a0}secret\n",
        "configs:\n  a:\n    tls:\n      insecure_skip_verify: true\u{a0}\n",
    ]
    .map(|text| {
        let error = load(text).expect_err(text);
        assert_eq!(load(&format!("\u{feff}{}", text.replace('\n', "\r\n"))), Err(error.clone()));
        error + "\n"
    });
    expect![[r#"
        found character that cannot start any token: indent with spaces, not tabs at line 2
        found character that cannot start any token: indent with spaces, not tabs at line 3
        line 2: it has a non-breaking space (U+00A0): write a space
        line 4: it has a non-breaking space (U+00A0): write a space
        line 2: it has a typographic quote “ (U+201C): write "
        line 3: it has a typographic quote “ (U+201C): write "
        line 4: it has a non-breaking space (U+00A0): write a space
        could not find expected ':': it has a non-breaking space (U+00A0): write a space at line 6
        line 4: it has a non-breaking space (U+00A0): write a space
    "#]]
    .assert_eq(&errors.concat());
    load("# “a”\nnote: a\u{a0}b\nconfigs: {a: {auth: {username: u, password: “a\u{a0}b”}}}")
        .expect("is valid");
}

#[test]
fn toml_has_the_same_shape_and_overrides_the_file() {
    let yaml = |text| RegistriesConfig::from_yaml(text).expect("is valid");
    let own: RegistriesConfig = toml::from_str("configs.a.auth.auth = 'dTpwOg=='").expect("is valid");
    let merged = own.with_fallback(yaml("configs: {a: {}, b: {}}"));
    assert_eq!(merged, yaml("configs: {a: {auth: {username: u, password: 'p:'}}, b: {}}"));
    toml::from_str::<RegistriesConfig>("mirrors.a.endpoints = []").expect_err("the key is unknown");
}

#[test]
fn unquoted_values_mean_what_k3s_reads() {
    let read = |table: String| {
        RegistriesConfig::from_yaml(&format!("configs: {{a: {{{table}}}}}")).expect("is valid")
    };
    for password in ["1.50", "0x10", "1e3", "007", "True", "no"] {
        let config = read(format!("auth: {{username: u, password: {password}}}"));
        let expected = Credentials::Basic { username: "u".into(), password: password.into() };
        assert_eq!(config.configs["a"].auth, Some(expected), "{password}");
    }
    for (word, expected) in [("yes", true), ("On", true), ("TRUE", true), ("no", false), ("off", false)] {
        let config = read(format!("tls: {{insecure_skip_verify: {word}}}"));
        assert_eq!(config.configs["a"].tls.insecure_skip_verify, expected, "{word}");
    }
}

#[test]
fn missing_or_empty_file_configures_nothing() {
    let dir = tempfile::tempdir().expect("tempdir");
    std::fs::write(dir.path().join("empty"), "# nothing\n").expect("write");
    std::fs::write(dir.path().join("utf16"), b"\xff\xfe{\0}\0").expect("write");
    for name in ["missing", "empty", "utf16"] {
        assert_eq!(
            RegistriesConfig::load(&dir.path().join(name)).expect("loads"),
            RegistriesConfig::default()
        );
    }
}
