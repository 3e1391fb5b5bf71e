//! Tells the controller that all log dirs of this broker are cordoned, unless the controller can
//! see that in the metadata.

use engine::controller::BrokerCordoned;
use protocol::{ConfigSource, cordon};
use tokio::time::sleep;

use crate::Broker;

/// Runs until it is aborted.
pub(super) async fn run(broker: &Broker) {
    loop {
        let settings = broker.settings();
        let config = settings.broker();
        let interval = config.node.broker_heartbeat_interval;
        let dynamic = settings
            .layers()
            .get(cordon::KEY)
            .filter(|(_, source)| *source == ConfigSource::Broker);
        let setting = dynamic.map(|(value, _)| value.to_owned());
        let is_cordoned = (0..config.cluster.log_dirs.len()).all(|dir| config.is_cordoned(dir));
        if is_cordoned && setting.as_deref() != Some(cordon::ALL) {
            let report = BrokerCordoned { id: broker.node.id, epoch: broker.epoch(), setting };
            // The report is repeated, because it may be lost, and a new controller starts without
            // it.
            let _ = broker.node.controller.submit_within(report, interval).await;
        }
        sleep(interval).await;
    }
}
