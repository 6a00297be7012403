//! The transport against a real API server, behind a forwarder that counts and cuts connections.

mod kubeconfigs;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::BoxStream;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, WatchEvent, WatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Config, ResourceExt};
use serde_json::json;
use testkit::watch_proxy::WatchProxy;
use testkit::{ControlPlane, Forwarder};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::WriteFence;

type Watch = BoxStream<'static, kube::Result<WatchEvent<ConfigMap>>>;

const TIMEOUT: Duration = Duration::from_secs(60);

fn runtime() -> Result<Runtime> {
    tls_provider::install();
    Ok(Builder::new_current_thread().enable_all().build()?)
}

async fn config(kubeconfig: &testkit::Kubeconfig) -> Result<Config> {
    let kubeconfig = Kubeconfig::from_yaml(&kubeconfig.text()?)?;
    let mut config =
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
    config.proxy_url = None;
    Ok(config)
}

async fn config_maps(config: &Config) -> Result<Api<ConfigMap>> {
    let client = super::builder(config, WriteFence::default()).await?.build();
    Ok(Api::namespaced(client, "default"))
}

async fn watch(api: &Api<ConfigMap>) -> Result<Watch> {
    let parameters = WatchParams::default().labels("test").disable_bookmarks();
    let events = tokio::time::timeout(TIMEOUT, api.watch(&parameters, "0")).await??;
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
    let event = tokio::time::timeout(TIMEOUT, watch.next()).await?;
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
        let direct = config_maps(&config).await?;
        config.cluster_url = forwarder.url().parse()?;
        let api = config_maps(&config).await?;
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
            while let Some(Ok(_)) = tokio::time::timeout(TIMEOUT, watch.next()).await? {}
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
        let api = config_maps(&config(proxy.kubeconfig()).await?).await?;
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
        let api = config_maps(&config).await?;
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
        let event = tokio::time::timeout(TIMEOUT * 2, watch.next()).await?;
        assert!(matches!(event, Some(Err(_))), "{event:?}");
        Ok(())
    })
}

/// Forwards connections. Those that are open when `silence` is cancelled stay open and carry nothing more.
async fn relay(listener: TcpListener, server: String, silence: CancellationToken) -> Result<()> {
    let mut connections = JoinSet::new();
    loop {
        let mut near = listener.accept().await?.0;
        let mut far = TcpStream::connect(&server).await?;
        let silence = if silence.is_cancelled() {
            CancellationToken::new()
        } else {
            silence.clone()
        };
        connections.spawn(async move {
            let copy = tokio::io::copy_bidirectional(&mut near, &mut far);
            if silence.run_until_cancelled(copy).await.is_none() {
                std::future::pending::<()>().await;
            }
        });
    }
}

#[test]
fn dead_pooled_connections_fail_only_one_request() -> Result<()> {
    let control_plane = ControlPlane::start()?;
    runtime()?.block_on(async {
        let mut config = config(control_plane.admin()).await?;
        let server = config.cluster_url.authority().context("no address")?;
        let (server, listener) = (server.to_string(), TcpListener::bind("127.0.0.1:0").await?);
        config.cluster_url = format!("https://{}", listener.local_addr()?).parse()?;
        let (silence, mut tasks) = (CancellationToken::new(), JoinSet::new());
        tasks.spawn(relay(listener, server, silence.clone()));
        let api = config_maps(&config).await?;
        let open_several = || try_join_all((0..4).map(|_| api.get_opt("none")));
        open_several().await?;

        // A caller with a shorter timeout gives up while the other connections are still pooled.
        silence.cancel();
        let abandoned = tokio::time::timeout(Duration::from_secs(3), api.get_opt("none")).await;
        assert!(abandoned.is_err());
        open_several().await.map(drop).map_err(Into::into)
    })
}

#[test]
fn a_request_without_a_response_times_out() -> Result<()> {
    runtime()?.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut config = Config::new(format!("http://{}", listener.local_addr()?).parse()?);
        config.connect_timeout = None;
        tokio::time::pause();
        let error = config_maps(&config).await?.get("any").await.unwrap_err();
        assert!(error.to_string().contains("timed out after"), "{error}");
        Ok(())
    })
}

#[test]
fn a_closed_fence_stops_every_write_and_no_read() -> Result<()> {
    struct Lease(AtomicBool);
    impl model::Fence for Lease {
        fn allows_push(&self) -> bool {
            self.0.load(Ordering::SeqCst)
        }
    }
    let control_plane = ControlPlane::start()?;
    runtime()?.block_on(async {
        let lease = Arc::new(Lease(AtomicBool::new(true)));
        let config = config(control_plane.admin()).await?;
        let client = super::builder(&config, WriteFence::new(lease.clone()))
            .await?
            .build();
        let api: Api<ConfigMap> = Api::namespaced(client, "default");
        create(&api, "first", 1).await?;
        let before = api.get("first").await?;

        lease.0.store(false, Ordering::SeqCst);
        let patch = Patch::Merge(json!({"data": {"text": "late"}}));
        let (patching, deleting) = (PatchParams::default(), DeleteParams::default());
        let (created, patched, deleted) = tokio::join!(
            create(&api, "second", 1),
            api.patch("first", &patching, &patch),
            api.delete("first", &deleting),
        );
        assert!(created.is_err() && deleted.is_err());
        assert!(patched.unwrap_err().to_string().contains("Lease"));
        assert_eq!(api.get("first").await?, before);
        assert_eq!(api.get_opt("second").await?, None);

        // A write waits for a renewal.
        let renew = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            lease.0.store(true, Ordering::SeqCst);
        };
        tokio::join!(create(&api, "second", 1), renew).0
    })
}
