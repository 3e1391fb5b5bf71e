//! DeleteGroups 3: the response has an error message for each group (KIP-1331). The request is the
//! same as in version 2.

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::messages::delete_groups_response::DeletableGroupResult;
use crate::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};

/// The last version that the crate's codec supports.
const LAST_BY_CRATE: i16 = 2;
/// The first version with compact lengths and tagged fields.
const FLEXIBLE: i16 = 2;

impl Wire for DeleteGroupsRequest {
    crate_codec!(up to LAST_BY_CRATE);
}

impl Wire for DeleteGroupsResponse {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        read_fields(body, version >= FLEXIBLE, |body| {
            let throttle_time_ms = body.read()?;
            let results = body.array(|body| {
                Ok(DeletableGroupResult {
                    group_id: GroupId(body.read()?),
                    error_code: body.read()?,
                    error_message: match version {
                        3.. => body.read()?,
                        _ => None,
                    },
                    unknown_tagged_fields: body.tags()?,
                })
            })?;
            Ok(Self { throttle_time_ms, results, unknown_tagged_fields: body.tags()? })
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        write_fields(out, version >= FLEXIBLE, |out| {
            out.write(&self.throttle_time_ms);
            out.array(&self.results, |out, result| {
                out.write(&result.group_id.0);
                out.write(&result.error_code);
                if version >= 3 {
                    out.write(&result.error_message);
                }
                out.tags(&result.unknown_tagged_fields);
            });
            out.tags(&self.unknown_tagged_fields);
        });
        Ok(())
    }
}
