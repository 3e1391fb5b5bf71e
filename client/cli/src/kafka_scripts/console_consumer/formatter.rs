//! Formatters, which print records.

use client::consumer::Record;
use protocol::batch::TimestampType;

use super::coordinator::RecordKinds;
use super::deserializer::Deserializer;
use crate::kafka_scripts::{JavaException, Output, Properties};

const PACKAGES: [&str; 2] = ["org.apache.kafka.tools.consumer.", "kafka.tools."];

/// A formatter, selected by its class name.
#[derive(Debug)]
pub(super) enum Formatter {
    /// Prints the columns that the properties select.
    Default(Columns),
    /// Prints nothing.
    NoOp,
    /// Prints coordinator records of these kinds.
    Coordinator(RecordKinds),
}

impl Formatter {
    /// Creates the formatter with this class name. If the class is unknown, returns its name as the
    /// message of a usage error.
    pub(super) fn new(
        class: &str,
        properties: &Properties,
        output: &mut Output,
    ) -> Result<Self, String> {
        let name = PACKAGES.iter().find_map(|package| class.strip_prefix(package));
        match name {
            // LoggingMessageFormatter also logs each record, but at a level that the tools do not
            // show.
            Some("DefaultMessageFormatter" | "LoggingMessageFormatter") => {
                Ok(Self::Default(Columns::new(properties, output)))
            }
            Some("NoOpMessageFormatter") => Ok(Self::NoOp),
            Some("OffsetsMessageFormatter") => Ok(Self::Coordinator(RecordKinds::Offsets)),
            Some("GroupMetadataMessageFormatter") => Ok(Self::Coordinator(RecordKinds::Groups)),
            Some("TransactionLogMessageFormatter") => {
                Ok(Self::Coordinator(RecordKinds::Transactions))
            }
            Some("ShareGroupMessageFormatter") => Ok(Self::Coordinator(RecordKinds::ShareGroups)),
            Some("group.share.ShareGroupStateMessageFormatter") => {
                Ok(Self::Coordinator(RecordKinds::ShareStates))
            }
            _ => Err(class.to_owned()),
        }
    }

    /// Prints a record. `delivery` counts its deliveries to a share group.
    pub(super) fn print(
        &self,
        record: &Record,
        delivery: Option<i16>,
        output: &mut Output,
    ) -> Result<(), JavaException> {
        match self {
            Self::Default(columns) => columns.print(record, delivery, output),
            Self::NoOp => Ok(()),
            Self::Coordinator(kinds) => kinds.print(record, output),
        }
    }
}

/// The columns of the default formatter.
#[derive(Debug)]
pub(super) struct Columns {
    timestamp: bool,
    key: bool,
    offset: bool,
    delivery: bool,
    epoch: bool,
    partition: bool,
    headers: bool,
    value: bool,
    key_separator: Vec<u8>,
    line_separator: Vec<u8>,
    headers_separator: Vec<u8>,
    null_literal: Vec<u8>,
    key_deserializer: Option<Deserializer>,
    value_deserializer: Option<Deserializer>,
    headers_deserializer: Option<Deserializer>,
}

impl Columns {
    fn new(properties: &Properties, output: &mut Output) -> Self {
        let is_on = |key, default: bool| {
            let text = properties.get(key);
            text.map_or(default, |text| text.trim().eq_ignore_ascii_case("true"))
        };
        let bytes = |key, default: &str| properties.get(key).unwrap_or(default).as_bytes().to_vec();
        let mut deserializer = |key| {
            let class = properties.get(key)?;
            let known = Deserializer::of(class);
            if known.is_none() {
                let what = "ERROR Unable to instantiate a deserializer from";
                output.error(format!("{what} {class}"));
            }
            known
        };
        Self {
            timestamp: is_on("print.timestamp", false),
            key: is_on("print.key", false),
            offset: is_on("print.offset", false),
            delivery: is_on("print.delivery", false),
            epoch: is_on("print.epoch", false),
            partition: is_on("print.partition", false),
            headers: is_on("print.headers", false),
            value: is_on("print.value", true),
            key_separator: bytes("key.separator", "\t"),
            line_separator: bytes("line.separator", "\n"),
            headers_separator: bytes("headers.separator", ","),
            null_literal: bytes("null.literal", "null"),
            key_deserializer: deserializer("key.deserializer"),
            value_deserializer: deserializer("value.deserializer"),
            headers_deserializer: deserializer("headers.deserializer"),
        }
    }

    fn print(
        &self,
        record: &Record,
        delivery: Option<i16>,
        output: &mut Output,
    ) -> Result<(), JavaException> {
        let mut line = Vec::new();
        let columns = self.columns(record, delivery)?;
        let last = columns.len().saturating_sub(1);
        for (number, column) in columns.into_iter().enumerate() {
            line.extend(column);
            let separator = if number == last { &self.line_separator } else { &self.key_separator };
            line.extend(separator);
        }
        output.bytes(&line);
        Ok(())
    }

    fn columns(
        &self,
        record: &Record,
        delivery: Option<i16>,
    ) -> Result<Vec<Vec<u8>>, JavaException> {
        let mut columns = Vec::new();
        if self.timestamp {
            columns.push(timestamp(record).into_bytes());
        }
        if self.partition {
            columns.push(format!("Partition:{}", record.partition.partition).into_bytes());
        }
        if self.offset {
            columns.push(format!("Offset:{}", record.offset).into_bytes());
        }
        if self.delivery {
            columns.push(
                format!(
                    "Delivery:{}",
                    delivery.map_or("NOT_PRESENT".into(), |count| count.to_string())
                )
                .into_bytes(),
            );
        }
        if self.epoch {
            // Kafka's tool does not pass the leader epoch to the formatter.
            columns.push(b"Epoch:NOT_PRESENT".to_vec());
        }
        if self.headers {
            columns.push(self.headers(record)?);
        }
        if self.key {
            columns.push(self.shown(self.key_deserializer, record.key.as_deref())?);
        }
        if self.value {
            columns.push(self.shown(self.value_deserializer, record.value.as_deref())?);
        }
        Ok(columns)
    }

    fn headers(&self, record: &Record) -> Result<Vec<u8>, JavaException> {
        if record.headers.is_empty() {
            return Ok(b"NO_HEADERS".to_vec());
        }
        let mut column = Vec::new();
        for (number, header) in record.headers.iter().enumerate() {
            if number > 0 {
                column.extend(&self.headers_separator);
            }
            column.extend(&header.key);
            column.push(b':');
            column.extend(self.shown(self.headers_deserializer, header.value.as_deref())?);
        }
        Ok(column)
    }

    fn shown(
        &self,
        with: Option<Deserializer>,
        bytes: Option<&[u8]>,
    ) -> Result<Vec<u8>, JavaException> {
        let bytes = bytes.unwrap_or(&self.null_literal);
        match with {
            None => Ok(bytes.to_vec()),
            Some(deserializer) => Ok(deserializer.show(bytes)?.into_bytes()),
        }
    }
}

fn timestamp(record: &Record) -> String {
    let kind = match record.timestamp_type {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    };
    format!("{kind}:{}", record.timestamp)
}
