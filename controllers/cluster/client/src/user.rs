//! The client of the command line, which reads a kubeconfig as kubectl does.

use std::path::{Path, PathBuf};
use std::{env, io};

use kube::Client;
use kube::config::{Config, ExecConfig, Kubeconfig};

use crate::config::{config, in_use, without_content};
use crate::transport::{self, ClientError};

/// A client with the user's own identity.
pub struct UserClient {
    pub client: Client,
    /// The URL of the API server, without credentials.
    pub server: String,
}

impl UserClient {
    /// Uses `file`, the files of `KUBECONFIG` or `~/.kube/config`; if none exists, the in-cluster configuration.
    ///
    /// # Errors
    /// Returns a message that quotes no credential.
    pub async fn new(file: Option<&Path>, context: Option<&str>) -> Result<Self, String> {
        Self::impersonating(file, context, None).await
    }

    /// The same, as another user with these groups.
    ///
    /// # Errors
    /// Fails like [`new`](Self::new).
    pub async fn impersonating(
        file: Option<&Path>,
        context: Option<&str>,
        user: Option<(&str, &[String])>,
    ) -> Result<Self, String> {
        tls_provider::install();
        let files = file.map_or_else(default_files, |file| vec![file.to_owned()]);
        let (mut config, proxy_url) = if files.is_empty() && context.is_none() {
            let missing = "none was found; pass --kubeconfig or set KUBECONFIG";
            (Config::incluster().map_err(|_| missing)?, None)
        } else {
            let kubeconfig = merged(&files, context)?;
            let proxy_url = in_use(&kubeconfig).and_then(|cluster| cluster.proxy_url.clone());
            let loaded = config(kubeconfig).await;
            (loaded.map_err(|error| without_content(&error))?, proxy_url)
        };
        if let Some((name, groups)) = user {
            config.auth_info.impersonate = Some(name.to_owned());
            config.auth_info.impersonate_groups = Some(groups.to_vec());
        }
        if config.default_namespace.is_empty() {
            config.default_namespace.push_str("default");
        }
        if let Some(cluster) = config
            .auth_info
            .exec
            .as_mut()
            .and_then(|exec| exec.cluster.as_mut())
        {
            cluster.proxy_url.clone_from(&proxy_url);
        }
        let builder = transport::attended_builder(&config, proxy_url.as_deref()).await;
        Ok(Self {
            client: builder
                .map_err(|error| describe(&error, config.auth_info.exec.as_ref()))?
                .build(),
            server: config.cluster_url.to_string(),
        })
    }
}

/// Names a missing plugin, which the operator's messages must not.
fn describe(error: &ClientError, exec: Option<&ExecConfig>) -> String {
    let (ClientError::PluginStart(io::ErrorKind::NotFound), Some(exec)) = (error, exec) else {
        return error.to_string();
    };
    let command = exec.command.as_deref().unwrap_or_default();
    let hint = exec.install_hint.as_deref().unwrap_or("install it");
    format!(
        "the credential plugin {command} was not found; {}",
        hint.trim()
    )
}

fn default_files() -> Vec<PathBuf> {
    let mut files = match env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        Some(list) => Vec::from_iter(env::split_paths(&list)),
        None => Vec::from_iter(env::home_dir().map(|home| home.join(".kube/config"))),
    };
    files.retain(|file| file.exists());
    files
}

fn merged(files: &[PathBuf], context: Option<&str>) -> Result<Kubeconfig, String> {
    let mut merged = Kubeconfig {
        current_context: context.map(str::to_owned),
        ..Kubeconfig::default()
    };
    for file in files {
        let invalid = |error| format!("{}: {}", file.display(), without_content(&error));
        let mut next = Kubeconfig::read_from(file).map_err(invalid)?;
        next.current_context.take_if(|name| name.is_empty());
        merged = merged.merge(next).map_err(invalid)?;
    }
    let name = merged
        .current_context
        .as_deref()
        .ok_or("it has no current context; pass --context")?;
    if !merged.contexts.iter().any(|context| context.name == name) {
        return Err(format!(
            "it has no context {name:?}; see kubectl config get-contexts"
        ));
    }
    Ok(merged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_plugin_is_named_with_its_install_hint() {
        let exec = serde_json::json!({"command": "kubelogin", "installHint": "run brew install kubelogin\n"});
        let exec: ExecConfig = serde_json::from_value(exec).unwrap();
        assert_eq!(
            describe(
                &ClientError::PluginStart(io::ErrorKind::NotFound),
                Some(&exec)
            ),
            "the credential plugin kubelogin was not found; run brew install kubelogin"
        );
    }
}
