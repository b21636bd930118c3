//! Writes the keys under new prefixes in `Load` entries, before the commit makes them known.
//!
//! A prefix that is larger than a range is divided into ranges first, so that no split has to copy its keys. Each range
//! counts its own entries, and the commit checks all counts.

use bytes::Bytes;
use core_types::{Error, ErrorKind};

use super::{Committer, result_of};
use crate::{
    commit::{attempt::LoadedKeys, parts::PartLimits},
    error::KvError,
    formats::{
        entry::{Entry, Load, Verdict},
        records::prefix_limit,
    },
    group_link::Patience,
};

impl<'a> Committer<'a> {
    /// Writes all new keys.
    pub(super) async fn load_prefixes(&mut self) -> Result<Vec<LoadedKeys<'a>>, KvError> {
        let mut loaded = Vec::new();
        for prefix in Vec::from_iter(self.created()) {
            // The highest key comes first, so only the first split has keys to copy. If a split fails, the load
            // continues, and the large range is split later.
            for key in self.split_keys(prefix).await?.iter().rev() {
                if self.link.split_at(key, || self.footprint.check_cancel()).await.is_err() {
                    break;
                }
            }
        }
        for prefix in Vec::from_iter(self.created()) {
            self.load_prefix(prefix, &mut loaded).await?;
        }
        Ok(loaded)
    }

    fn limits_of(&self, prefix: &[u8]) -> PartLimits {
        let from = Bytes::copy_from_slice(prefix);
        let to = prefix_limit(prefix).into();
        PartLimits { has_new_keys: true, from, to, max_keys: usize::MAX, max_bytes: self.part_bytes }
    }

    /// Returns the keys at which to split, so that the keys of `prefix` fill three quarters of each range. The result
    /// is empty if they fit into one range.
    async fn split_keys(&self, prefix: &[u8]) -> Result<Vec<Bytes>, KvError> {
        let changes = &self.footprint.changes;
        let range_bytes =
            self.link.node.settings.splits.as_ref().map_or(u64::MAX, |it| it.range_bytes) as usize;
        let max_bytes =
            changes.new_keys.entry_bytes() + changes.filled.get(prefix).map_or(0, |keys| keys.bytes());
        if max_bytes <= range_bytes {
            return Ok(Vec::new());
        }
        let mut limits = self.limits_of(prefix);
        let mut keys = vec![limits.from.clone()];
        let mut bytes = 0;
        let mut total = 0;
        while let part = limits.read(self.link, self.footprint).await?
            && let Some(end) = part.end()
        {
            for (key, value) in part.writes() {
                if bytes >= range_bytes / 4 * 3 {
                    keys.push(Bytes::copy_from_slice(key));
                    total += std::mem::take(&mut bytes);
                }
                bytes += key.len() + value.map_or(0, <[u8]>::len);
            }
            limits.from = end;
            self.footprint.check_cancel()?;
        }
        keys.push(limits.to);
        Ok(if total + bytes > range_bytes { keys } else { Vec::new() })
    }

    async fn load_prefix(
        &mut self,
        prefix: &'a [u8],
        loaded: &mut Vec<LoadedKeys<'a>>,
    ) -> Result<(), KvError> {
        let node = &self.link.node;
        let PartLimits { mut from, to: end, .. } = self.limits_of(prefix);
        let mut patience = None;
        while from < end {
            self.footprint.check_cancel()?;
            let range = node.replica.map().of_key(&from, u64::MAX);
            let to = Bytes::copy_from_slice(range.limit().min(&end));
            let limits = PartLimits { from: from.clone(), to, ..self.limits_of(prefix) };
            let part = limits.read(self.link, self.footprint).await?;
            let Some(next) = part.end() else {
                from = limits.to;
                continue;
            };
            let earlier =
                loaded.last_mut().filter(|keys| keys.prefix == prefix && range.contains(&keys.first));
            let entry = Entry::Load(Load {
                transaction: self.attempt.transaction,
                // Garbage collection compares this time with timestamps, which may be ahead of the clock.
                time_us: node.time_us().max(node.latest() + 1),
                checked_at: self.checked_at.max(node.latest()),
                prefix,
                part: earlier.as_ref().map_or(0, |keys| keys.entries),
                new_keys: part.writes().into_iter().filter_map(|(key, value)| Some((key, value?))).collect(),
            });
            // A retry is safe, because it sends the same keys. They differ only after a split, and then the range
            // refuses the earlier entry.
            let cause = match self.link.propose(range.id, entry.encode().into()).await {
                Ok(Verdict::Aborted) => Error::busy("the range is being split"),
                Err(cause) => cause,
                Ok(verdict) => {
                    result_of(verdict)?;
                    match earlier {
                        Some(keys) => keys.entries += 1,
                        None => loaded.push(LoadedKeys {
                            prefix,
                            first: Bytes::copy_from_slice(&part.changes[0].0),
                            entries: 1,
                        }),
                    }
                    (from, patience) = (next, None);
                    continue;
                }
            };
            if cause.kind == ErrorKind::Invalid {
                self.shrink_parts(part.bytes, cause)?;
            } else {
                patience.get_or_insert_with(|| Patience::new(&node.clock)).pause(cause).await?;
            }
        }
        Ok(())
    }
}
