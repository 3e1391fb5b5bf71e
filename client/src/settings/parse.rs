//! Parsing values in Kafka's notation.

use std::time::Duration;

use super::invalid_value::{Choice, Integer, InvalidValue, Unit, Width};
use crate::consumer::{Assignor, Isolation};
use crate::offsets::OffsetAt;
use crate::producer::{Acks, Compression};

/// Parses a non-negative number of milliseconds.
pub(super) fn millis(text: &str) -> Result<Duration, InvalidValue> {
    duration(text, Width::Int, 0)
}

/// Parses a positive number of milliseconds.
pub(super) fn millis_from_one(text: &str) -> Result<Duration, InvalidValue> {
    duration(text, Width::Int, 1)
}

/// Parses a non-negative 64-bit number of milliseconds.
pub(super) fn long_millis(text: &str) -> Result<Duration, InvalidValue> {
    duration(text, Width::Long, 0)
}

/// Parses a number of bytes or a count.
pub(super) fn count(text: &str) -> Result<usize, InvalidValue> {
    Integer { unit: Unit::Count, width: Width::Int, least: 0 }.of(text).map(size)
}

/// Parses a positive count.
pub(super) fn count_from_one(text: &str) -> Result<usize, InvalidValue> {
    Integer { unit: Unit::Count, width: Width::Int, least: 1 }.of(text).map(size)
}

/// Parses a 64-bit number of bytes or a count.
pub(super) fn long_count(text: &str) -> Result<usize, InvalidValue> {
    Integer { unit: Unit::Count, width: Width::Long, least: 0 }.of(text).map(size)
}

impl Integer {
    fn of(self, text: &str) -> Result<u64, InvalidValue> {
        let number: i64 = text.parse().map_err(|_| InvalidValue::NotInteger(self))?;
        if number > self.width.most() {
            return Err(InvalidValue::TooLarge(self));
        }
        let number = u64::try_from(number).ok().filter(|_| number >= self.least);
        number.ok_or(InvalidValue::TooSmall(self))
    }
}

fn duration(text: &str, width: Width, least: i64) -> Result<Duration, InvalidValue> {
    Integer { unit: Unit::Milliseconds, width, least }.of(text).map(Duration::from_millis)
}

/// Converts a number to `usize`, saturating at the maximum.
fn size(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

pub(super) fn boolean(text: &str) -> Result<bool, InvalidValue> {
    match text.to_ascii_lowercase().as_str() {
        "true" => Ok(true),
        "false" => Ok(false),
        _ => Err(InvalidValue::NotBoolean),
    }
}

const ACKS: Choice = Choice { words: &["all", "-1", "0", "1"], advice: "0, 1 or all" };

pub(super) fn acks(text: &str) -> Result<Acks, InvalidValue> {
    match text {
        "0" => Ok(Acks::None),
        "1" => Ok(Acks::Leader),
        "all" | "-1" => Ok(Acks::All),
        _ => Err(InvalidValue::NotAChoice(ACKS)),
    }
}

const COMPRESSION: Choice = Choice {
    words: &["none", "gzip", "snappy", "lz4", "zstd"],
    advice: "none, gzip, snappy, lz4 or zstd",
};

pub(super) fn compression(text: &str) -> Result<Compression, InvalidValue> {
    Compression::from_name(text).ok_or(InvalidValue::NotAChoice(COMPRESSION))
}

const ISOLATION: Choice = Choice {
    words: &["read_committed", "read_uncommitted"],
    advice: "read_committed or read_uncommitted",
};

pub(super) fn isolation(text: &str) -> Result<Isolation, InvalidValue> {
    match text {
        "read_committed" => Ok(Isolation::ReadCommitted),
        "read_uncommitted" => Ok(Isolation::ReadUncommitted),
        _ => Err(InvalidValue::NotAChoice(ISOLATION)),
    }
}

const RESET: Choice =
    Choice { words: &["earliest", "latest", "none"], advice: "earliest, latest or none" };

/// Parses the offset reset policy. `None` makes a missing offset an error.
pub(super) fn reset(text: &str) -> Result<Option<OffsetAt>, InvalidValue> {
    match text {
        "earliest" => Ok(Some(OffsetAt::Start)),
        "latest" => Ok(Some(OffsetAt::End)),
        "none" => Ok(None),
        _ => Err(InvalidValue::NotAChoice(RESET)),
    }
}

/// Parses a list of assignors, by their names in the protocol or their Java class names.
pub(super) fn assignors(text: &str) -> Result<Vec<Assignor>, InvalidValue> {
    let one = |name: &str| {
        let class = name.rsplit('.').next().unwrap_or(name);
        let known = match class {
            "RangeAssignor" => Some(Assignor::Range),
            "RoundRobinAssignor" => Some(Assignor::RoundRobin),
            "CooperativeStickyAssignor" => Some(Assignor::CooperativeSticky),
            _ => Assignor::from_name(name),
        };
        known.ok_or(InvalidValue::UnknownClass)
    };
    text.split(',').map(|name| one(name.trim())).collect()
}

/// Accepts only the classic group protocol.
pub(super) fn classic(text: &str) -> Result<(), InvalidValue> {
    match text {
        "classic" => Ok(()),
        _ => Err(InvalidValue::Unsupported("only the classic protocol is supported")),
    }
}

/// Rejects custom partitioners, which are Java classes.
pub(super) fn no_partitioner(_: &str) -> Result<(), InvalidValue> {
    Err(InvalidValue::Unsupported(
        "only Java's default partitioner (murmur2) is supported; use -p to choose a partition",
    ))
}

/// Validates a security protocol.
pub(super) fn protocol(text: &str) -> Result<(), InvalidValue> {
    match text.to_ascii_uppercase().as_str() {
        "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL" => Ok(()),
        _ => Err(InvalidValue::Unsupported("expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")),
    }
}
