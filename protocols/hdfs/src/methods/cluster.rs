//! Answers the methods that describe the whole file system.

#![allow(clippy::unused_async, reason = "all methods have the same form")]

use api::FileAttributes;

use super::call::Call;
use crate::{
    exception::{Exception, Outcome},
    messages::{Defaults, DefaultsResult, Flag, Number, SetErasureCodingPolicy, Space, Zones},
    packet::{CHECKED_BYTES, CRC32C},
};

/// The action of `setSafeMode` that enters the safe mode.
const ENTER: u64 = 2;

/// The state of a NameNode that serves clients.
const ACTIVE: u64 = 1;

pub(crate) async fn defaults(call: &Call<'_>, (): ()) -> Outcome<DefaultsResult> {
    let defaults = Defaults {
        block_bytes: FileAttributes::DEFAULT_BLOCK_BYTES,
        bytes_per_checksum: CHECKED_BYTES as u32,
        packet_bytes: 64 << 10,
        replication: call.replication(),
        buffer_bytes: 4 << 10,
        checksum_kind: CRC32C,
    };
    Ok(DefaultsResult { defaults })
}

/// Returns the space on the disk of this node. It counts no blocks, because there are none.
pub(crate) async fn space(call: &Call<'_>, (): ()) -> Outcome<Space> {
    let space = call.caller.server.setup.folders.disk.space().map_err(core_types::Error::from)?;
    let (total_bytes, free_bytes) = (space.total_bytes, space.free_bytes);
    Ok(Space {
        total_bytes,
        used_bytes: total_bytes.saturating_sub(free_bytes),
        free_bytes,
        ..Space::default()
    })
}

/// Says that the safe mode is off.
pub(crate) async fn safe_mode(_: &Call<'_>, action: Number) -> Outcome<Flag> {
    if action.value == ENTER { Err(Exception::refusal("the safe mode")) } else { Ok(Flag { value: false }) }
}

pub(crate) async fn service_state(_: &Call<'_>, (): ()) -> Outcome<Number> {
    Ok(Number { value: ACTIVE })
}

/// Accepts the policy that all files have. MapReduce sets it on the directory of each job.
pub(crate) async fn set_erasure_coding(_: &Call<'_>, request: SetErasureCodingPolicy) -> Outcome<()> {
    if request.policy == "replication" { Ok(()) } else { Err(Exception::refusal("erasure coding")) }
}

pub(crate) async fn no_zones(_: &Call<'_>, (): ()) -> Outcome<Zones> {
    Ok(Zones { has_more: false })
}

pub(crate) async fn nothing(_: &Call<'_>, (): ()) -> Outcome<()> {
    Ok(())
}
