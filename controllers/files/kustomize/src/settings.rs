//! Loads the files that configure a build: configurations, replacements, transformers and generator plugins.

use std::sync::Arc;

use model::files::ReadError;
use model::{Actor, RepoPath};

use super::graph::Reader;
use super::issue::{Feature, Issue, location};
use super::manifest::too_large;
use super::opaque::{OpaqueInput, OpaqueKind};
use super::parse::{self, Located, Replacement, ReplacementEntry, Transformer, TransformerEntry};
use super::survey::Survey;

/// Parses a file.
type Parse<T> = fn(&RepoPath, &[u8]) -> Result<T, Vec<Issue>>;

impl Survey<'_, '_> {
    pub(super) fn follow_settings(&mut self, reader: &mut Reader) -> Result<(), ReadError> {
        let kustomization = Arc::clone(&reader.kustomization);
        for entry in &kustomization.configurations {
            let read = self.setting(reader, ("configurations", entry), parse::configuration)?;
            reader.configurations.extend(read.map(|(_, tables)| tables));
        }
        for entry in &kustomization.replacements {
            let replacements = self.replacements(reader, entry)?;
            reader.replacements.extend(replacements);
        }
        for entry in &kustomization.transformers {
            let Some((path, steps)) = self.transformers(reader, entry)? else {
                continue;
            };
            let file = self.loader.id(&path);
            for step in steps {
                if let Transformer::Replacement(entry) = &step {
                    for replacement in self.replacements(reader, entry)? {
                        let inline = ReplacementEntry::Inline(Box::new(replacement));
                        reader
                            .transformers
                            .push((file, Transformer::Replacement(inline)));
                    }
                    continue;
                }
                if let Transformer::Patch(entry) = &step {
                    self.follow_patch(reader, &path, entry)?;
                }
                reader.transformers.push((file, step));
            }
        }
        Ok(())
    }

    /// Records the charts and generator plugins, which are never run.
    pub(super) fn follow_opaque(&mut self, reader: &mut Reader) -> Result<(), ReadError> {
        let kustomization = Arc::clone(&reader.kustomization);
        let host = reader.path.clone();
        let input = |kind, line, field: &str| OpaqueInput {
            kind,
            at: location(&host, line, Some(field.to_owned())),
        };
        let charts = kustomization.charts.iter();
        reader
            .opaque
            .extend(charts.map(|line| input(OpaqueKind::Chart, *line, "helmCharts")));
        for entry in &kustomization.plugins {
            let text = if entry.value.contains('\n') {
                entry.value.clone()
            } else {
                let text: Parse<String> =
                    |_, bytes| Ok(String::from_utf8_lossy(bytes).into_owned());
                let read = self.setting(reader, ("generators", entry), text)?;
                read.map(|(_, text)| text).unwrap_or_default()
            };
            let plugin = input(OpaqueKind::Plugin, entry.line, "generators");
            if text.contains("behavior") {
                reader.issues.push(Issue {
                    actor: Actor::Nobody,
                    ..Issue::of_author(
                        Feature::Field("generators"),
                        plugin.at.clone(),
                        "a generator plugin with a behavior may change any object, and plugins are never run",
                        "use configMapGenerator or secretGenerator, or point spec.path at a folder without it",
                    )
                });
            }
            reader.opaque.push(plugin);
        }
        Ok(())
    }

    /// Returns the steps of an entry of `transformers:`, and the file that has them.
    fn transformers(
        &mut self,
        reader: &mut Reader,
        entry: &TransformerEntry,
    ) -> Result<Option<(RepoPath, Vec<Transformer>)>, ReadError> {
        match entry {
            TransformerEntry::Path(path) => {
                self.setting(reader, ("transformers", path), parse::transformers)
            }
            TransformerEntry::Inline(inline) => {
                let steps = parse::inline_transformers(&reader.path, inline);
                let steps = steps.map_err(|issues| reader.issues.extend(issues)).ok();
                let file = self.loader.id(&reader.path);
                self.loader.register_inline(file, inline);
                Ok(steps.map(|steps| (reader.path.clone(), steps)))
            }
        }
    }

    fn replacements(
        &mut self,
        reader: &mut Reader,
        entry: &ReplacementEntry,
    ) -> Result<Vec<Replacement>, ReadError> {
        Ok(match entry {
            ReplacementEntry::Inline(replacement) => vec![Replacement::clone(replacement)],
            ReplacementEntry::Path(path) => {
                let read = self.setting(reader, ("replacements", path), parse::replacement_file)?;
                read.map(|(_, replacements)| replacements)
                    .unwrap_or_default()
            }
        })
    }

    /// Reads the file that an entry of a list names, or reports why it cannot be read.
    fn setting<T>(
        &mut self,
        reader: &mut Reader,
        (list, entry): (&'static str, &Located<String>),
        parse: Parse<T>,
    ) -> Result<Option<(RepoPath, T)>, ReadError> {
        let Ok(path) = self.file(&entry.value) else {
            reader.issues.push(Issue::of_author(
                Feature::Field(list),
                location(&reader.path, entry.line, Some(list.to_owned())),
                format!("an entry of {list} is not the path of a file in the repository"),
                "name a file; directories and remote files are not supported",
            ));
            return Ok(None);
        };
        reader.settings.push(path.clone());
        let bytes = self
            .loader
            .bytes(&path)?
            .ok_or_else(|| vec![too_large(&path)]);
        Ok(match bytes.and_then(|bytes| parse(&path, &bytes)) {
            Ok(read) => Some((path, read)),
            Err(issues) => {
                reader.issues.extend(issues);
                None
            }
        })
    }
}
