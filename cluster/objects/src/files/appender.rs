//! Implements [`api::FileAppender`]. Each flush stores its bytes as a new part of the file: inline, or in a chunk.

use std::{sync::Arc, time::Duration};

use api::{
    ContentReader, ContentWriter, FileAppender, FileCaller, FileFault, FileLease, FileStatus, ObjectContent,
    ObjectResult,
};
use async_trait::async_trait;
use core_types::{Error, is_injected};

use crate::{
    context::Context,
    index::{
        Freshness, Index,
        files::writes::{self, AppendState},
        transaction::{IndexResult, IndexTransaction},
    },
    reader::Reader,
    settings::InjectedObjectBug,
    writer::Writer,
};

/// Time for which an appender waits for the flush of another one.
const AWAIT_LIMIT: Duration = Duration::from_secs(30);

/// First and longest pause between two looks at the size of a file.
const AWAIT_PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(100));

/// Runs the transactions of one caller.
pub(super) struct Session {
    pub(super) context: Arc<Context>,
    pub(super) index: Index,
    pub(super) caller: Arc<FileCaller>,
}

impl Session {
    pub(super) async fn run<T: Send + 'static>(
        &self,
        body: impl Fn(&mut IndexTransaction, &FileCaller) -> IndexResult<T> + Send + Sync + 'static,
    ) -> ObjectResult<T> {
        let caller = self.caller.clone();
        self.index.run(Freshness::Current, move |it| body(it, &caller)).await
    }

    /// Returns the state of an open file. Fails if `generation` is not that of the lease.
    async fn state(&self, lease: FileLease, generation: Option<u64>) -> ObjectResult<AppendState> {
        let state = self.run(move |it, caller| writes::append_state(it, caller, &lease)).await?;
        if generation.is_some_and(|generation| generation != state.generation) {
            return Err(FileFault::LeaseLost.with(format!("{} is written on a newer connection", state.path)));
        }
        Ok(state)
    }
}

pub(super) struct Appender {
    session: Arc<Session>,
    lease: FileLease,
    state: AppendState,
    /// Has the bytes from [`AppendState::offset`] on. `None` if nothing was added since the last flush.
    writer: Option<Writer>,
}

impl Appender {
    pub(super) async fn open(
        session: Arc<Session>,
        lease: FileLease,
        generation: Option<u64>,
    ) -> ObjectResult<Appender> {
        Ok(Appender { state: session.state(lease.clone(), generation).await?, session, lease, writer: None })
    }

    /// Returns a writer that has the small parts at the end of the file, if these are to be replaced.
    async fn begin(&self) -> Result<Writer, Error> {
        let (Session { context, index, .. }, AppendState { path, status, offset, .. }) =
            (&*self.session, &self.state);
        let mut writer = Writer::begin(context.clone(), index.clone(), path.object(), 0).await?;
        let content = ObjectContent::Stored(status.content.unwrap_or_default());
        let mut reader = Reader::new(context.clone(), index.clone(), content, *offset..status.size);
        while let Some(bytes) = reader.next().await? {
            writer.write(&bytes).await?;
        }
        Ok(writer)
    }
}

#[async_trait]
impl FileAppender for Appender {
    fn status(&self) -> &FileStatus {
        &self.state.status
    }

    fn generation(&self) -> u64 {
        self.state.generation
    }

    async fn write(&mut self, bytes: &[u8]) -> ObjectResult<()> {
        let writer = match &mut self.writer {
            _ if bytes.is_empty() => return Ok(()),
            Some(writer) => writer,
            None => {
                let writer = self.begin().await?;
                self.writer.insert(writer)
            }
        };
        Ok(writer.write(bytes).await?)
    }

    async fn pause(&mut self) -> ObjectResult<()> {
        if let Some(writer) = &mut self.writer {
            writer.pause().await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> ObjectResult<()> {
        let Some(writer) = self.writer.take() else { return Ok(()) };
        let etag = writes::etag_of(self.session.context.host.entropy.uuid());
        let flush = Arc::new((self.session.caller.clone(), self.lease.clone(), self.state.clone(), etag));
        let repeated = flush.clone();
        let find_stored = move |it: &mut IndexTransaction| {
            let (caller, lease, before, etag) = &*repeated;
            let state = writes::append_state(it, caller, lease)?;
            if state.etag == *etag {
                return Ok(Some(state));
            }
            // A later writer hides whether an earlier attempt has committed. This error keeps its outcome unknown.
            before.check_unchanged(state.generation, state.status.size)?;
            Ok(None)
        };
        let store = move |it: &mut IndexTransaction, layout, size| {
            let (caller, lease, before, etag) = &*flush;
            writes::append(it, caller, (lease, before), (layout, size), etag.clone())
        };
        match writer.commit(Arc::new(store), Arc::new(find_stored)).await {
            Err(_)
                if is_injected!(
                    self.session.context.local.settings.injected_bug,
                    InjectedObjectBug::UncheckedFlush
                ) => {}
            committed => self.state = committed?,
        }
        Ok(())
    }

    async fn await_size(&mut self, size: u64) -> ObjectResult<()> {
        let (clock, mut pause) = (&self.session.context.host.clock, AWAIT_PAUSES.0);
        let deadline = clock.time_since_boot() + AWAIT_LIMIT;
        while self.state.status.size < size {
            if clock.time_since_boot() >= deadline {
                return Err(Error::busy("the node that writes this block has not stored the bytes").into());
            }
            runtime::time::sleep(pause).await;
            pause = AWAIT_PAUSES.1.min(pause * 3 / 2);
            self.state = self.session.state(self.lease.clone(), Some(self.state.generation)).await?;
        }
        Ok(())
    }
}
