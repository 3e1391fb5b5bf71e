//! Heartbeat (key 12): keeps a member's session alive, and tells it when its group rebalances.

use engine::group::{self, Generation};
use protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use super::{call_coordinator, copied};
use crate::api::prelude::*;

impl Api for HeartbeatRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=4;

    shape!(error_code);
    needs!(Read on Group(group_id));

    fn handle(call: Call<'_>, request: Self) -> Stage<HeartbeatResponse> {
        let heartbeat = group::Heartbeat {
            group: copied(&request.group_id),
            generation: Generation(request.generation_id),
            member_id: copied(&request.member_id),
            instance_id: request.group_instance_id.as_ref().map(copied),
        };
        call_coordinator(&call, heartbeat, |error| {
            HeartbeatResponse::default().with_error_code(error.code())
        })
    }
}
