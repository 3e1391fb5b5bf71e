//! The APIs for configurations and quotas.

mod alter_client_quotas;
pub(super) mod alter_configs;
mod broker_loggers;
mod dead_letters;
mod describe_client_quotas;
mod describe_configs;
mod incremental_alter_configs;
mod list_config_resources;
mod resources;

use protocol::messages;

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AlterClientQuotasRequest>(),
    entry::<messages::AlterConfigsRequest>(),
    entry::<messages::DescribeClientQuotasRequest>(),
    entry::<messages::DescribeConfigsRequest>(),
    entry::<messages::IncrementalAlterConfigsRequest>(),
    entry::<messages::ListConfigResourcesRequest>(),
];
