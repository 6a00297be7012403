//! Watches against a real API server, behind a forwarder that counts and cuts connections.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::BoxStream;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{PostParams, WatchEvent, WatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Config, ResourceExt};
use serde_json::json;
use testkit::watch_proxy::WatchProxy;
use testkit::{ControlPlane, Forwarder};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

type Watch = BoxStream<'static, kube::Result<WatchEvent<ConfigMap>>>;

const PATIENCE: Duration = Duration::from_secs(60);

fn runtime() -> Result<Runtime> {
    let _installed = rustls::crypto::ring::default_provider().install_default();
    Ok(Builder::new_current_thread().enable_all().build()?)
}

async fn config(kubeconfig: &testkit::Kubeconfig) -> Result<Config> {
    let kubeconfig = Kubeconfig::from_yaml(&kubeconfig.text()?)?;
    let mut config =
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
    config.proxy_url = None;
    Ok(config)
}

fn config_maps(config: &Config) -> Result<Api<ConfigMap>> {
    Ok(Api::namespaced(super::builder(config)?.build(), "default"))
}

async fn watch(api: &Api<ConfigMap>) -> Result<Watch> {
    let parameters = WatchParams::default().labels("test").disable_bookmarks();
    let events = tokio::time::timeout(PATIENCE, api.watch(&parameters, "0")).await??;
    Ok(events.boxed())
}

async fn create(api: &Api<ConfigMap>, name: &str, bytes: usize) -> Result<()> {
    let object = serde_json::from_value(json!({
        "metadata": {"name": name, "labels": {"test": ""}}, "data": {"text": "x".repeat(bytes)},
    }))?;
    api.create(&PostParams::default(), &object).await?;
    Ok(())
}

async fn added(watch: &mut Watch) -> Result<String> {
    let event = tokio::time::timeout(PATIENCE, watch.next()).await?;
    match event.context("the watch ended")?? {
        WatchEvent::Added(object) => Ok(object.name_any()),
        other => bail!("unexpected event: {other:?}"),
    }
}

#[test]
fn watches_share_connections_without_stalling_each_other() -> Result<()> {
    let control_plane = ControlPlane::builder()
        .api_server_flag("--http2-max-streams-per-connection=10")
        .start()?;
    let forwarder = Forwarder::to(&control_plane.url())?;
    runtime()?.block_on(async {
        let mut config = config(control_plane.admin()).await?;
        let direct = config_maps(&config)?;
        config.cluster_url = forwarder.url().parse()?;
        let api = config_maps(&config)?;
        let mut watches = try_join_all((0..25).map(|_| watch(&api))).await?;

        // While one watch is read, the windows of the others are full.
        for name in ["first", "second"] {
            create(&direct, name, 600_000).await?;
        }
        for watch in &mut watches {
            assert_eq!(added(watch).await?, "first");
            assert_eq!(added(watch).await?, "second");
        }

        // Closed watches free their streams.
        watches.drain(..5).for_each(drop);
        watches.extend(try_join_all((0..10).map(|_| watch(&api))).await?);
        assert_eq!(forwarder.cut(), 3, "connections for 30 watches");

        // Broken connections are replaced, although their watches are still held.
        for watch in &mut watches {
            while let Some(Ok(_)) = tokio::time::timeout(PATIENCE, watch.next()).await? {}
        }
        assert!(watch(&api).await.is_err());
        forwarder.repair();
        added(&mut watch(&api).await?).await.map(drop)
    })
}

#[test]
fn a_server_without_http2_is_watched_too() -> Result<()> {
    let control_plane = ControlPlane::start()?;
    let admin = control_plane.as_admin()?;
    admin.run(&["create", "serviceaccount", "reader"])?;
    let binding = "create clusterrolebinding reader --clusterrole=cluster-admin --serviceaccount=default:reader";
    admin.run(&Vec::from_iter(binding.split(' ')))?;
    let token = admin.run(&["create", "token", "reader"])?;
    let proxy = WatchProxy::start(&control_plane, token.trim())?;
    runtime()?.block_on(async {
        let api = config_maps(&config(proxy.kubeconfig()).await?)?;
        let mut watches = try_join_all([watch(&api), watch(&api)]).await?;
        create(&api, "first", 1).await?;
        for watch in &mut watches {
            assert_eq!(added(watch).await?, "first");
        }
        Ok(())
    })
}

#[test]
fn a_connection_that_falls_silent_fails_its_watch() -> Result<()> {
    let control_plane = ControlPlane::start()?;
    runtime()?.block_on(async {
        let mut config = config(control_plane.admin()).await?;
        let server = config.cluster_url.authority().context("no address")?;
        let mut server = TcpStream::connect(server.as_str()).await?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        config.cluster_url = format!("https://{}", listener.local_addr()?).parse()?;
        let api = config_maps(&config)?;
        // Both sockets stay open, but bytes are forwarded only until the watch has started.
        let mut client = None;
        let forward = async {
            let client = client.insert(listener.accept().await?.0);
            tokio::io::copy_bidirectional(client, &mut server).await
        };
        let mut watch = tokio::select! {
            watch = watch(&api) => watch?,
            ended = forward => bail!("the connection ended: {ended:?}"),
        };
        let event = tokio::time::timeout(PATIENCE * 2, watch.next()).await?;
        assert!(matches!(event, Some(Err(_))), "{event:?}");
        Ok(())
    })
}
