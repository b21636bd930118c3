//! Encodes the messages of the server. Each function appends one message.

use std::{fmt::Display, io::Write};

use bytes::BufMut;
use sql::{Notification, ResultColumn, TransactionStatus};
use sql_types::{SqlError, SqlType};

use crate::{
    failure::Failure,
    frontend::Formats,
    wire::{put_message, put_string},
};

/// The messages that have no body, with their tags.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Signal {
    ParseComplete = b'1',
    BindComplete = b'2',
    CloseComplete = b'3',
    NoData = b'n',
    PortalSuspended = b's',
    EmptyQueryResponse = b'I',
    CopyDone = b'c',
}

/// The steps of a login, with their numbers.
#[derive(Clone, Copy)]
pub(crate) enum Authentication {
    Ok = 0,
    Sasl = 10,
    SaslContinue = 11,
    SaslFinal = 12,
}

/// The messages that begin a COPY, with their tags.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum CopyResponse {
    In = b'G',
    Out = b'H',
}

pub(crate) fn signal(out: &mut Vec<u8>, signal: Signal) {
    out.put_slice(&[signal as u8, 0, 0, 0, 4]);
}

pub(crate) fn authentication(out: &mut Vec<u8>, step: Authentication, data: &[u8]) {
    put_message(out, b'R', |out| {
        out.put_i32(step as i32);
        out.put_slice(data);
    });
}

/// Tells the client that the server speaks version 3.0, and none of these extensions.
pub(crate) fn negotiate_protocol_version(out: &mut Vec<u8>, extensions: &[&str]) {
    put_message(out, b'v', |out| {
        out.put_u32(3 << 16);
        out.put_u32(extensions.len() as u32);
        extensions.iter().for_each(|name| put_string(out, name));
    });
}

pub(crate) fn backend_key_data(out: &mut Vec<u8>, process_id: i32, secret: i32) {
    put_message(out, b'K', |out| {
        out.put_i32(process_id);
        out.put_i32(secret);
    });
}

pub(crate) fn parameter_status(out: &mut Vec<u8>, name: &str, value: &str) {
    put_message(out, b'S', |out| {
        put_string(out, name);
        put_string(out, value);
    });
}

pub(crate) fn notification_response(out: &mut Vec<u8>, notification: &Notification) {
    put_message(out, b'A', |out| {
        out.extend_from_slice(&notification.process_id.to_be_bytes());
        put_string(out, &notification.channel);
        put_string(out, &notification.payload);
    });
}

pub(crate) fn ready_for_query(out: &mut Vec<u8>, status: TransactionStatus) {
    let letter = match status {
        TransactionStatus::Idle => b'I',
        TransactionStatus::InTransaction => b'T',
        TransactionStatus::Failed => b'E',
    };
    put_message(out, b'Z', |out| out.push(letter));
}

pub(crate) fn command_complete(out: &mut Vec<u8>, tag: impl Display) {
    put_message(out, b'C', |out| write!(out, "{tag}\0").expect("a vector takes all bytes"));
}

pub(crate) fn parameter_description(out: &mut Vec<u8>, types: &[SqlType]) {
    put_message(out, b't', |out| {
        out.put_u16(types.len() as u16);
        types.iter().for_each(|sql_type| out.put_u32(sql_type.oid()));
    });
}

/// Appends RowDescription, or NoData for a statement that returns no rows.
pub(crate) fn row_description(out: &mut Vec<u8>, columns: Option<&[ResultColumn]>, formats: &Formats) {
    let Some(columns) = columns else { return signal(out, Signal::NoData) };
    put_message(out, b'T', |out| {
        out.put_u16(columns.len() as u16);
        for (index, column) in columns.iter().enumerate() {
            put_string(out, &column.name);
            out.put_u32(column.table_oid);
            out.put_i16(column.column_number);
            out.put_u32(column.sql_type.oid());
            out.put_i16(column.sql_type.length());
            out.put_i32(column.modifier);
            out.put_u16(formats.is_binary(index).into());
        }
    });
}

pub(crate) fn copy_response(out: &mut Vec<u8>, response: CopyResponse, is_binary: bool, columns: usize) {
    put_message(out, response as u8, |out| {
        out.push(is_binary.into());
        out.put_u16(columns as u16);
        (0..columns).for_each(|_| out.put_u16(is_binary.into()));
    });
}

pub(crate) fn error_response(out: &mut Vec<u8>, failure: &Failure) {
    let severity = if failure.is_fatal { "FATAL" } else { "ERROR" };
    let position = failure.position.map(|position| position.to_string());
    put_message(out, b'E', |out| {
        put_error_fields(out, severity, &failure.error);
        put_field(out, b'P', position.as_deref());
        put_field(out, b'W', failure.context.as_deref().or(failure.error.context.as_deref()));
        out.push(0);
    });
}

pub(crate) fn notice_response(out: &mut Vec<u8>, severity: &str, error: &SqlError) {
    put_message(out, b'N', |out| {
        put_error_fields(out, severity, error);
        out.push(0);
    });
}

fn put_error_fields(out: &mut Vec<u8>, severity: &str, error: &SqlError) {
    put_field(out, b'S', Some(severity));
    put_field(out, b'V', Some(severity));
    put_field(out, b'C', Some(&error.code.to_string()));
    put_field(out, b'M', Some(&error.message));
    put_field(out, b'D', error.detail.as_deref());
    put_field(out, b'H', error.hint.as_deref());
    put_field(out, b's', error.schema.as_deref());
    put_field(out, b't', error.table.as_deref());
    put_field(out, b'c', error.column.as_deref());
    put_field(out, b'd', error.data_type.as_deref());
    put_field(out, b'n', error.constraint.as_deref());
}

fn put_field(out: &mut Vec<u8>, code: u8, value: Option<&str>) {
    if let Some(value) = value {
        out.push(code);
        put_string(out, value);
    }
}
