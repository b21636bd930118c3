//! Runs the functions of large objects. Only the owner of an object, and users of the whole database, may use it.
//!
//! Open descriptors are stored under private keys, so savepoints and statement retries roll them back.

use std::sync::Arc;

use core_types::ScanDirection;
use kv::LockMode;
use serde::{Deserialize, Serialize};
use sql_types::{Datum, SqlError, SqlResult, SqlState, check_value_size, count_bytes};

use super::{Executor, frame::Flow};
use crate::{
    access::Holder,
    interruption::RunResult,
    keys::{DESCRIPTORS, prefix_range, storage_prefix},
    large_objects::{LargeObject, LargeObjectCall, OBJECTS_OID, PAGE_BYTES, large_object_storages},
    schema::{FIRST_USER_OID, Sequence},
    schema_store::{decode, encode},
};

/// Maximum size of an object, in bytes.
const MAX_BYTES: i64 = 1 << 42;
/// The bits in the mode of `lo_open`.
const WRITE_MODE: i64 = 0x20000;
const READ_MODE: i64 = 0x40000;

#[derive(Serialize, Deserialize)]
struct Descriptor {
    oid: u32,
    position: u64,
    /// [`LargeObject::version`] at the time of opening, to detect later changes. `None` if opened for writing.
    read_version: Option<u64>,
}

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

fn position(offset: i64) -> SqlResult<u64> {
    let is_valid = (0..=MAX_BYTES).contains(&offset);
    is_valid
        .then_some(offset as u64)
        .ok_or_else(|| invalid(format!("invalid large object seek target: {offset}")))
}

impl Executor<'_> {
    /// Calls a function of large objects. No argument is NULL.
    pub(super) fn call_large_object(&self, call: LargeObjectCall, arguments: &[Datum]) -> RunResult<Datum> {
        let may_write = || self.allows_changes.get() && self.transaction.try_borrow_mut().is_ok();
        if call != LargeObjectCall::Get && !may_write() {
            let what = "opening or changing a large object in a schema change, a cursor or a function that is not volatile";
            return Err(SqlError::unsupported(what).with_hint("Read the object with lo_get().").into());
        }
        let integer = |place: usize| arguments.get(place).and_then(Datum::as_int);
        let bytes = if let Some(Datum::Bytes(bytes)) = arguments.last() { &bytes[..] } else { &[] };
        let first = integer(0).unwrap_or_default();
        let oid = first as u32;
        Ok(match call {
            LargeObjectCall::CreateAny => self.create_large_object(0, bytes)?.into(),
            LargeObjectCall::Create => self.create_large_object(oid, bytes)?.into(),
            LargeObjectCall::Unlink => {
                self.truncate_large_object(oid, 0)?;
                self.write(self.large_object_key(oid), None).map(|()| Datum::Int(1))?
            }
            LargeObjectCall::Get => {
                let wanted = integer(2).map_or(Ok(u64::MAX), u64::try_from);
                let wanted = wanted.map_err(|_| invalid("requested length cannot be negative".into()))?;
                let object = self.large_object(oid, false)?;
                self.read_pages((oid, &object), position(integer(1).unwrap_or(0))?, wanted)?
            }
            LargeObjectCall::Put => {
                self.write_pages(oid, position(integer(1).unwrap_or(0))?, bytes).map(|()| "".into())?
            }
            LargeObjectCall::Open => self.open_large_object(oid, integer(1).unwrap_or(0))?.into(),
            _ => self.use_descriptor(call, first, [integer(1), integer(2)], bytes)?,
        })
    }

    /// Runs `ALTER LARGE OBJECT .. OWNER TO`.
    /// The caller must have checked that the client may choose `owner`.
    pub(crate) fn set_owner_of_large_object(&self, oid: u32, owner: Holder) -> RunResult<()> {
        self.allows_changes.set(true);
        self.store_large_object(oid, LargeObject { owner, ..self.large_object(oid, true)? })
    }

    /// Calls `visit` with the OID and the record of each large object of a database.
    pub(super) fn visit_large_objects(
        &self,
        database: u32,
        mut visit: impl FnMut(u32, LargeObject) -> SqlResult<()>,
    ) -> RunResult<()> {
        let prefix = storage_prefix(large_object_storages(database)[0]);
        self.read_range(None, prefix_range(prefix), ScanDirection::Forward, &mut |key, value| {
            self.count_row()?;
            visit(key.last_chunk().map_or(0, |oid| u32::from_be_bytes(*oid)), decode(&value)?)?;
            Ok(Flow::Continue)
        })
        .map(drop)
    }

    fn large_object_key(&self, oid: u32) -> Vec<u8> {
        let [objects, _] = large_object_storages(self.state.schema.database.oid);
        [&storage_prefix(objects)[..], &oid.to_be_bytes()].concat()
    }

    fn page_key(&self, oid: u32, page: u64) -> Vec<u8> {
        let [_, pages] = large_object_storages(self.state.schema.database.oid);
        [&storage_prefix(pages)[..], &oid.to_be_bytes(), &(page as u32).to_be_bytes()].concat()
    }

    /// Reads an object that the client may use. With `changes`, it also locks the object.
    fn large_object(&self, oid: u32, changes: bool) -> RunResult<LargeObject> {
        let key = self.large_object_key(oid);
        let missing =
            || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("large object {oid} does not exist"));
        let object: LargeObject = decode(&self.read_key(&key)?.ok_or_else(missing)?)?;
        self.state.rights.require_large_object(&self.state.schema.database, (oid, object.owner), changes)?;
        if changes {
            self.admit_change("a change of a large object", true, true)?;
            self.protect_definition(OBJECTS_OID)?;
            self.memory.borrow_mut().add(128)?;
            self.lock(key, LockMode::Update);
        }
        Ok(object)
    }

    /// Stores the record of an object.
    /// Each change writes this record, so concurrent changes of an object conflict.
    fn store_large_object(&self, oid: u32, object: LargeObject) -> RunResult<()> {
        let version = object.version.wrapping_add(self.writer().id());
        self.write(self.large_object_key(oid), Some(encode(&LargeObject { version, ..object })?))
    }

    /// Creates an object with these bytes. It chooses an OID if `wanted` is 0.
    fn create_large_object(&self, wanted: u32, bytes: &[u8]) -> RunResult<u32> {
        self.admit_change("lo_create()", true, true)?;
        let owner = self.state.rights.owner_of_large_object(&self.state.schema)?;
        let numbers = Arc::new(Sequence::of_transactions(self.state.schema.database.oid));
        let oid = loop {
            let oid = match wanted {
                0 => {
                    FIRST_USER_OID
                        + (self.next_counter(&numbers)? % i64::from(u32::MAX - FIRST_USER_OID)) as u32
                }
                wanted => wanted,
            };
            if self.read_key(&self.large_object_key(oid))?.is_none() {
                break oid;
            } else if wanted != 0 {
                return Err(SqlError::new(
                    SqlState::UNIQUE_VIOLATION,
                    format!("large object {oid} already exists"),
                )
                .into());
            }
        };
        self.store_large_object(oid, LargeObject { owner, size: 0, version: 0 })?;
        self.write_pages(oid, 0, bytes).map(|()| oid)
    }

    fn read_pages(&self, (oid, object): (u32, &LargeObject), start: u64, wanted: u64) -> RunResult<Datum> {
        let length = object.size.saturating_sub(start).min(wanted) as usize;
        check_value_size(length)?;
        count_bytes(length)?;
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let at = start + bytes.len() as u64;
            let (page, offset) =
                (self.read_key(&self.page_key(oid, at / PAGE_BYTES))?, (at % PAGE_BYTES) as usize);
            let end = length.min(bytes.len() + PAGE_BYTES as usize - offset);
            let stored = page.as_deref().and_then(|page| page.get(offset..)).unwrap_or_default();
            bytes.extend_from_slice(&stored[..stored.len().min(end - bytes.len())]);
            bytes.resize(end, 0);
        }
        Ok(Datum::bytes(bytes))
    }

    fn write_pages(&self, oid: u32, start: u64, mut bytes: &[u8]) -> RunResult<()> {
        let object = self.large_object(oid, true)?;
        let end = position(start as i64 + bytes.len() as i64)?;
        count_bytes(bytes.len())?;
        let size = if bytes.is_empty() { object.size } else { object.size.max(end) };
        while !bytes.is_empty() {
            let at = end - bytes.len() as u64;
            let (key, offset) = (self.page_key(oid, at / PAGE_BYTES), (at % PAGE_BYTES) as usize);
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES as usize - offset));
            let has_other_bytes = part.len() < PAGE_BYTES as usize && at - (offset as u64) < object.size;
            let mut page =
                Vec::from(if has_other_bytes { self.read_key(&key)? } else { None }.unwrap_or_default());
            page.resize(page.len().max(offset + part.len()), 0);
            page[offset..offset + part.len()].copy_from_slice(part);
            self.write(key, Some(page))?;
            bytes = rest;
        }
        self.store_large_object(oid, LargeObject { size, ..object })
    }

    fn truncate_large_object(&self, oid: u32, size: u64) -> RunResult<()> {
        /// Number of keys that are read before they are deleted.
        const BATCH: usize = 1_000;
        let object = self.large_object(oid, true)?;
        let (mut from, to) =
            (self.page_key(oid, size.div_ceil(PAGE_BYTES)), self.page_key(oid, u32::MAX.into()));
        loop {
            let mut keys = Vec::new();
            self.read_range(None, (from, to.clone()), ScanDirection::Forward, &mut |key, _| {
                keys.push(key.to_vec());
                Ok(if keys.len() < BATCH { Flow::Continue } else { Flow::Stop })
            })?;
            let Some(last) = keys.last() else { break };
            from = last.clone();
            keys.into_iter().try_for_each(|key| self.write(key, None))?;
        }
        let (key, kept) = (self.page_key(oid, size / PAGE_BYTES), (size % PAGE_BYTES) as usize);
        if let Some(page) = self.read_key(&key)?.filter(|page| page.len() > kept) {
            self.write(key, Some(page[..kept].to_vec()))?;
        }
        self.store_large_object(oid, LargeObject { size, ..object })
    }

    /// Returns the key of a descriptor of this transaction.
    /// The key for -1 stores where the search for a free number starts.
    fn descriptor_key(&self, number: i64) -> Vec<u8> {
        [&DESCRIPTORS[..], &self.writer().id().to_be_bytes(), &number.to_be_bytes()].concat()
    }

    fn open_large_object(&self, oid: u32, mode: i64) -> RunResult<i64> {
        self.state.rights.require_unrestricted("lo_open()")?;
        if mode & (READ_MODE | WRITE_MODE) == 0 {
            return Err(invalid(format!("invalid flags for opening a large object: {mode}")).into());
        }
        let read_version = Some(self.large_object(oid, false)?.version).filter(|_| mode & WRITE_MODE == 0);
        let next = self.transaction().get(&self.descriptor_key(-1), self.tier)?;
        let mut number: i64 = next.as_deref().map_or(Ok(0), decode)?;
        // Take the lowest free number, because the scripts of `pg_dump` rely on that.
        while self.transaction().get(&self.descriptor_key(number), self.tier)?.is_some() {
            self.count_row()?;
            number += 1;
        }
        if next.is_none() {
            // Delete the descriptors that earlier transactions have left.
            let (from, to) = prefix_range(DESCRIPTORS.to_vec());
            let old = self.transaction().scan(&from, &to, self.tier)?.collect::<Result<Vec<_>, _>>()?;
            old.into_iter().try_for_each(|(key, _)| self.write(key.to_vec(), None))?;
        }
        self.write(self.descriptor_key(-1), Some(encode(&(number + 1))?))?;
        let descriptor = Descriptor { oid, position: 0, read_version };
        self.write(self.descriptor_key(number), Some(encode(&descriptor)?)).map(|()| number)
    }

    /// Calls a function whose first argument is the descriptor with this number. `integers` and `bytes` are the others.
    fn use_descriptor(
        &self,
        call: LargeObjectCall,
        number: i64,
        integers: [Option<i64>; 2],
        bytes: &[u8],
    ) -> RunResult<Datum> {
        // The trigger of another user must not move the caller's position.
        self.state.rights.require_unrestricted("a function on a descriptor of a large object")?;
        let key = self.descriptor_key(number);
        let stored = self.transaction().get(&key, self.tier)?.filter(|_| number >= 0);
        let unknown = || {
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("invalid large-object descriptor: {number}"))
        };
        let Descriptor { oid, position: start, read_version } = decode(&stored.ok_or_else(unknown)?)?;
        let (amount, whence) = (integers[0].unwrap_or(0), integers[1].unwrap_or(1));
        let (result, end) = match call {
            LargeObjectCall::Close => {
                let next = self.transaction().get(&self.descriptor_key(-1), self.tier)?;
                let lowest = number.min(next.as_deref().map_or(Ok(0), decode)?);
                self.write(self.descriptor_key(-1), Some(encode(&lowest)?))?;
                return self.write(key, None).map(|()| Datum::Int(0));
            }
            LargeObjectCall::Write | LargeObjectCall::Truncate if read_version.is_some() => {
                let message = format!("large object descriptor {number} was not opened for writing");
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).into());
            }
            LargeObjectCall::Write => {
                self.write_pages(oid, start, bytes)?;
                (Datum::Int(bytes.len() as i64), start + bytes.len() as u64)
            }
            LargeObjectCall::Truncate => {
                self.truncate_large_object(oid, position(amount)?).map(|()| (Datum::Int(0), start))?
            }
            LargeObjectCall::Seek { is_wide } => {
                let base = match whence {
                    0 => 0,
                    1 => start,
                    2 => self.large_object(oid, false)?.size,
                    _ => return Err(invalid(format!("invalid whence setting: {whence}")).into()),
                };
                let end = position((base as i64).saturating_add(amount))?;
                if !is_wide && end > i32::MAX as u64 {
                    let message =
                        format!("the position is out of range for large-object descriptor {number}");
                    return Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message).into());
                }
                (Datum::Int(end as i64), end)
            }
            _ => {
                let object = self.large_object(oid, false)?;
                // PostgreSQL would return the bytes as of the time of opening.
                // This engine cannot, so the read fails.
                if read_version.is_some_and(|version| version != object.version) {
                    let message = format!("large object {oid} has changed since it was opened");
                    return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, message).into());
                }
                let read = self.read_pages((oid, &object), start, amount.max(0) as u64)?;
                let end = start + read.string_bytes() as u64;
                (read, end)
            }
        };
        self.write(key, Some(encode(&Descriptor { oid, position: end, read_version })?)).map(|()| result)
    }
}
