//! The cluster-wide settings that govern all moves of replicas: their throttle, their pause, and
//! automatic balancing.

use std::fmt;
use std::str::FromStr;

use client::admin::{Admin, ConfigChange, Resource};
use client::cluster::TopicSelection;
use client::quantity::bytes;
use futures::future::select_ok;

use crate::commands::placement;
use crate::failure::Failure;
use crate::output::size;

const RATE: &str = "cluster.moves.max.bytes.per.second";
const PAUSED: &str = "cluster.moves.paused";
const BALANCE: &str = "cluster.balance";

/// The settings. A cluster that lacks or hides them counts as unthrottled.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MoveSettings {
    /// The maximum number of bytes that each broker copies per second.
    pub(super) rate: Option<u64>,
    pub(super) is_paused: bool,
    pub(super) is_automatic: bool,
}

impl MoveSettings {
    /// Reads the settings from the first broker that responds.
    pub(super) async fn read(admin: &Admin) -> Result<Self, Failure> {
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        if view.brokers.is_empty() {
            return Ok(Self::default());
        }
        let each = view.brokers.keys().map(|id| Box::pin(placement::settings(admin, *id)));
        let settings = select_ok(each).await.map(|(first, _)| first).unwrap_or_default();
        let is =
            |key, value: &str| settings.get(key).is_some_and(|one| one.eq_ignore_ascii_case(value));
        Ok(Self {
            rate: settings.get(RATE).and_then(|rate| Throttle::Rate(rate.parse().ok()?).rate()),
            is_paused: is(PAUSED, "true"),
            is_automatic: is(BALANCE, "auto"),
        })
    }
}

/// Pauses or resumes all moves.
pub(super) async fn pause(admin: &Admin, is_paused: bool) -> Result<(), Failure> {
    change(admin, PAUSED, ConfigChange::Set(is_paused.to_string())).await
}

async fn change(admin: &Admin, key: &str, change: ConfigChange) -> Result<(), Failure> {
    Ok(admin.alter_configs(&Resource::Broker(None), &[(key.into(), change)], false).await?)
}

/// A throttle, as users type it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Throttle {
    /// Bytes per second.
    Rate(u64),
    /// The value from the brokers' configuration files, or else the built-in default.
    Default,
}

impl Throttle {
    /// The rate that stands for no limit.
    const OFF: Self = Self::Rate(i64::MAX.unsigned_abs());

    /// Returns the limit, if it is known and there is one.
    pub(super) fn rate(self) -> Option<u64> {
        match self {
            Self::Rate(rate) if self != Self::OFF => Some(rate),
            _ => None,
        }
    }

    /// Applies the throttle to current and later moves.
    pub(super) async fn apply(self, admin: &Admin) -> Result<(), Failure> {
        match self {
            Self::Rate(rate) => change(admin, RATE, ConfigChange::Set(rate.to_string())).await,
            Self::Default => change(admin, RATE, ConfigChange::Delete).await,
        }
    }
}

impl FromStr for Throttle {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "off" => Ok(Self::OFF),
            "default" => Ok(Self::Default),
            _ => bytes(text.strip_suffix("/s").unwrap_or(text)).map(Self::Rate).map_err(|_| {
                "use bytes per second, such as 50MB or 1GiB, or else `off` or `default`".into()
            }),
        }
    }
}

impl fmt::Display for Throttle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, self.rate()) {
            (Self::Default, _) => f.write_str("current and later moves use the default throttle"),
            (_, None) => f.write_str("current and later moves are not throttled"),
            (_, Some(rate)) => {
                write!(f, "current and later moves are throttled to {}/s per broker", size(rate))
            }
        }
    }
}
