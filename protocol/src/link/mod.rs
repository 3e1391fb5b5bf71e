//! Links: the requests that manage a link to another cluster, and their responses.
//!
//! Both travel in a tagged field of DescribeCluster (KIP-482), so they need no API key that Kafka might assign later. Other brokers skip
//! the field and respond without it. Each struct ends with tagged fields, which leaves room for additions.

mod codec;
mod request;
mod response;
mod state;

pub use codec::{LinkMessage, REQUEST_BYTES_MAX, TAG};
pub use request::{LinkAction, LinkChange, LinkRequest, LinkSetting, LinkSpec, LinkUser};
pub use response::{
    LinkCheck, LinkDescription, LinkResponse, LinkedPartitionDescription, LinkedTopicDescription,
};
pub use state::LinkState;
