//! `sapwood cluster features` and `upgrade`: the feature levels of a cluster.
//!
//! A new release runs alongside the old one, and writes nothing that the old one cannot read until an operator raises
//! the feature levels. So an upgrade has two steps, and can be reverted until the second.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::RangeInclusive;

use clap::Args;
use client::admin::{Admin, FeatureChange, UpgradeType};
use client::cluster::Wanted;

use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `features`.
#[derive(Debug, Args)]
pub struct Features {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `upgrade`.
#[derive(Debug, Args)]
pub struct Upgrade {
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// A feature, as supported by all brokers together.
struct Agreed {
    level: i16,
    /// The levels that every broker supports.
    common: RangeInclusive<i16>,
}

const COLUMNS: &[Column] = &[
    Column::text("feature"),
    Column::number("level"),
    Column::number("min_level"),
    Column::number("max_level"),
];

impl Features {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut listing = Listing::new(COLUMNS);
        for (name, Agreed { level, common }) in agreed(&self.brokers.admin()?).await? {
            let (first, last) = common.into_inner();
            listing.row([name.into(), level.into(), first.into(), last.into()]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}

impl Upgrade {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let agreed = agreed(&admin).await?;
        let raised = agreed.iter().filter(|(_, feature)| *feature.common.end() > feature.level);
        let changes: Vec<FeatureChange> = raised
            .map(|(name, feature)| FeatureChange {
                name: name.clone(),
                level: *feature.common.end(),
            })
            .collect();
        if changes.is_empty() {
            return Ok(writeln!(out, "all features are at the highest common level")?);
        }
        for FeatureChange { name, level } in &changes {
            writeln!(out, "{name}: {} -> {level}", agreed[name].level)?;
        }
        if self.confirm.dry_run {
            admin.update_features(&changes, UpgradeType::Upgrade, true).await?;
            return Ok(writeln!(out, "would upgrade these features")?);
        }
        self.confirm.ask(
            "upgrade these features? Older releases will no longer be able to join the cluster",
        )?;
        admin.update_features(&changes, UpgradeType::Upgrade, false).await?;
        Ok(writeln!(out, "upgraded")?)
    }
}

async fn agreed(admin: &Admin) -> Result<BTreeMap<String, Agreed>, Failure> {
    let view = admin.cluster().refresh(Wanted::Brokers).await?;
    let mut agreed: BTreeMap<String, Agreed> = BTreeMap::new();
    let mut is_first = true;
    for broker in view.brokers.keys() {
        let known = admin.features(Some(*broker)).await?.known;
        // The cluster cannot use a feature that one broker does not support.
        agreed.retain(|name, _| known.iter().any(|feature| feature.name == *name));
        for feature in known {
            let (first, last) = feature.supported.into_inner();
            match agreed.get_mut(&feature.name) {
                Some(Agreed { level, common }) => {
                    *level = feature.level.max(*level);
                    *common = first.max(*common.start())..=last.min(*common.end());
                }
                None if is_first => {
                    let of_one = Agreed { level: feature.level, common: first..=last };
                    agreed.insert(feature.name, of_one);
                }
                None => {}
            }
        }
        is_first = false;
    }
    Ok(agreed)
}
