//! The monthly price of the traffic between availability zones. Clients, leaders and replicas are
//! assumed to be spread evenly over the zones.

use clap::{Args, value_parser};
use client::quantity::scaled;

use super::{Amount, MONTH_SECONDS, Plan, SizingSteps, TB, Unit};
use crate::output::counted;

/// The arguments for availability zones.
#[derive(Debug, Args)]
pub(super) struct ZoneArgs {
    /// Add the monthly price of the traffic between this many availability zones
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..))]
    pub(super) zones: Option<u16>,
    /// Assumed price of a TB that travels from one zone to another
    #[arg(long, value_name = "DOLLARS", default_value = "20", value_parser = non_negative, requires = "zones")]
    zone_price: f64,
}

impl Plan {
    /// Computes the prices of the traffic, and their totals with the price of the `storage`.
    pub(super) fn with_zones(
        &self,
        calculation: &mut SizingSteps,
        write: Amount,
        storage: Amount,
        zones: u16,
    ) {
        let monthly = calculation.step(
            "written_per_month",
            Unit::Bytes.of(write.value * MONTH_SECONDS),
            format!("{write} × 30 days"),
        );
        let zone_price = self.traffic.zone_price;
        // The price of sending each record to another zone this many times.
        let price = |copies: f64| Unit::Dollars.of(monthly.value / TB * zone_price * copies);
        let formula = |copies: String| format!("{monthly} × {copies} × ${zone_price}/TB");

        let other_zones = zones - 1;
        let remote_share = f64::from(other_zones) / f64::from(zones);
        let remote = format!("{other_zones}/{zones} in other zones");
        let producers =
            calculation.step("price_of_producers", price(remote_share), formula(remote.clone()));

        // With more replicas than zones, some followers are in the zone of their leader.
        let followers = self.replicas - self.replicas.div_ceil(zones);
        let replication = calculation.step(
            "price_of_replication",
            price(followers.into()),
            formula(format!("{} in other zones", counted(followers.into(), "follower"))),
        );

        let groups = counted(self.consumers.into(), "consumer");
        let consumers = calculation.step(
            "price_of_consumers",
            price(f64::from(self.consumers) * remote_share),
            formula(format!("{groups} × {remote}")),
        );
        let total = calculation.step(
            "total_price",
            Unit::Dollars.of(storage.value + producers.value + replication.value + consumers.value),
            format!("{storage} + {producers} + {replication} + {consumers}"),
        );

        // A consumer still reads from the leader if its own zone has no replica (KIP-392).
        let empty_zones = zones.saturating_sub(self.replicas);
        let from_leaders =
            price(f64::from(self.consumers) * f64::from(empty_zones) / f64::from(zones));
        calculation.step(
            "total_with_follower_reads",
            Unit::Dollars.of(total.value - consumers.value + from_leaders.value),
            format!("{total} − {consumers} + {from_leaders} in zones without a replica, with client.rack"),
        );

        if self.compression_ratio > 1.0 {
            let uncompressed = price(remote_share * self.compression_ratio);
            calculation.step(
                "total_if_brokers_compress",
                Unit::Dollars.of(total.value - producers.value + uncompressed.value),
                format!(
                    "{total} − {producers} + {uncompressed} for producers that do not compress"
                ),
            );
        }
    }
}

/// Accepts 0, because some clouds do not charge for this traffic.
fn non_negative(text: &str) -> Result<f64, String> {
    let number = scaled(text).filter(|number| number.is_finite());
    number.ok_or_else(|| "it must be a number of at least 0, such as 20".into())
}
