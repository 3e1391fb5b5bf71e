//! The rules for disks that are nearly full, filling up, or too slow.

use protocol::disk_saturation::DiskSaturation;
use protocol::ids::NodeId;

use super::Warning;
use crate::wording::{counted, size};

/// The percentage of free space below which the rule warns. This leaves hours to react, even if a
/// topic suddenly grows.
const FREE_PERCENT_LOW: u128 = 10;
/// The percentage of free space below which a burst of writes or a compaction may fill the disk and
/// stop the broker.
const FREE_PERCENT_MIN: u128 = 2;
/// The saturation from which the rule warns. A disk at its limit reaches it within ten seconds.
const SATURATION_PERCENT_HIGH: u8 = 60;

/// A log directory and its file system.
#[derive(Clone, Debug)]
pub struct Disk {
    /// The broker.
    pub broker: NodeId,
    /// The path of the log directory.
    pub path: String,
    /// The size of the file system.
    pub total_bytes: u64,
    /// The free space on the file system.
    pub usable_bytes: u64,
    /// The sustained growth of the logs after retention, if they grow.
    pub growth_bytes_per_day: Option<u64>,
    /// See [`DiskSaturation`].
    pub saturation_percent: u8,
}

impl Disk {
    /// Warns of a lack of space, or else of a lack of speed.
    pub fn warning(&self) -> Option<Warning> {
        self.space_warning().or_else(|| self.speed_warning())
    }

    fn speed_warning(&self) -> Option<Warning> {
        let percent = self.saturation_percent;
        if percent < SATURATION_PERCENT_HIGH {
            return None;
        }
        let slow = DiskSaturation::SLOW_SYNC.as_millis();
        let detail = format!(
            "the disk limits the producers: {percent} % of the time, records wait more than {slow} ms for a sync"
        );
        let advice = "give the disk more IOPS or bandwidth (`sapwood cluster plan` estimates both), add a disk, or let producers compress";
        Some(Warning::new(Self::subject(self.broker, &self.path), detail, advice))
    }

    /// Warns if little space is free, or if the logs will use up the free space within a day.
    fn space_warning(&self) -> Option<Warning> {
        let percent = self.free_percent();
        let mut detail = self.free_space();
        match self.growth_bytes_per_day.filter(|growth| *growth > self.usable_bytes) {
            Some(growth) => {
                let hours = (u128::from(self.usable_bytes) * 24).div_ceil(growth.into()).max(1);
                let hours = counted(hours as usize, "hour");
                let hourly = size(growth / 24);
                detail += &format!(
                    " and the logs grow by {hourly} per hour: the disk will be full within {hours}"
                );
            }
            None if percent < FREE_PERCENT_LOW => {}
            None => return None,
        }
        let advice = format!(
            "`sapwood topic usage` shows the largest topics: reduce retention.ms, trim topics, or give broker {} a larger disk",
            self.broker
        );
        let subject = Self::subject(self.broker, &self.path);
        Some(Warning::new(subject, detail, advice).critical_if(percent < FREE_PERCENT_MIN))
    }

    /// Names a log directory.
    pub fn subject(broker: NodeId, path: &str) -> String {
        format!("log dir {path} of broker {broker}")
    }

    /// Describes the free space.
    pub fn free_space(&self) -> String {
        let usable = size(self.usable_bytes);
        let total = size(self.total_bytes);
        format!("{usable} of {total} is free ({} %)", self.free_percent())
    }

    /// Some file systems report a size of zero, which means that they have no limit.
    fn free_percent(&self) -> u128 {
        (u128::from(self.usable_bytes) * 100).checked_div(self.total_bytes.into()).unwrap_or(100)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warning(usable_bytes: u64, growth_bytes_per_day: Option<u64>) -> Option<Warning> {
        let broker = NodeId(1);
        let path = "/data".into();
        let total_bytes = 1000 << 30;
        Disk {
            broker,
            path,
            total_bytes,
            usable_bytes,
            growth_bytes_per_day,
            saturation_percent: 0,
        }
        .warning()
    }

    #[test]
    fn a_disk_is_reported_before_it_is_full() {
        let is_critical = |usable| warning(usable, None).map(|warning| warning.is_critical);
        assert_eq!(is_critical(100 << 30), None);
        assert_eq!(is_critical((100 << 30) - 1), Some(false));
        assert_eq!(is_critical(20 << 30), Some(false));
        assert_eq!(is_critical((20 << 30) - 1), Some(true));
        assert_eq!(is_critical(0), Some(true));
    }

    #[test]
    fn growth_is_reported_if_it_fills_the_disk_within_a_day() {
        assert_eq!(warning(480 << 30, Some(480 << 30)), None);
        let detail = warning(480 << 30, Some(2400 << 30)).expect("a warning").detail;
        assert!(detail.ends_with("100.0 GiB per hour: the disk will be full within 5 hours"));
    }
}
