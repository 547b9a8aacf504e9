//! Metrics that are sampled during a scrape instead of being kept in a registry.

use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

use crate::registry;

/// The type of a metric family.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Kind {
    /// A cumulative value.
    Counter,
    /// A current value.
    Gauge,
}

/// The body of a scrape. Families are encoded one at a time, in order; one without samples is omitted.
#[derive(Debug, Default)]
pub struct Text {
    encoded: String,
    current: MetricFamily,
}

/// The family that a [`Text`] is collecting samples for.
#[derive(Debug)]
pub struct Family<'a>(&'a mut MetricFamily);

impl Text {
    /// Starts a metric family.
    pub fn family(&mut self, name: &str, kind: Kind, help: &str) -> Family<'_> {
        self.flush();
        self.current.set_name(name.to_owned());
        self.current.set_help(help.to_owned());
        self.current.set_field_type(match kind {
            Kind::Counter => MetricType::COUNTER,
            Kind::Gauge => MetricType::GAUGE,
        });
        Family(&mut self.current)
    }

    /// Returns all families in the Prometheus text format.
    #[must_use]
    pub fn finish(mut self) -> String {
        self.flush();
        self.encoded
    }

    fn flush(&mut self) {
        let family = std::mem::take(&mut self.current);
        if !family.get_metric().is_empty() {
            self.encoded += &registry::encode(&[family]);
        }
    }
}

impl Family<'_> {
    /// Adds a sample, optionally with its Unix time in milliseconds.
    pub fn put(&mut self, labels: &[(&str, &str)], value: f64, timestamp_ms: Option<i64>) {
        let labels = labels.iter().map(|&(name, value)| {
            let mut pair = LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        });
        let mut metric = Metric::from_label(labels.collect());
        if self.0.get_field_type() == MetricType::COUNTER {
            let mut counter = Counter::default();
            counter.set_value(value);
            metric.set_counter(counter);
        } else {
            let mut gauge = Gauge::default();
            gauge.set_value(value);
            metric.set_gauge(gauge);
        }
        metric.set_timestamp_ms(timestamp_ms.unwrap_or_default());
        self.0.mut_metric().push(metric);
    }
}

#[cfg(test)]
mod tests;
