//! Scripted clients, and the text format of the transcripts in `tests/golden/`.
//!
//! [`requests`] encodes a command as a request, and [`replies`] formats a response as a line of text. [`ScriptClient`]
//! is a client that uses both modules. [`ScriptRunner`] runs whole scripts on a server, over any transport.

mod client;
mod known_differences;
pub mod replies;
pub mod requests;
mod runner;

pub use client::{MessageKind, ReceivedMessage, ReplyError, ScriptClient, SessionCredentials};
pub use known_differences::{has_hung_up, is_known_difference};
pub use replies::{RawNumbers, ReplyNames};
pub use runner::{ClientCommands, PlayedBlock, ScriptBlock, ScriptRunner, ScriptTransport, parse, print};
