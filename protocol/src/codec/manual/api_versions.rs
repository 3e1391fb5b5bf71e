//! ApiVersions 5: the request has the cluster and node that the client expects to be connected to
//! (KIP-1242). The response is the same as in version 4.

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::ids::NodeId;
use crate::messages::{ApiVersionsRequest, ApiVersionsResponse};

/// The last version that the crate's codec supports.
const LAST_BY_CRATE: i16 = 4;

impl Wire for ApiVersionsRequest {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        read_fields(body, true, |body| {
            let mut request = Self::default();
            if version >= 3 {
                request.client_software_name = body.read()?;
                request.client_software_version = body.read()?;
            }
            if version >= 5 {
                request.cluster_id = body.read()?;
                request.node_id = NodeId(body.read()?);
            }
            if version >= 3 {
                request.unknown_tagged_fields = body.tags()?;
            }
            Ok(request)
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        write_fields(out, true, |out| {
            if version >= 3 {
                out.write(&self.client_software_name);
                out.write(&self.client_software_version);
            }
            if version >= 5 {
                out.write(&self.cluster_id);
                out.write(&self.node_id.get());
            }
            if version >= 3 {
                out.tags(&self.unknown_tagged_fields);
            }
        });
        Ok(())
    }
}

impl Wire for ApiVersionsResponse {
    crate_codec!(up to LAST_BY_CRATE);
}
