//! Builds Kubernetes clients from kubeconfigs. The operator never reaches a cluster through a proxy.
//!
//! The proxy environment variables are for Git hosts. The Kubernetes library would apply them to every kubeconfig
//! without a proxy of its own, and it is built without proxy support.

use std::path::Path;

use kube::Client;
use kube::config::{
    AuthInfo, Cluster, Config, InClusterError, KubeConfigOptions, Kubeconfig, KubeconfigError,
};

use crate::rate_limit::RateLimit;
use crate::transport::{self, ClientError, WriteFence};

/// The error message for a kubeconfig with a proxy.
pub const NAMES_A_PROXY: &str = "its cluster has proxy-url, and clusters are not reached through a proxy; remove it and set server to an address that can be reached directly";

/// Why no client can be created for the control cluster.
#[derive(Debug, thiserror::Error)]
pub enum OwnClusterError {
    /// There is neither a kubeconfig nor an in-cluster configuration.
    #[error(
        "there is no usable kubeconfig ({}) and no in-cluster configuration ({in_cluster})",
        without_content(.kubeconfig)
    )]
    Unknown {
        /// What is wrong with the kubeconfig.
        kubeconfig: Box<KubeconfigError>,
        /// What is missing in the Pod.
        in_cluster: Box<InClusterError>,
    },
    /// The file that `--kubeconfig` names cannot be used.
    #[error("--kubeconfig cannot be used: {}", without_content(.0))]
    File(Box<KubeconfigError>),
    /// The kubeconfig names a proxy.
    #[error("the kubeconfig cannot be used: {NAMES_A_PROXY}")]
    NamesAProxy,
    /// The configuration does not yield a client.
    #[error("cannot create a client: {0}")]
    Client(ClientError),
}

/// Describes an error. That of the parser is left out, because it quotes lines of the file.
pub(crate) fn without_content(error: &KubeconfigError) -> String {
    match error {
        KubeconfigError::Parse(_) => "it does not parse as a kubeconfig".to_owned(),
        other => other.to_string(),
    }
}

/// Creates the control cluster's client from `file`, `KUBECONFIG` or `~/.kube/config`, or else from the in-cluster
/// configuration.
///
/// # Errors
///
/// Fails if there is no usable configuration.
pub async fn own_client(file: Option<&Path>) -> Result<Client, OwnClusterError> {
    fenced_own_client(file, WriteFence::default()).await
}

/// Creates a client like [`own_client`], with its own connections, whose writes pass through a fence.
///
/// # Errors
///
/// Fails if there is no usable configuration.
pub async fn fenced_own_client(
    file: Option<&Path>,
    fence: WriteFence,
) -> Result<Client, OwnClusterError> {
    let from_file = match file.map_or_else(Kubeconfig::read, Kubeconfig::read_from) {
        Ok(kubeconfig) if in_use(&kubeconfig).is_some_and(names_a_proxy) => {
            return Err(OwnClusterError::NamesAProxy);
        }
        Ok(kubeconfig) => config(kubeconfig).await,
        Err(error) => Err(error),
    };
    let mut config = match from_file {
        Ok(config) => config,
        // A file that was named is never replaced by another identity.
        Err(error) if file.is_some() => return Err(OwnClusterError::File(Box::new(error))),
        Err(kubeconfig) => Config::incluster().map_err(|in_cluster| OwnClusterError::Unknown {
            kubeconfig: Box::new(kubeconfig),
            in_cluster: Box::new(in_cluster),
        })?,
    };
    config.apply_debug_overrides();
    let builder = transport::builder(&config, fence).await;
    Ok(builder.map_err(OwnClusterError::Client)?.build())
}

/// Creates the client for a validated kubeconfig. The library's errors are discarded, because they may quote
/// credentials.
pub async fn client(
    kubeconfig: Kubeconfig,
    limit: RateLimit,
    fence: WriteFence,
) -> Result<Client, ClientError> {
    let config = config(kubeconfig)
        .await
        .map_err(|error| ClientError::Config(of_config(&error)))?;
    let builder = transport::builder(&config, fence).await?;
    Ok(builder.with_layer(&limit).build())
}

/// Returns whether a cluster is to be reached through a proxy.
pub fn names_a_proxy(cluster: &Cluster) -> bool {
    let proxy = cluster.proxy_url.as_deref();
    proxy.is_some_and(|proxy| !proxy.is_empty())
}

/// Returns the URL of the API server that a kubeconfig uses.
pub fn server(kubeconfig: &Kubeconfig) -> &str {
    in_use(kubeconfig)
        .and_then(|cluster| cluster.server.as_deref())
        .unwrap_or_default()
}

pub(crate) fn in_use(kubeconfig: &Kubeconfig) -> Option<&Cluster> {
    let current = kubeconfig.current_context.as_deref()?;
    let mut contexts = kubeconfig.contexts.iter();
    let context = contexts.find(|context| context.name == current)?;
    let name = &context.context.as_ref()?.cluster;
    let mut clusters = kubeconfig.clusters.iter();
    clusters
        .find(|cluster| cluster.name == *name)?
        .cluster
        .as_ref()
}

pub(crate) async fn config(kubeconfig: Kubeconfig) -> Result<Config, KubeconfigError> {
    let options = KubeConfigOptions::default();
    let mut config = Config::from_custom_kubeconfig(normalized(kubeconfig), &options).await?;
    take_proxy_out(&mut config);
    Ok(config)
}

/// Rewrites what kubectl accepts in a cluster and the library does not.
fn normalized(mut kubeconfig: Kubeconfig) -> Kubeconfig {
    let clusters = kubeconfig.clusters.iter_mut();
    for cluster in clusters.filter_map(|named| named.cluster.as_mut()) {
        if let Some(server) = cluster.server.as_mut().filter(|url| !url.contains("://")) {
            server.insert_str(0, "https://");
        }
        if let Some(server) = &mut cluster.server {
            remove_user_info(server);
        }
        if let Some(data) = &mut cluster.certificate_authority_data {
            data.retain(|character| !matches!(character, '\r' | '\n'));
        }
        cluster
            .certificate_authority_data
            .take_if(|data| data.is_empty());
        // A placeholder, removed after loading. The library then ignores the environment, where an unparsable proxy
        // would fail the whole kubeconfig.
        cluster.proxy_url = Some("http://nobody.invalid".to_owned());
    }
    kubeconfig
}

/// HTTP/2 allows no `user:password@` in a request, and the API server accepts no password.
fn remove_user_info(url: &mut String) {
    let start = url.find("://").map_or(0, |at| at + 3);
    let authority = url[start..].split('/').next().unwrap_or_default();
    if let Some(at) = authority.rfind('@') {
        url.drain(start..=start + at);
    }
}

/// A credential plugin may receive the cluster information, so the placeholder is removed there too.
fn take_proxy_out(config: &mut Config) {
    config.proxy_url = None;
    let AuthInfo { exec, .. } = &mut config.auth_info;
    if let Some(cluster) = exec.as_mut().and_then(|exec| exec.cluster.as_mut()) {
        cluster.proxy_url = None;
    }
}

fn of_config(error: &KubeconfigError) -> &'static str {
    match error {
        KubeconfigError::MissingClusterUrl | KubeconfigError::ParseClusterUrl(_) => {
            "the server of its cluster is not a valid URL"
        }
        KubeconfigError::LoadCertificateAuthority(_) | KubeconfigError::ParseCertificates(_) => {
            "certificate-authority-data is not a Base64-encoded PEM certificate"
        }
        _ => "it cannot be read",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(cluster: &str, user: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\n\
             contexts: [{{name: c, context: {{cluster: k, user: u}}}}]\n\
             clusters: [{{name: k, cluster: {{{cluster}}}}}]\n\
             users: [{{name: u, user: {{{user}}}}}]\n"
        )
    }

    fn kubeconfig(cluster: &str, user: &str) -> Kubeconfig {
        Kubeconfig::from_yaml(&text(cluster, user)).unwrap()
    }

    const SERVER: &str = "server: 'https://k.example.com'";

    /// Set when the proxy test runs as its own child process.
    const CHILD: &str = "PROXY_TEST_CHILD";

    async fn print_client_results() {
        tls_provider::install();
        let other = client(
            kubeconfig(SERVER, "token: t"),
            RateLimit::default(),
            WriteFence::default(),
        )
        .await
        .map(drop);
        println!("other cluster: {other:?}");
        match own_client(None).await {
            Ok(_) => println!("own cluster: Ok"),
            Err(error) => println!("own cluster: {error}"),
        }
    }

    /// Runs the proxy test in a child process and returns its output.
    #[allow(
        clippy::disallowed_methods,
        reason = "environment variables are shared by all tests of a process"
    )]
    fn with_environment(proxy: &str, kubeconfig: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubeconfig");
        std::fs::write(&path, kubeconfig).unwrap();
        let child = std::process::Command::new(std::env::current_exe().unwrap())
            .args([
                "--exact",
                "config::tests::cluster_clients_ignore_https_proxy",
            ])
            .arg("--nocapture")
            .env(CHILD, "1")
            .env("HTTPS_PROXY", proxy)
            .env("KUBECONFIG", &path)
            .output()
            .unwrap();
        assert!(child.status.success(), "{child:?}");
        let output = String::from_utf8(child.stdout).unwrap();
        assert!(output.contains(" 1 passed"), "no test ran: {output}");
        output
    }

    #[tokio::test]
    async fn cluster_clients_ignore_https_proxy() {
        if std::env::var_os(CHILD).is_some() {
            return print_client_results().await;
        }
        for proxy in [
            "http://proxy.example.com:3128",
            "socks5://p:1",
            "no address",
        ] {
            let output = with_environment(proxy, &text(SERVER, "token: t"));
            for cluster in ["other cluster: Ok", "own cluster: Ok"] {
                assert!(output.contains(cluster), "{proxy}: {output}");
            }
        }
        let proxied = text(&format!("{SERVER}, proxy-url: 'http://p:1'"), "token: t");
        let output = with_environment("", &proxied);
        assert!(
            output
                .contains("own cluster: the kubeconfig cannot be used: its cluster has proxy-url"),
            "{output}"
        );
    }

    #[tokio::test]
    async fn a_credential_plugin_receives_no_proxy_url() {
        let exec = "exec: {apiVersion: client.authentication.k8s.io/v1, command: /bin/true, \
                    provideClusterInfo: true}";
        let loaded = config(kubeconfig(SERVER, exec)).await.unwrap();
        let cluster_info = loaded.auth_info.exec.unwrap().cluster.unwrap();
        assert_eq!(
            cluster_info.server.as_deref(),
            Some("https://k.example.com")
        );
        assert_eq!(cluster_info.proxy_url, None);
    }

    #[test]
    fn a_proxy_url_in_the_kubeconfig_is_detected() {
        let own = kubeconfig(&format!("{SERVER}, proxy-url: 'http://p:1'"), "token: t");
        assert!(in_use(&own).is_some_and(names_a_proxy));
        assert!(!in_use(&kubeconfig(SERVER, "token: t")).is_some_and(names_a_proxy));
    }

    #[tokio::test]
    async fn an_invalid_kubeconfig_error_names_the_bad_field() {
        tls_provider::install();
        for (cluster, user, expected) in [
            (
                format!("{SERVER}, certificate-authority-data: hunter2!"),
                "token: t",
                "certificate-authority-data",
            ),
            (
                SERVER.to_owned(),
                "client-certificate-data: aHVudGVyMg==",
                "client-key-data",
            ),
            (
                SERVER.to_owned(),
                "client-certificate-data: aHVudGVyMg==, client-key-data: aHVudGVyMg==",
                "the client certificate is not",
            ),
        ] {
            let problem = client(
                kubeconfig(&cluster, user),
                RateLimit::default(),
                WriteFence::default(),
            )
            .await
            .err()
            .unwrap()
            .to_string();
            assert!(problem.contains(expected), "{problem}");
        }
    }

    #[tokio::test]
    async fn a_server_with_a_user_but_no_scheme_and_wrapped_base64_are_accepted() {
        let cluster =
            r#"server: 'u:p@k.example.com:6443', certificate-authority-data: "aHVu\ndGVy\n""#;
        let loaded = config(kubeconfig(cluster, "token: t")).await.unwrap();
        assert_eq!(loaded.cluster_url, "https://k.example.com:6443/");
    }

    #[tokio::test]
    async fn a_syntax_error_in_the_operators_kubeconfig_is_not_quoted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "users: [{name: u, user: {token: hunter2").unwrap();
        let error = own_client(Some(file.path())).await.err().unwrap();
        assert_eq!(
            error.to_string(),
            "--kubeconfig cannot be used: it does not parse as a kubeconfig"
        );
    }
}
