//! The definition of a metric.

/// The type of a metric, in Prometheus' terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A value that only increases.
    Counter,
    /// A value that can go up and down.
    Gauge,
    /// The distribution of durations, in buckets.
    Histogram,
    /// Quantiles of recent values. Native metrics do not use it, because quantiles cannot be summed
    /// over brokers.
    Summary,
    /// The type is not specified.
    Untyped,
}

impl MetricKind {
    /// Returns the word in a `# TYPE` line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
            Self::Summary => "summary",
            Self::Untyped => "untyped",
        }
    }
}

/// A set of metric names that existing dashboards use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Compat {
    /// The JMX exporter's names of Kafka's own metrics, with the rules that Strimzi ships.
    Jmx,
    /// The names of kafka_exporter.
    Exporter,
}

impl Compat {
    /// Both sets.
    pub const ALL: &'static [Self] = &[Self::Jmx, Self::Exporter];

    /// Returns the sets that `metrics.compat` lists.
    pub fn named(names: &[String]) -> Vec<Self> {
        Self::ALL
            .iter()
            .copied()
            .filter(|compat| names.iter().any(|name| name == compat.name()))
            .collect()
    }

    /// Returns the name in `metrics.compat`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Jmx => "jmx",
            Self::Exporter => "exporter",
        }
    }
}

/// An alternative name of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Alias {
    /// The set that the name belongs to.
    pub compat: Compat,
    /// The name.
    pub name: &'static str,
    /// The names of the labels. If empty, the metric's labels are used.
    pub labels: &'static [&'static str],
    /// The type. If `None`, the metric's type is used.
    pub kind: Option<MetricKind>,
}

/// Creates a JMX exporter alias that keeps the native label names.
pub(super) const fn jmx(name: &'static str) -> Alias {
    Alias { compat: Compat::Jmx, name, labels: &[], kind: None }
}

/// Creates a JMX exporter alias with different label names.
pub(super) const fn jmx_as(name: &'static str, labels: &'static [&'static str]) -> Alias {
    Alias { compat: Compat::Jmx, name, labels, kind: None }
}

/// Creates a JMX exporter alias for a metric that the exporter reports as untyped.
pub(super) const fn jmx_untyped(name: &'static str) -> Alias {
    Alias { compat: Compat::Jmx, name, labels: &[], kind: Some(MetricKind::Untyped) }
}

/// Creates a kafka_exporter alias that keeps the native label names.
pub(super) const fn exporter(name: &'static str) -> Alias {
    Alias { compat: Compat::Exporter, name, labels: &[], kind: None }
}

/// Creates a kafka_exporter alias with different label names.
pub(super) const fn exporter_as(name: &'static str, labels: &'static [&'static str]) -> Alias {
    Alias { compat: Compat::Exporter, name, labels, kind: None }
}

/// A metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricDefinition {
    /// The native name, or another program's name for the metric if it has no native name.
    pub name: &'static str,
    /// The set that the name belongs to; `None` if it is native.
    pub family: Option<Compat>,
    /// The type.
    pub kind: MetricKind,
    /// The labels of the struct that the metric is in, such as the topic or listener.
    pub outer: &'static [&'static str],
    /// The labels that the metric adds, such as the API or reason.
    pub inner: &'static [&'static str],
    /// The alternative names.
    pub aliases: &'static [Alias],
    /// The description, in sentences.
    pub help: &'static str,
}

impl MetricDefinition {
    /// Returns all labels.
    pub fn labels(&self) -> impl Iterator<Item = &'static str> {
        self.outer.iter().chain(self.inner).copied()
    }
}

/// Defines a struct of counted metrics, with a field for each one.
macro_rules! counted {
    (
        $(#[doc = $about:expr])+
        $name:ident, $outer:expr;
        $(
            $(#[doc = $help:expr])+
            $field:ident: $type:ty = $metric:literal $(, $alias:expr)*;
        )+
    ) => {
        $(#[doc = $about])+
        #[derive(Debug, Default)]
        pub struct $name { $( $(#[doc = $help])+ pub $field: $type, )+ }

        impl $name {
            /// The definitions of these metrics, in the order of the fields.
            pub const DEFINITIONS: &'static [MetricDefinition] = &[
                $(MetricDefinition {
                    name: $metric,
                    family: None,
                    kind: <$type as Metric>::KIND,
                    outer: $outer,
                    inner: <$type as Metric>::LABELS,
                    aliases: &[$($alias),*],
                    help: concat!($($help),+),
                },)+
            ];

            /// Writes all metrics. `outer` holds the values of the struct's labels, such as the
            /// topic name.
            pub(in crate::telemetry) fn write(&self, outer: &[&str], page: &mut Page) {
                let mut rest = Self::DEFINITIONS.iter();
                $(self.$field.write(rest.next().expect("one for each field"), outer, page);)+
            }

            /// Returns the [total](Metric::total) of each metric.
            pub fn metric_totals(&self) -> Vec<u64> {
                vec![$(self.$field.total()),+]
            }

            /// Adds the counts of `other`, where they can be added.
            pub fn absorb(&self, other: &Self) {
                $(self.$field.absorb(&other.$field);)+
            }
        }
    };
}

/// Defines observed metrics: a constant for each one, and a list of all.
macro_rules! observed {
    (
        $(
            $(#[doc = $help:expr])+
            $name:ident: $kind:ident [$($label:literal),*] = $metric:literal $(, $alias:expr)*;
        )+
    ) => {
        $(
            $(#[doc = $help])+
            pub const $name: MetricDefinition = MetricDefinition {
                name: $metric,
                family: None,
                kind: MetricKind::$kind,
                outer: &[$($label),*],
                inner: &[],
                aliases: &[$($alias),*],
                help: concat!($($help),+),
            };
        )+

        /// All observed metrics, in the order of the document.
        pub const OBSERVED: &[MetricDefinition] = &[$($name,)+];
    };
}

/// Defines observed metrics that only have a name from another program.
macro_rules! jmx_only {
    (
        $(
            $(#[doc = $help:expr])+
            $name:ident: $kind:ident [$($label:literal),*] = $compat:ident $metric:literal;
        )+
    ) => {
        $(
            $(#[doc = $help])+
            pub const $name: MetricDefinition = MetricDefinition {
                name: $metric,
                family: Some(Compat::$compat),
                kind: MetricKind::$kind,
                outer: &[$($label),*],
                inner: &[],
                aliases: &[],
                help: concat!($($help),+),
            };
        )+

        /// All these metrics, in the order of the document.
        pub const JMX_ONLY: &[MetricDefinition] = &[$($name,)+];
    };
}

pub(super) use {counted, jmx_only, observed};
