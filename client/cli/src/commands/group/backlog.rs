//! The lag of groups as a time, which only Sapwood reports.

use client::admin::Admin;
use protocol::extension::{Backlog, DescribeBacklogs};

use crate::output::{Cell, Column};

/// The time for which a broker reuses its last measurement, which lacks a group that has only just
/// committed.
const REUSED_FOR: std::time::Duration = std::time::Duration::from_secs(1);

/// The columns of [`backlog_cells`].
pub(crate) const BACKLOG_COLUMNS: [Column; 6] = [
    Column::text("trend").essential(),
    Column::number("oldest_unread_ms").titled("behind by"),
    Column::number("stalled_ms").minor(),
    Column::number("catch_up_ms").titled("catches up"),
    Column::number("expires_ms"),
    Column::number("deleted_unread").minor(),
];

/// Returns the backlogs of these groups, or of all groups, as far as they are known.
pub(super) async fn backlogs(admin: &Admin, groups: &[String]) -> Vec<Backlog> {
    let request = DescribeBacklogs { groups: groups.to_vec() };
    let ask = async || {
        let known = admin.ask_all(&request, "describe the lag of groups").await.ok()?;
        Some(Vec::from_iter(known.items.into_iter().map(|(_, backlog)| backlog)))
    };
    let Some(known) = ask().await else { return Vec::new() };
    if groups.iter().all(|group| known.iter().any(|backlog| backlog.group == *group)) {
        return known;
    }
    tokio::time::sleep(REUSED_FOR).await;
    ask().await.unwrap_or(known)
}

pub(crate) fn backlog_cells(backlog: Option<&Backlog>) -> [Cell; 6] {
    let time = |get: fn(&Backlog) -> Option<i64>| Cell::duration(backlog.and_then(get));
    [
        backlog.map(|backlog| backlog.trend().name()).into(),
        time(|backlog| backlog.age_ms),
        time(|backlog| backlog.age_ms.map(|_| backlog.stalled_ms)),
        time(|backlog| backlog.catch_up_ms),
        time(|backlog| backlog.expires_ms),
        backlog.map(|backlog| backlog.deleted_unread).into(),
    ]
}
