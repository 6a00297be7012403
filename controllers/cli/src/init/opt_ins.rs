//! Names the flags for what a target of several applications leaves alone by default.

use std::collections::BTreeSet;

use manifests::folder::Folder;
use model::FileTree;
use sops::Recipient;

use super::folder::{common_recipients, read};
use super::script::Script;
use crate::Problem;

/// Offers the recipients for which the repository already encrypts its Secrets.
pub(super) fn offer_secrets(
    tree: FileTree<'_>,
    folder: &Folder,
    script: &mut Script,
) -> Result<(), Problem> {
    let mut recipients = common_recipients(tree, folder)?;
    if recipients.is_empty() {
        recipients = recipients_of_files(tree, folder)?;
    }
    let flags = Vec::from_iter(
        recipients
            .iter()
            .map(|key| format!("--age-recipient={key}")),
    );
    script.note(&match flags.is_empty() {
        true => "Secrets are not mirrored, unless you pass --age-recipient.".to_owned(),
        false => format!(
            "Secrets are not mirrored. To commit their edits, encrypted like those in the repository, pass {}",
            flags.join(" ")
        ),
    });
    Ok(())
}

pub(super) fn offer_namespaces(script: &mut Script) {
    script.comment("Edits of Namespaces and other cluster-scoped objects are not committed, unless you pass --cluster-scoped.");
}

/// Returns the age recipients that every encrypted file of the folder has.
fn recipients_of_files(
    tree: FileTree<'_>,
    folder: &Folder,
) -> Result<BTreeSet<Recipient>, Problem> {
    let encrypted = folder.documents().filter(|document| document.encrypted);
    let mut named = Vec::new();
    for file in BTreeSet::from_iter(encrypted.map(|document| &document.path)) {
        let documents = yaml::values(&read(tree, file)?).unwrap_or_default();
        let keys = documents
            .iter()
            .filter_map(|it| it["sops"]["age"].as_array())
            .flatten();
        let recipients = keys.filter_map(|key| key["recipient"].as_str()?.parse().ok());
        named.push(BTreeSet::from_iter(recipients));
    }
    Ok(named.into_iter().reduce(|a, b| &a & &b).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use manifests::folder::{Joining, TypeCatalog, built_in_types};
    use model::{FilesInMemory, FolderPath, RepoPath, Sensitivity};

    use super::*;

    const RECIPIENT: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";
    const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: smtp, namespace: shop}\n";

    fn offer(files: &[(&str, &str)]) -> String {
        let file =
            |(path, text): &(&str, &str)| (RepoPath::new(*path).unwrap(), text.as_bytes().to_vec());
        let files = FilesInMemory::from_iter(files.iter().map(file));
        let joining = Joining {
            catalog: TypeCatalog::from_iter(&built_in_types(&Sensitivity::default())).into(),
            namespace: None,
        };
        let folder = Folder::read(files.tree(), FolderPath::root(), &joining).unwrap();
        let mut script = Script::new([]);
        assert!(offer_secrets(files.tree(), &folder, &mut script).is_ok());
        script.text()
    }

    #[test]
    fn the_recipient_of_a_rule_or_of_the_encrypted_files_is_offered() {
        let rule = format!(
            "creation_rules:\n  - age: {RECIPIENT}\n    encrypted_regex: ^(data|stringData)$\n"
        );
        let encrypted = format!(
            "{SECRET}sops:\n  mac: ENC[AES256_GCM,data:,iv:,tag:,type:str]\n  age:\n    - recipient: {RECIPIENT}\n"
        );
        let flag = format!("--age-recipient={RECIPIENT}");

        assert!(offer(&[("smtp.yaml", SECRET), (".sops.yaml", &rule)]).contains(&flag));
        assert!(offer(&[("smtp.yaml", &encrypted)]).contains(&flag));
        assert!(offer(&[("smtp.yaml", SECRET)]).contains("unless you pass --age-recipient."));
    }
}
