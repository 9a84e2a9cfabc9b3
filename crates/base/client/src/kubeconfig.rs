//! Reads and writes kubeconfig files in the standard Kubernetes format. Additional masters are in
//! an extension of the cluster entry, which other clients ignore:
//!
//! ```yaml
//! clusters:
//!   - name: xebec
//!     cluster:
//!       server: https://10.0.0.1:6443
//!       certificate-authority-data: …
//!       extensions:
//!         - name: xebec.dev/servers
//!           extension: {servers: ["https://10.0.0.2:6443", "https://10.0.0.3:6443"]}
//! ```

mod file;

use std::fs;
use std::path::{Path, PathBuf};

use xebec_files::text_file;
use xebec_files::write_shared_file;

use crate::credentials::Credentials;
use crate::server::Server;
use file::KubeconfigFile;
use xebec_schema::text_format::yaml;

/// The content of one context.
#[derive(Clone)]
pub struct Kubeconfig {
    /// All masters, starting with `server`.
    pub servers: Vec<Server>,
    /// Trust and identity.
    pub credentials: Credentials,
    /// The namespace; `default` if the context has none.
    pub namespace: String,
    /// The name of the cluster. A written file also uses it for the context and the user.
    pub name: String,
}

/// Why a kubeconfig is unusable.
#[derive(Debug, thiserror::Error)]
#[error("kubeconfig {path}: {message}")]
pub struct KubeconfigError {
    /// The file, or the [`path_list`] of merged files.
    pub path: PathBuf,
    /// The problem and its field.
    pub message: String,
}

impl KubeconfigError {
    pub(crate) fn new(path: &Path, message: impl Into<String>) -> Self {
        Self { path: path.to_owned(), message: message.into() }
    }
}

impl Kubeconfig {
    /// Reads the current context. Paths in the file are relative to its folder.
    ///
    /// # Errors
    /// The file is unusable. The error names the path and the field.
    pub fn read(path: &Path) -> Result<Self, KubeconfigError> {
        Self::read_merged(&[path.to_owned()], None)
    }

    /// Merges files as kubectl does, and reads the named context or else the current one. The first file that sets
    /// `current-context`, or that has an entry of some name, decides it. Paths are relative to their own file.
    ///
    /// # Errors
    /// A file is unusable, or none has the context. The error names the path and the field.
    pub fn read_merged(paths: &[PathBuf], context: Option<&str>) -> Result<Self, KubeconfigError> {
        let mut merged = KubeconfigFile::default();
        for path in paths {
            merged.add_missing(read_file(path).map_err(|message| KubeconfigError::new(path, message))?);
        }
        merged.resolve(context).map_err(|message| KubeconfigError::new(&path_list(paths), message))
    }

    /// Formats the file, with all data embedded.
    #[must_use]
    pub fn to_yaml(&self) -> String {
        yaml::to_string(&xebec_json::json!(KubeconfigFile::from_config(self)))
    }

    /// Writes the file atomically, readable only by its owner.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), KubeconfigError> {
        write_shared_file(path, self.to_yaml().as_bytes())
            .map_err(|error| KubeconfigError::new(path, error.to_string()))
    }
}

/// Several paths as `KUBECONFIG` lists them, for messages.
#[must_use]
pub fn path_list(paths: &[PathBuf]) -> PathBuf {
    let paths: Vec<_> = paths.iter().map(|path| path.to_string_lossy()).collect();
    paths.join(if cfg!(windows) { ";" } else { ":" }).into()
}

fn read_file(path: &Path) -> Result<KubeconfigFile, String> {
    let bytes = fs::read(path).map_err(|error| format!("{error}: specify another file"))?;
    let text = text_file::decode(bytes).map_err(|error| error.to_string())?;
    KubeconfigFile::parse(&text, path.parent().unwrap_or(Path::new(".")))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::credentials::{Identity, Trust};

    fn parse(text: &str, folder: &Path, context: Option<&str>) -> Result<Kubeconfig, String> {
        KubeconfigFile::parse(text, folder)?.resolve(context)
    }

    fn sample() -> Kubeconfig {
        Kubeconfig {
            servers: ["10.0.0.1:6443", "10.0.0.2:6443"].map(|s| s.parse().expect("a server")).to_vec(),
            credentials: Credentials {
                trust: Trust::Ca(b"the CA".to_vec()),
                identity: Identity::Certificate { certificate: b"me".to_vec(), key: b"secret".to_vec() },
            },
            namespace: "default".to_owned(),
            name: "xebec".to_owned(),
        }
    }

    #[test]
    fn a_written_file_can_be_read() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("admin.kubeconfig");
        sample().write(&path).expect("written");
        let mode = std::os::unix::fs::PermissionsExt::mode(
            &fs::metadata(&path).expect("the file exists").permissions(),
        );
        assert_eq!(mode & 0o777, 0o600);
        let read = Kubeconfig::read(&path).expect("read");
        assert_eq!(read.to_yaml(), sample().to_yaml());
        expect![[r#"
            apiVersion: v1
            clusters:
            - cluster:
                certificate-authority-data: dGhlIENB
                extensions:
                - extension:
                    servers:
                    - https://10.0.0.2:6443
                  name: xebec.dev/servers
                server: https://10.0.0.1:6443
              name: xebec
            contexts:
            - context:
                cluster: xebec
                user: xebec
              name: xebec
            current-context: xebec
            kind: Config
            users:
            - name: xebec
              user:
                client-certificate-data: bWU=
                client-key-data: c2VjcmV0
        "#]]
        .assert_eq(&read.to_yaml());
    }

    #[test]
    fn referenced_files_and_tokens_are_read() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("ca.crt"), "the CA").expect("written");
        let yaml = "
            current-context: c
            clusters: [{name: k, cluster: {server: 'https://m', certificate-authority: ca.crt}}]
            contexts: [{name: c, context: {cluster: k, user: u, namespace: team}}]
            users: [{name: u, user: {tokenFile: token}}]";
        let read = parse(yaml, folder.path(), None).expect("read");
        assert!(matches!(&read.credentials.trust, Trust::Ca(pem) if pem == b"the CA"));
        assert!(
            matches!(&read.credentials.identity, Identity::TokenFile(p) if *p == folder.path().join("token"))
        );
        assert_eq!(
            (read.namespace.as_str(), read.servers[0].to_string().as_str()),
            ("team", "https://m:6443")
        );
    }

    #[test]
    fn first_file_decides_each_entry_and_paths_follow_their_file() {
        let root = tempfile::tempdir().expect("a folder");
        let write = |folder: &str, text: &str| {
            let path = root.path().join(folder).join("config");
            fs::create_dir(root.path().join(folder)).expect("created");
            fs::write(path.with_file_name("ca.crt"), folder).expect("written");
            fs::write(&path, text).expect("written");
            path
        };
        let first = "
            clusters: null
            contexts: [{name: c, context: {cluster: k, user: u}}]
            users: [{name: u, user: {tokenFile: token}}]";
        let second = "
            current-context: c
            clusters: [{name: k, cluster: {server: 'https://m', certificate-authority: ca.crt}}]
            contexts: [{name: c, context: {cluster: k, namespace: hidden}}]
            users: [{name: u, user: {token: hidden}}]";
        let mut paths = vec![
            write("empty", ""),
            write("first", first),
            write("second", second),
            write("third", "current-context: x"),
        ];
        let read = Kubeconfig::read_merged(&paths, None).expect("read");
        assert_eq!(read.namespace, "default");
        assert!(matches!(&read.credentials.trust, Trust::Ca(pem) if pem == b"second"));
        let token = root.path().join("first/token");
        assert!(matches!(&read.credentials.identity, Identity::TokenFile(path) if *path == token));

        paths.push(write("broken", "["));
        assert_eq!(Kubeconfig::read_merged(&paths, None).err().map(|error| error.path), paths.pop());
    }

    #[test]
    fn credential_plugin_is_refused_only_in_the_chosen_context() {
        let yaml = "
            clusters: [{name: k, cluster: {server: 'http://127.0.0.1:1'}}]
            contexts: [{name: own, context: {cluster: k}}, {name: cloud, context: {cluster: k, user: u}}]
            users: [{name: u, user: {exec: {command: login}}}]";
        let error = |context| parse(yaml, Path::new("."), Some(context)).err().unwrap_or_default();
        assert_eq!(error("own"), "");
        assert!(error("cloud").starts_with("users[u]: credential plugins are not supported"));
    }

    #[test]
    fn another_context_can_be_selected() {
        let yaml = "
            current-context: here
            clusters: [{name: a, cluster: {server: 'http://127.0.0.1:1'}}, {name: b, cluster: {server: 'http://127.0.0.1:2'}}]
            contexts: [{name: here, context: {cluster: a}}, {name: there, context: {cluster: b, namespace: team}}]";
        let read = |context: Option<&str>| {
            let read = parse(yaml, Path::new("."), context);
            read.map(|read| format!("{} {}", read.servers[0], read.namespace))
        };
        assert_eq!(read(None), Ok("http://127.0.0.1:1 default".to_owned()));
        assert_eq!(read(Some("there")), Ok("http://127.0.0.1:2 team".to_owned()));
        assert_eq!(read(Some("x")), Err("contexts: no entry named \"x\"".to_owned()));
    }

    #[test]
    fn missing_fields_are_named() {
        let cases = [
            ("a: 1", "current-context: required unless the file has exactly one context"),
            ("current-context: c", "contexts: no entry named \"c\""),
            (
                "{contexts: [{name: c, context: {cluster: k}}], clusters: [{name: k, cluster: {}}]}",
                "clusters[k].server: missing",
            ),
            (
                "{contexts: [{name: c, context: {cluster: k}}], clusters: [{name: k, cluster: {server: m}}]}",
                "clusters[k].certificate-authority-data: missing",
            ),
        ];
        for (yaml, message) in cases {
            let outcome = parse(yaml, Path::new("."), None).map(|_| ());
            assert_eq!(outcome, Err(message.to_owned()), "{yaml}");
        }
    }
}
