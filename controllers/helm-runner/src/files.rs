//! Reads the regular files of a chart from a directory, a commit or an archive. Helm itself would follow links.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use model::ignore::IgnoreRules;
use model::{Content, FileEntry, FileTree, Files, FolderPath};
use serde_json::Value;

pub(crate) const MAX_BYTES: u64 = 100 << 20;
const MAX_METADATA_NODES: usize = 50_000;
const MAX_DEPTH: usize = 10;
/// Added to the size of each file, which limits their number.
const FILE_OVERHEAD: u64 = 1024;

/// A chart's files by their path below it.
#[derive(Default)]
pub(crate) struct ChartFiles {
    files: BTreeMap<String, Vec<u8>>,
    pub(crate) size: u64,
}

/// A chart that needs no download.
pub(crate) enum Location<'a> {
    /// A directory or archive, which must be below `root`.
    Disk {
        path: PathBuf,
        root: Option<&'a Path>,
    },
    Tree(FileTree<'a>, String),
}

impl Location<'_> {
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Disk { path, root } => root
                .and_then(|root| path.strip_prefix(root).ok())
                .unwrap_or(path)
                .display()
                .to_string(),
            Self::Tree(_, path) => path.clone(),
        }
    }

    pub(crate) fn join(&self, relative: &str) -> Self {
        match self {
            Self::Disk { path, root } => Self::Disk {
                path: path.join(relative),
                root: *root,
            },
            Self::Tree(tree, path) => Self::Tree(*tree, format!("{path}/{relative}")),
        }
    }

    pub(crate) fn read(&self) -> io::Result<ChartFiles> {
        let mut chart = ChartFiles::default();
        match self {
            Self::Disk { path, root } => {
                let path = path.canonicalize()?;
                if let Some(root) = root
                    && !path.starts_with(root.canonicalize()?)
                {
                    return Err(outside());
                }
                if path.is_file() {
                    return ChartFiles::unpack(File::open(path)?);
                }
                if path.join("Chart.yaml").exists() {
                    let rules = fs::read_to_string(path.join(".helmignore")).unwrap_or_default();

                    chart.add_directory(&path, "", &ignore_rules(&rules))?;
                }
            }
            Self::Tree(tree, path) => chart.add_tree(*tree, &resolve(path).ok_or_else(outside)?)?,
        }
        chart.checked()
    }
}

impl ChartFiles {
    /// Reads an archive as Helm does, which applies ignore rules only to a directory.
    pub(crate) fn unpack(archive: impl Read) -> io::Result<Self> {
        let mut chart = Self::extract(archive)?;
        chart.files.remove(".helmignore");
        Ok(chart)
    }

    /// Reads an archive as the directory that it was made of.
    pub(crate) fn extract(archive: impl Read) -> io::Result<Self> {
        let mut chart = Self::default();
        // The outer limit covers headers, which the library reads whole.
        let mut archive = tar::Archive::new(MultiGzDecoder::new(archive).take(2 * MAX_BYTES));
        for entry in archive.entries()? {
            let entry = entry.map_err(|_| io::Error::other("it is not a valid .tgz archive"))?;
            let kind = entry.header().entry_type();
            if kind.is_dir() || kind.is_pax_global_extensions() {
                continue;
            }
            let path = String::from_utf8_lossy(&entry.path_bytes()).replace('\\', "/");
            let path = path.split_once('/').map_or(&*path, |(_, below)| below);
            if !kind.is_file() {
                return Err(irregular(path));
            }
            chart.add(path, entry)?;
        }
        chart.checked()
    }

    /// Returns an archive without the files that the chart ignores.
    pub(crate) fn pack(&self) -> io::Result<Vec<u8>> {
        let rules = self.ignore_rules();
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        for (path, bytes) in self.iter().filter(|(path, _)| !is_ignored(&rules, path)) {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_mode(0o600);
            header.set_entry_type(tar::EntryType::Regular);
            archive.append_data(&mut header, format!("chart/{path}"), bytes)?;
        }
        archive.into_inner()?.finish()
    }

    fn ignore_rules(&self) -> IgnoreRules {
        ignore_rules(&String::from_utf8_lossy(
            self.get(".helmignore").unwrap_or_default(),
        ))
    }

    pub(crate) fn add(&mut self, path: &str, content: impl Read) -> io::Result<()> {
        let is_name = |part| {
            matches!(
                Path::new(part).components().collect::<Vec<_>>()[..],
                [Component::Normal(_)]
            )
        };
        if !path.split('/').all(is_name) {
            return Err(io::Error::other(format!(
                "{path:?} is not a path inside the chart"
            )));
        }
        let mut bytes = Vec::new();
        content
            .take(MAX_BYTES.saturating_sub(self.size))
            .read_to_end(&mut bytes)?;
        self.size += bytes.len() as u64 + FILE_OVERHEAD;
        self.files.insert(path.to_owned(), bytes);
        check_limits(self.size, 0)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.files
            .iter()
            .map(|(path, bytes)| (&path[..], &bytes[..]))
    }

    pub(crate) fn get(&self, path: &str) -> Option<&[u8]> {
        self.files.get(path).map(Vec::as_slice)
    }

    pub(crate) fn document(&self, path: &str) -> Value {
        document(self.get(path).unwrap_or_default())
    }

    pub(crate) fn name(&self) -> String {
        text(&self.document("Chart.yaml")["name"]).unwrap_or_default()
    }

    /// Reads the charts directly in `charts/`, one at a time.
    pub(crate) fn subcharts(&self) -> impl Iterator<Item = io::Result<Self>> {
        self.iter().filter_map(|(path, bytes)| {
            let below = path
                .strip_prefix("charts/")
                .filter(|rest| !rest.starts_with(['_', '.']))?;
            match below.split_once('/') {
                None if below.ends_with(".tgz") => Some(Self::unpack(bytes)),
                Some((name, "Chart.yaml")) => Some(self.below(&format!("charts/{name}/"))),
                _ => None,
            }
        })
    }

    fn below(&self, prefix: &str) -> io::Result<Self> {
        let mut chart = Self::default();
        for (path, bytes) in self.iter() {
            if let Some(path) = path.strip_prefix(prefix) {
                chart.add(path, bytes)?;
            }
        }
        Ok(chart)
    }

    fn checked(self) -> io::Result<Self> {
        if self.get("Chart.yaml").is_none() {
            return Err(io::Error::other("it has no Chart.yaml"));
        }
        Ok(self)
    }

    fn add_directory(
        &mut self,
        directory: &Path,
        prefix: &str,
        rules: &IgnoreRules,
    ) -> io::Result<()> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let path = format!("{prefix}{}", entry.file_name().display());
            match entry.file_type()? {
                kind if entry.file_name() == ".git" || rules.is_ignored(&path, kind.is_dir()) => {}
                kind if kind.is_dir() => {
                    self.add_directory(&entry.path(), &format!("{path}/"), rules)?;
                }
                kind if kind.is_file() => self.add(&path, File::open(entry.path())?)?,
                _ => return Err(irregular(&path)),
            }
        }
        Ok(())
    }

    fn add_tree(&mut self, tree: FileTree<'_>, folder: &FolderPath) -> io::Result<()> {
        let directory = tree.files.folder(folder).cloned().unwrap_or_default();
        let files = Files::new(&FolderPath::root(), directory);
        let mut links = Vec::new();
        for path in files.paths() {
            let Some(FileEntry::Regular { content, .. }) = files.get(&path) else {
                links.push(path);
                continue;
            };
            match tree.contents.read(content).map_err(io::Error::other)? {
                Content::Bytes(bytes) => self.add(path.as_str(), &bytes[..])?,
                Content::TooLarge { .. } => {
                    return Err(io::Error::other(format!("{path} is too large")));
                }
            }
        }
        let rules = self.ignore_rules();
        links
            .iter()
            .find(|link| !is_ignored(&rules, link.as_str()))
            .map_or(Ok(()), |link| Err(irregular(link.as_str())))
    }
}

fn is_ignored(rules: &IgnoreRules, file: &str) -> bool {
    let mut directories = file.match_indices('/').map(|(at, _)| &file[..at]);
    rules.is_ignored(file, false) || directories.any(|it| rules.is_ignored(it, true))
}

/// Helm reads a negation otherwise than Git does. It applies the rules to the copy again.
fn ignore_rules(text: &str) -> IgnoreRules {
    IgnoreRules::parse(text)
        .ok()
        .filter(|_| !text.lines().any(|line| line.starts_with('!')))
        .unwrap_or_default()
}

pub(crate) fn check_limits(size: u64, depth: usize) -> io::Result<()> {
    if size > MAX_BYTES {
        return Err(io::Error::other(format!(
            "it is larger than {} MiB",
            MAX_BYTES >> 20
        )));
    }
    if depth > MAX_DEPTH {
        return Err(io::Error::other(format!(
            "its dependencies are more than {MAX_DEPTH} levels deep"
        )));
    }
    Ok(())
}

/// Reads a YAML map. Anything else gives null, and is left for Helm to report.
fn document(bytes: &[u8]) -> Value {
    let text = String::from_utf8_lossy(&yaml::encoding::as_utf8(bytes)).into_owned();
    if yaml::has_more_nodes(&text, MAX_METADATA_NODES) {
        return Value::Null;
    }
    yaml::values(&text)
        .into_iter()
        .flatten()
        .find(Value::is_object)
        .unwrap_or_default()
}

/// Reads a name or version, which may be an unquoted number.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn resolve(path: &str) -> Option<FolderPath> {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            name => parts.push(name),
        }
    }
    if parts.is_empty() {
        return Some(FolderPath::root());
    }
    FolderPath::new(&parts.join("/")).ok()
}

fn outside() -> io::Error {
    io::Error::other("it is outside the repository")
}

fn irregular(path: &str) -> io::Error {
    io::Error::other(format!("{path:?} is a link or another special file"))
}

#[cfg(test)]
pub(crate) mod tests {
    use flate2::{Compression, write::GzEncoder};
    use tar::EntryType;

    use super::*;

    pub(crate) fn archive(kind: EntryType, files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        for (path, bytes) in files {
            let mut header = tar::Header::new_gnu();
            header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
            header.set_entry_type(kind);
            header.set_size(bytes.len() as u64);
            header.set_cksum();
            archive.append(&header, *bytes).unwrap();
        }
        archive.into_inner().unwrap().finish().unwrap()
    }

    #[test]
    fn an_archive_holds_only_regular_files_inside_the_chart() {
        for (kind, path, expected) in [
            (EntryType::Symlink, "web/a", "is a link"),
            (EntryType::Link, "web/a", "is a link"),
            (EntryType::Regular, "web/../a", "not a path inside"),
            (EntryType::Regular, "web//a", "not a path inside"),
            (EntryType::Regular, "web/a", "no Chart.yaml"),
        ] {
            let error = ChartFiles::unpack(&archive(kind, &[(path, b"")])[..])
                .err()
                .unwrap();
            assert!(error.to_string().contains(expected), "{path}: {error}");
        }
    }

    #[test]
    fn only_an_extracted_archive_keeps_its_ignore_rules() {
        let files: [(&str, &[u8]); 2] = [("web/Chart.yaml", b""), ("web/.helmignore", b"*.md")];
        let packed = archive(EntryType::Regular, &files);
        let read = [
            ChartFiles::unpack(&packed[..]),
            ChartFiles::extract(&packed[..]),
        ];
        let has_rules = read.map(|chart| chart.unwrap().get(".helmignore").is_some());
        assert_eq!(has_rules, [false, true]);
    }

    #[test]
    fn reading_stops_at_the_size_limit() {
        let mut chart = ChartFiles {
            size: MAX_BYTES - 4096,
            ..ChartFiles::default()
        };
        let error = chart.add("endless", io::repeat(0)).unwrap_err();
        assert_eq!(error.to_string(), "it is larger than 100 MiB");
    }
}
