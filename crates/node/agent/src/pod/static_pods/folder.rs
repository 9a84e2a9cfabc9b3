//! Reads the folder of static pods. A file that turns bad keeps its last good pod, so a typing error or a
//! half-written file stops nothing. Each problem is logged once.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use xebec_apimachinery::object::Object;

use super::StaticPodValidator;
use super::manifest::{MAX_MANIFEST_BYTES, parse_manifest};

const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// The folder, and what its files had when they were last read.
pub(super) struct ManifestFolder {
    path: PathBuf,
    node_name: String,
    validate: StaticPodValidator,
    files: BTreeMap<PathBuf, ManifestFile>,
    /// The problems that the last reading has found.
    problems: BTreeSet<(PathBuf, String)>,
}

#[derive(Default)]
struct ManifestFile {
    content: Option<Vec<u8>>,
    last_good: Option<Arc<Object>>,
    error: Option<String>,
}

impl ManifestFile {
    fn update(&mut self, content: io::Result<Vec<u8>>, node_name: &str, validate: StaticPodValidator) {
        match content {
            Ok(content) if self.content.as_ref() == Some(&content) => {}
            Ok(content) => {
                self.content = Some(content.clone());
                match parse_manifest(content, node_name, validate) {
                    Ok(pod) => (self.last_good, self.error) = (Some(Arc::new(pod)), None),
                    Err(error) => self.error = Some(error),
                }
            }
            Err(error) => (self.content, self.error) = (None, Some(error.to_string())),
        }
    }
}

impl ManifestFolder {
    pub(super) fn new(path: PathBuf, node_name: String, validate: StaticPodValidator) -> Self {
        Self { path, node_name, validate, files: BTreeMap::new(), problems: BTreeSet::new() }
    }

    /// The pods that the folder asks for; `None` if it cannot be listed. A missing folder has none.
    pub(super) fn read_pods(&mut self) -> Option<Vec<Arc<Object>>> {
        let mut problems = BTreeSet::new();
        let pods = match list_files(&self.path) {
            Ok(paths) => Some(self.read_files(paths, &mut problems)),
            Err(error) => {
                problems.insert((self.path.clone(), error.to_string()));
                None
            }
        };
        for (path, error) in problems.difference(&self.problems) {
            tracing::error!(path = %path.display(), %error, "cannot read a static pod");
        }
        self.problems = problems;
        pods
    }

    fn read_files(
        &mut self,
        paths: BTreeSet<PathBuf>,
        problems: &mut BTreeSet<(PathBuf, String)>,
    ) -> Vec<Arc<Object>> {
        self.files.retain(|path, _| paths.contains(path));
        let mut pods: Vec<Arc<Object>> = Vec::new();
        for path in paths {
            let file = self.files.entry(path.clone()).or_default();
            file.update(read_manifest(&path), &self.node_name, self.validate);
            problems.extend(file.error.clone().map(|error| (path.clone(), error)));
            let Some(pod) = &file.last_good else { continue };
            if pods.iter().any(|other| (other.namespace(), other.name()) == (pod.namespace(), pod.name())) {
                problems
                    .insert((path, format!("another file has the pod {}: rename one of them", pod.name())));
            } else {
                pods.push(pod.clone());
            }
        }
        pods
    }
}

/// Leaves out folders, and hidden files such as those of editors.
fn list_files(folder: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeSet::new()),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let visible = entries.iter().filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    Ok(visible.map(fs::DirEntry::path).filter(|path| path.is_file()).collect())
}

fn read_manifest(path: &Path) -> io::Result<Vec<u8>> {
    let extension = path.extension().unwrap_or_default();
    // A backup such as `web.yaml~` must not bring a removed pod back.
    if !EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known)) {
        return Err(io::Error::other("the name must end in .yaml, .yml or .json"));
    }
    let mut content = Vec::new();
    if File::open(path)?.take(MAX_MANIFEST_BYTES as u64 + 1).read_to_end(&mut content)? > MAX_MANIFEST_BYTES {
        return Err(io::Error::other("the file is larger than 1 MiB"));
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use xebec_validation::validate_static_pod;

    use super::*;

    #[test]
    fn bad_files_are_problems_and_stop_nothing() {
        let dir = tempfile::tempdir().expect("a folder");
        let write = |file: &str, name: &str| {
            let text = format!(
                "{{kind: Pod, metadata: {{name: {name}}}, spec: {{containers: [{{name: a, image: b}}]}}}}"
            );
            fs::write(dir.path().join(file), text).expect("a file");
        };
        for (file, name) in
            [("a.yaml", "a"), ("b.JSON", "b"), ("c.yml", "a"), ("d.yaml~", "d"), (".e.yaml", "e")]
        {
            write(file, name);
        }
        let mut folder = ManifestFolder::new(dir.path().to_owned(), "n1".into(), validate_static_pod);
        let pods = folder.read_pods().expect("a list");
        assert_eq!(pods.iter().map(|pod| pod.name()).collect::<Vec<_>>(), ["a-n1", "b-n1"]);

        fs::write(dir.path().join("b.JSON"), "").expect("a file");
        assert_eq!(folder.read_pods(), Some(pods));
        let problems: Vec<&str> = folder.problems.iter().map(|(_, error)| error.as_str()).collect();
        let expected = [
            "the file must have one object of kind Pod",
            "another file has the pod a-n1: rename one of them",
            "the name must end in .yaml, .yml or .json",
        ];
        assert_eq!(problems, expected);
        dir.close().expect("removed");
        assert_eq!(folder.read_pods(), Some(Vec::new()));
    }
}
