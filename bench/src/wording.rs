//! Numbers as people read them.

pub(crate) use client::wording::grouped;

/// Formats a rate with three significant digits, such as `182,000 records/s`. Further digits would
/// only be noise.
pub(crate) fn records_per_second(rate: f64) -> String {
    let unit = 10f64.powf((rate.log10().floor() - 2.0).max(0.0));
    format!("{} records/s", grouped(((rate / unit).round() * unit) as u64))
}

/// Formats a number of milliseconds as `0.25 ms`, `3.1 ms`, `120 ms` or `1.5 s`.
pub(crate) fn time(ms: f64) -> String {
    match ms {
        ..0.995 => format!("{ms:.2} ms"),
        ..9.95 => format!("{ms:.1} ms"),
        ..999.5 => format!("{ms:.0} ms"),
        ..9_950.0 => format!("{:.1} s", ms / 1000.0),
        _ => format!("{:.0} s", ms / 1000.0),
    }
}

/// Formats a share, of which 1 is the whole, as `42%`.
pub(crate) fn percentage(share: f64) -> String {
    format!("{:.0}%", share * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_no_more_digits_than_a_person_needs() {
        assert_eq!(
            [0.0, 997.488, 181_519.3].map(records_per_second),
            ["0 records/s", "997 records/s", "182,000 records/s"]
        );
        assert_eq!(
            [0.254, 3.12, 9.97, 999.7, 15_000.0].map(time),
            ["0.25 ms", "3.1 ms", "10 ms", "1.0 s", "15 s"]
        );
    }
}
