//! The token bucket behind `spec.client.qps` and `spec.client.burst` of a KubeProvider.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use crds::KubeProvider;
use tokio::time::{Instant, Sleep, sleep_until};
use tower::{Layer, Service};

/// Allows `burst` requests at once and `qps` a second in the long run. A watch is one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimit {
    qps: u32,
    burst: u32,
}

impl Default for RateLimit {
    fn default() -> Self {
        Self { qps: 20, burst: 30 }
    }
}

impl RateLimit {
    pub fn of(provider: &KubeProvider) -> Self {
        let default = Self::default();
        let client = provider.spec.client.as_ref();
        let positive = |number: i32| number.max(1).unsigned_abs();
        Self {
            qps: client
                .and_then(|client| client.qps)
                .map_or(default.qps, positive),
            burst: client
                .and_then(|client| client.burst)
                .map_or(default.burst, positive),
        }
    }
}

impl<S> Layer<S> for RateLimit {
    type Service = RateLimited<S>;

    fn layer(&self, inner: S) -> Self::Service {
        let interval = Duration::from_secs(1) / self.qps;
        RateLimited {
            inner,
            interval,
            headroom: interval.saturating_mul(self.burst - 1),
            full_at: Instant::now(),
            wait: None,
        }
    }
}

/// A service that is ready only while its bucket has a token.
pub struct RateLimited<S> {
    inner: S,
    /// The time in which one token is refilled.
    interval: Duration,
    /// The time in which all tokens but one are refilled.
    headroom: Duration,
    /// When the bucket is full again.
    full_at: Instant,
    wait: Option<Pin<Box<Sleep>>>,
}

impl<S: Service<R>, R> Service<R> for RateLimited<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        if let Some(wait) = &mut self.wait {
            ready!(wait.as_mut().poll(context));
            self.wait = None;
        }
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: R) -> S::Future {
        let now = Instant::now();
        self.full_at = self.full_at.max(now) + self.interval;
        let shortfall = (self.full_at - now).saturating_sub(self.headroom);
        if !shortfall.is_zero() {
            self.wait = Some(Box::pin(sleep_until(now + shortfall)));
        }
        self.inner.call(request)
    }
}

#[cfg(test)]
mod tests {
    use tower::ServiceExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_burst_passes_at_once_and_the_rest_at_the_rate() {
        let clock = tower::service_fn(|()| async { Ok::<_, ()>(Instant::now()) });
        let mut limited = RateLimit { qps: 2, burst: 3 }.layer(clock);
        for _ in 0..2 {
            let start = Instant::now();
            let mut sent = Vec::new();
            for _ in 0..5 {
                let at = limited.ready().await.unwrap().call(()).await.unwrap();
                sent.push((at - start).as_millis() / 100);
            }
            assert_eq!(
                sent,
                [0, 0, 0, 5, 10],
                "tenths of a second on the paused clock"
            );
            tokio::time::sleep(Duration::from_secs(60)).await;
        }
    }
}
