//! Links: the [extensions](crate::extension) that manage a link to another cluster, and their
//! responses.

mod request;
mod response;
mod state;
mod switch;

pub use request::{
    ChangeLink, DefineLink, DescribeLinks, ImportUsers, LinkAction, LinkChange, LinkSetting,
    LinkSpec, LinkUser,
};
pub use response::{
    LinkCheck, LinkDescription, LinkedPartitionDescription, LinkedTopicDescription,
};
pub use state::LinkState;
pub use switch::{CoordinateSwitch, Progress};
