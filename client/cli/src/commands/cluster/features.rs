//! `sapwood cluster features` and `upgrade`: the feature levels of a cluster.
//!
//! A new release runs alongside the old one, and only writes data that the old one can read until
//! an operator raises the feature levels. So an upgrade has two steps, and can be reverted until
//! the feature levels are raised.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::RangeInclusive;

use clap::Args;
use client::admin::{Admin, FeatureChange, UpgradeType};
use client::cluster::TopicSelection;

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

/// A feature that all brokers support.
struct CommonFeature {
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
        for (name, CommonFeature { level, common }) in
            common_features(&self.brokers.admin()?).await?
        {
            let (first, last) = common.into_inner();
            listing.row([name.into(), level.into(), first.into(), last.into()]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}

impl Upgrade {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let features = common_features(&admin).await?;
        let raised = features.iter().filter(|(_, feature)| *feature.common.end() > feature.level);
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
            writeln!(out, "{name}: {} -> {level}", features[name].level)?;
        }
        if self.confirm.dry_run {
            admin.update_features(&changes, UpgradeType::Upgrade, true).await?;
            return Ok(writeln!(out, "would upgrade these features")?);
        }
        self.confirm.ask(
            &self.brokers,
            "upgrade these features? Older releases will no longer be able to join the cluster",
        )?;
        admin.update_features(&changes, UpgradeType::Upgrade, false).await?;
        Ok(writeln!(out, "upgraded")?)
    }
}

async fn common_features(admin: &Admin) -> Result<BTreeMap<String, CommonFeature>, Failure> {
    let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
    let mut features: BTreeMap<String, CommonFeature> = BTreeMap::new();
    let mut is_first = true;
    for broker in view.brokers.keys() {
        let known = admin.features(Some(*broker)).await?.known;
        // The cluster cannot use a feature unless every broker supports it.
        features.retain(|name, _| known.iter().any(|feature| feature.name == *name));
        for feature in known {
            let (first, last) = feature.supported.into_inner();
            match features.get_mut(&feature.name) {
                Some(CommonFeature { level, common }) => {
                    *level = feature.level.max(*level);
                    *common = first.max(*common.start())..=last.min(*common.end());
                }
                None if is_first => {
                    let of_one = CommonFeature { level: feature.level, common: first..=last };
                    features.insert(feature.name, of_one);
                }
                None => {}
            }
        }
        is_first = false;
    }
    Ok(features)
}
