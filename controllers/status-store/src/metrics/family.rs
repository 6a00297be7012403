//! One metric family with a cap on its series.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prometheus::core::{Collector, Desc, Metric};
use prometheus::proto::{LabelPair, Metric as Sample, MetricFamily, MetricType};
use prometheus::{Histogram, HistogramOpts, IntCounter, IntGauge, Opts};

/// Maximum number of series per family. Further series share the overflow series.
pub const MAX_SERIES: usize = 15_000;

/// Label, with the value `true`, that marks the overflow series.
pub const OVERFLOW_LABEL: &str = "otel_metric_overflow";

/// The library requires a name and a help text for each series, and would keep a copy of the family's in each.
const UNNAMED: &str = "_";

/// Separates the label values in the key of a series. No UTF-8 text contains it.
const SEPARATOR: u8 = 0xff;

/// Definition of a metric family. The label count is part of the type, so a missing label is a compile error.
#[derive(Debug, Clone, Copy)]
pub struct FamilySpec<const N: usize> {
    /// The name without the product prefix.
    pub name: &'static str,
    /// The labels, in the order in which their values are given.
    pub labels: [&'static str; N],
    /// Help text.
    pub meaning: &'static str,
    /// Advice on when to act.
    pub act: &'static str,
}

/// A metric type that a family can contain.
pub trait FamilyKind: Metric + Sized + 'static {
    /// Extra construction parameters: the buckets for a histogram, otherwise nothing.
    type Shape: Clone + Send + Sync + 'static;

    /// The type in the exposition.
    const TYPE: MetricType;

    /// Creates one series. The family adds its name, help text and labels at collection time.
    ///
    /// # Errors
    /// Fails if the shape is invalid.
    fn build(shape: &Self::Shape) -> prometheus::Result<Self>;
}

impl FamilyKind for IntCounter {
    type Shape = ();
    const TYPE: MetricType = MetricType::COUNTER;
    fn build((): &()) -> prometheus::Result<Self> {
        Self::with_opts(Opts::new(UNNAMED, UNNAMED))
    }
}

impl FamilyKind for IntGauge {
    type Shape = ();
    const TYPE: MetricType = MetricType::GAUGE;
    fn build((): &()) -> prometheus::Result<Self> {
        Self::with_opts(Opts::new(UNNAMED, UNNAMED))
    }
}

impl FamilyKind for Histogram {
    /// The upper bounds of the buckets, in seconds where the family is about time.
    type Shape = &'static [f64];
    const TYPE: MetricType = MetricType::HISTOGRAM;
    fn build(buckets: &&'static [f64]) -> prometheus::Result<Self> {
        Self::with_opts(HistogramOpts::new(UNNAMED, UNNAMED).buckets(buckets.to_vec()))
    }
}

/// A metric family whose series are bounded. Cloning gives another handle to the same series.
#[derive(Clone)]
pub struct Family<M: FamilyKind, const N: usize> {
    inner: Arc<Inner<M, N>>,
}

struct Inner<M: FamilyKind, const N: usize> {
    spec: FamilySpec<N>,
    shape: M::Shape,
    desc: Desc,
    cap: usize,
    overflow: M,
    // A lock, because any thread may record and the cap must be checked atomically with the insertion. It is held for
    // one map operation. The library's own vectors are not used: they join label values without a separator, so the
    // pairs ("a", "bc") and ("ab", "c") would share one series.
    series: Mutex<Series<M>>,
}

struct Series<M> {
    by_labels: BTreeMap<Box<[u8]>, M>,
    overflowed: bool,
}

impl<M: FamilyKind, const N: usize> Family<M, N> {
    /// Makes a family that holds at most `cap` series.
    pub(super) fn new(
        spec: FamilySpec<N>,
        shape: M::Shape,
        cap: usize,
    ) -> prometheus::Result<Self> {
        let desc = Desc::new(
            spec.name.to_owned(),
            spec.meaning.to_owned(),
            spec.labels.map(str::to_owned).to_vec(),
            HashMap::new(),
        )?;
        let overflow = M::build(&shape)?;
        let series = Mutex::new(Series {
            by_labels: BTreeMap::new(),
            overflowed: false,
        });
        Ok(Self {
            inner: Arc::new(Inner {
                spec,
                shape,
                desc,
                cap,
                overflow,
                series,
            }),
        })
    }

    /// Returns the series with these label values, creating it if needed. At the cap, new label values get the overflow
    /// series.
    pub fn with(&self, values: [&str; N]) -> M {
        let mut series = self.series();
        let key = series_key(values);
        if let Some(known) = series.by_labels.get(&key) {
            return known.clone();
        }
        if series.by_labels.len() >= self.inner.cap {
            series.overflowed = true;
            return self.inner.overflow.clone();
        }
        let made = M::build(&self.inner.shape)
            .expect("because the overflow series was built from the same shape");
        series.by_labels.insert(key, made.clone());
        made
    }

    /// Removes the series of a deleted object.
    pub fn forget(&self, values: [&str; N]) {
        self.series().by_labels.remove(&series_key(values));
    }

    fn series(&self) -> MutexGuard<'_, Series<M>> {
        // A panic cannot leave the map half updated, so poisoning is ignored.
        self.inner
            .series
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl<M: FamilyKind, const N: usize> Collector for Family<M, N> {
    fn desc(&self) -> Vec<&Desc> {
        vec![&self.inner.desc]
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let series = self.series();
        let mut samples: Vec<Sample> = series
            .by_labels
            .iter()
            .map(|(values, metric)| {
                let names = self.inner.spec.labels.iter().copied();
                let values = values
                    .split(|byte| *byte == SEPARATOR)
                    .flat_map(str::from_utf8);
                labelled(metric.metric(), names.zip(values))
            })
            .collect();
        if series.overflowed {
            let label = std::iter::once((OVERFLOW_LABEL, "true"));
            samples.push(labelled(self.inner.overflow.metric(), label));
        }
        drop(series);
        vec![family_of(
            self.inner.spec.name,
            self.inner.spec.meaning,
            M::TYPE,
            samples,
        )]
    }
}

fn series_key<const N: usize>(values: [&str; N]) -> Box<[u8]> {
    values.map(str::as_bytes).join(&SEPARATOR).into()
}

/// Joins samples under one name.
pub(super) fn family_of(
    name: &str,
    meaning: &str,
    kind: MetricType,
    samples: Vec<Sample>,
) -> MetricFamily {
    let mut family = MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(meaning.to_owned());
    family.set_field_type(kind);
    family.set_metric(samples);
    family
}

/// Gives a sample its labels.
pub(super) fn labelled<'a>(
    mut sample: Sample,
    labels: impl Iterator<Item = (&'a str, &'a str)>,
) -> Sample {
    let pairs = labels.map(|(name, value)| {
        let mut pair = LabelPair::default();
        pair.set_name(name.to_owned());
        pair.set_value(value.to_owned());
        pair
    });
    sample.set_label(pairs.collect());
    sample
}

#[cfg(test)]
mod tests {
    use super::*;

    fn family(cap: usize) -> Family<IntCounter, 2> {
        let spec = FamilySpec {
            name: "things_total",
            labels: ["place", "outcome"],
            meaning: "things",
            act: "never",
        };
        Family::new(spec, (), cap).unwrap()
    }

    fn lines(family: &Family<IntCounter, 2>) -> Vec<String> {
        let text = prometheus::TextEncoder::new()
            .encode_to_string(&family.collect())
            .unwrap();
        text.lines()
            .filter(|line| !line.starts_with('#'))
            .map(str::to_owned)
            .collect()
    }

    #[test]
    fn a_series_keeps_its_own_count_and_its_labels_in_order() {
        let family = family(10);
        family.with(["b", "ok"]).inc();
        family.with(["a", "ok"]).inc_by(2);
        family.with(["b", "ok"]).inc();
        let expected = [
            "things_total{place=\"a\",outcome=\"ok\"} 2",
            "things_total{place=\"b\",outcome=\"ok\"} 2",
        ];
        assert_eq!(lines(&family), expected);
    }

    #[test]
    fn values_that_join_to_the_same_text_are_different_series() {
        let family = family(10);
        family.with(["a", "bc"]).inc();
        family.with(["ab", "c"]).inc_by(5);
        assert_eq!(lines(&family).len(), 2);
    }

    #[test]
    fn new_series_beyond_the_cap_share_an_overflow_series() {
        let family = family(2);
        family.with(["a", "ok"]).inc();
        family.with(["b", "ok"]).inc();
        assert_eq!(
            lines(&family).len(),
            2,
            "no overflow series before anything overflows"
        );
        for place in ["c", "d", "e"] {
            family.with([place, "ok"]).inc();
        }
        family.with(["a", "ok"]).inc();
        let expected = [
            "things_total{place=\"a\",outcome=\"ok\"} 2",
            "things_total{place=\"b\",outcome=\"ok\"} 1",
            "things_total{otel_metric_overflow=\"true\"} 3",
        ];
        assert_eq!(lines(&family), expected);
    }

    #[test]
    fn a_removed_series_frees_capacity() {
        let family = family(1);
        family.with(["a", "ok"]).inc();
        family.forget(["a", "ok"]);
        family.with(["b", "ok"]).inc();
        assert_eq!(
            lines(&family),
            ["things_total{place=\"b\",outcome=\"ok\"} 1"]
        );
    }

    #[test]
    fn two_threads_count_in_one_series() {
        let family = family(10);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| (0..100).for_each(|_| family.with(["a", "ok"]).inc()));
            }
        });
        assert_eq!(family.with(["a", "ok"]).get(), 400);
    }
}
