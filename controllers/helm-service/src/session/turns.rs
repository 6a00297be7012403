//! The turns of one release at the renderer. A limit of time fails one for a transient reason, so that the edit waits.

use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};

use helm::Failure;
use helm_runner::Renderer;
use model::{IssueKind, Namespace};

use super::{OUTPUT, busy};
use crate::overruns::{Overrun, Render};
use crate::{Service, within_node_limit};

pub(crate) struct Turns {
    pub(crate) service: Arc<Service>,
    pub(crate) tenant: Namespace,
    /// Until when it waits for the renderer.
    pub(crate) deadline: Instant,
    pub(crate) waker: Option<Waker>,
    /// The time that its turns have taken, without the waits for them.
    pub(crate) spent: Duration,
    /// The render that has exceeded its limit.
    pub(crate) overrun: Option<Arc<Overrun>>,
}

impl Turns {
    pub(crate) fn render(&mut self, render: Render<'_>) -> Result<String, Failure> {
        if let Some(overrun) = self.service.overruns.find(render) {
            let failure = overrun.repeat(&self.service.queue, self.waker.as_ref());
            self.overrun = Some(overrun);
            return Err(failure);
        }
        let output = self.take(|renderer| {
            let output = renderer.render(render.chart, render.request, render.capabilities);
            let output = output.map_err(|mut failure| {
                render.request.explain(render.chart, &mut failure);
                failure
            });
            within_node_limit(OUTPUT, output?)
        });
        output.inspect_err(|failure| {
            if failure.issue == IssueKind::HelmTimeLimit {
                self.overrun = Some(self.service.overruns.add(render, failure.clone()));
            }
        })
    }

    pub(crate) fn take<T>(
        &mut self,
        work: impl FnOnce(&mut Renderer) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let queue = &self.service.queue;
        let turn = queue.in_turn(&self.tenant, self.deadline, |renderer| {
            (Instant::now(), work(renderer))
        });
        let Some((started, result)) = turn else {
            queue.wake_when_idle(self.waker.as_ref());
            return Err(busy());
        };
        self.spent += started.elapsed();

        result.map_err(|mut failure| {
            // Helm's error may repeat a password. The search only needs to know that there was one.
            failure.output.iter_mut().for_each(String::clear);
            if failure.issue == IssueKind::HelmChartUnavailable {
                failure.remedy = "check the chart with `helm package`".to_owned();
            }
            failure
        })
    }
}
