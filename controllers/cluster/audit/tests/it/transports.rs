use std::ops::Range;
use std::time::Duration;

use attribution::Fact;
use attribution::event::{Routing, read_list};
use audit::Transport;
use audit::transport::{MemoryTransport, RedisTransport};
use model::Secret;
use redis_client::RedisSettings;
use testkit::redis::{PASSWORD, Redis};

use crate::{SECRET_VALUE, created, event_list};

const KEY: &str = "test:author:v3:facts";

fn facts(numbers: Range<usize>) -> Vec<Fact> {
    let events: Vec<_> = numbers.map(|n| created(&format!("s{n}"))).collect();
    let body = event_list(&events);
    let mapping = attribution::AuthorMapping::default();
    let events = read_list(&body, Routing::Named("r"), 1, &mapping).unwrap();
    events.map(|event| event.fact.unwrap()).collect()
}

pub(crate) fn settings(redis: &Redis) -> RedisSettings {
    RedisSettings {
        address: redis.address(),
        username: String::new(),
        password: Some(Secret::new(PASSWORD.to_owned())),
        database: 0,
        key_prefix: "test".to_owned(),
        tls: false,
        ca: None,
    }
}

async fn read(transport: &dyn Transport, count: usize) -> Vec<Fact> {
    let mut facts = Vec::new();
    while facts.len() < count {
        let batch = transport.read().await.unwrap();
        assert!(!batch.facts.is_empty(), "{} of {count}", facts.len());
        facts.extend(batch.facts);
    }
    facts
}

/// Checks the contract that all transports share.
async fn check_contract(transport: &dyn Transport) {
    assert_eq!(transport.read().await.unwrap().facts, []);
    transport.append(&facts(0..1)).await.unwrap();
    transport.append(&facts(1..200)).await.unwrap();
    assert_eq!(read(transport, 200).await, facts(0..200));
    let more = facts(200..201);
    let (early, appended) = tokio::join!(transport.read(), transport.append(&more));
    appended.unwrap();
    // On a loaded machine the waiting read may have timed out first.
    let mut found = early.unwrap().facts;
    found.extend(transport.read().await.unwrap().facts);
    assert_eq!(found, more);
}

#[tokio::test]
async fn memory_delivers_facts_in_order() {
    check_contract(&MemoryTransport::default()).await;
}

#[tokio::test]
async fn redis_delivers_facts_in_order_over_tls_with_a_password() {
    tls_provider::install();
    let redis = Redis::start().unwrap();
    let mut tls = RedisSettings {
        address: redis.tls_address(),
        tls: true,
        ..settings(&redis)
    };
    let untrusted = RedisTransport::new(&tls, Duration::from_secs(600)).unwrap();
    assert!(untrusted.read().await.is_err());
    tls.ca = Some(redis.authority().into());
    check_contract(&RedisTransport::new(&tls, Duration::from_secs(600)).unwrap()).await;

    let stored = redis.run(&["XRANGE", KEY, "-", "+"]).unwrap();
    assert!(stored.contains("ann") && !stored.contains(SECRET_VALUE));
    let ttl: i64 = redis.run(&["TTL", KEY]).unwrap().trim().parse().unwrap();
    assert!(ttl > 0, "the stream expires");

    tls.password = Some(Secret::new("wrong-word".to_owned()));
    let refused = RedisTransport::new(&tls, Duration::from_secs(600))
        .unwrap()
        .read()
        .await
        .unwrap_err();
    assert!(!refused.to_string().contains("wrong-word"), "{refused}");
}

#[tokio::test]
async fn redis_serves_a_later_reader_skips_garbage_and_survives_a_restart() {
    let mut redis = Redis::start().unwrap();
    let writer = RedisTransport::new(&settings(&redis), Duration::from_secs(600)).unwrap();
    writer.append(&facts(0..2)).await.unwrap();
    redis.run(&["XADD", KEY, "*", "facts", "{"]).unwrap();
    let reader = RedisTransport::new(&settings(&redis), Duration::from_secs(600)).unwrap();
    let batch = reader.read().await.unwrap();
    assert_eq!((batch.facts, batch.undecodable), (facts(0..2), 1));

    redis.stop();
    let error = reader.read().await.unwrap_err();
    assert!(error.to_string().contains(&redis.address()), "{error}");
    redis.restart().unwrap();
    writer.append(&facts(2..3)).await.unwrap();
    assert_eq!(read(&reader, 1).await, facts(2..3));
}
