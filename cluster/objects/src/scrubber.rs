//! Reads all local chunks within about two weeks, so that damage is found while other copies are still good.

use std::{sync::Arc, time::Duration};

use chunks::ChunkFolder;
use core_types::Error;

use crate::context::Context;

/// Time in which the used space of the disk is read once.
const PERIOD: Duration = Duration::from_secs(14 * 86_400);
/// Longest pause between two reads, and the pause between two rounds.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Runs until it is dropped.
pub(crate) async fn run(context: Arc<Context>) {
    loop {
        runtime::time::sleep(PAUSE_MAX).await;
        if let Err(cause) = read_all(&context).await {
            tracing::warn!("cannot check the chunks: {cause}");
        }
    }
}

async fn read_all(context: &Context) -> Result<(), Error> {
    let list = |folder: &ChunkFolder| Ok((folder.list()?, folder.disk().space()?));
    let (mut chunks, space) = context.chunks.on_disk(None, list).await?;
    let used_bytes = space.total_bytes.saturating_sub(space.free_bytes).max(1);
    // A node that restarts often must not read the same chunks each time.
    let first = context.host.entropy.below(chunks.len().max(1) as u64);
    chunks.rotate_left(first as usize);
    for chunk in chunks {
        if context.chunks.on_disk(None, move |folder| folder.contains(chunk)).await? {
            let pause = |bytes| PERIOD.mul_f64(bytes as f64 / used_bytes as f64).min(PAUSE_MAX);
            context.chunks.check_local(chunk, pause).await;
        }
    }
    Ok(())
}
