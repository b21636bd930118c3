//! Encodes the requests of proposers and the replies of acceptors, which are sent between nodes.
//!
//! ```text
//! request = 1 u8 | ballot | epoch u64                           prepare
//!         | 2 u8 | vote | epoch u64                             accept
//!         | 3 u8 | vote | keep u8                               commit
//!         | 4 u8 | vote                                         inform
//! reply   = 1 u8 | ballot | accepted vote? | committed vote?    promised
//!         | 2 u8 | ballot                                       accepted
//!         | 3 u8 | ballot                                       committed
//!         | 4 u8 | ballot | promised ballot | seen ballot       rejected
//!         | 5 u8 | ballot | epoch u64                           electorate changed
//! ```
//! `codec.rs` describes ballots and votes.

use core_types::{DecodeError, Decoder, Encoder};

use super::{
    Reply, ReplyBody, Request,
    codec::{put_ballot, put_vote, take_ballot, take_vote},
};

const PREPARE: u8 = 1;
const ACCEPT: u8 = 2;
const COMMIT: u8 = 3;
const INFORM: u8 = 4;

const PROMISED: u8 = 1;
const ACCEPTED: u8 = 2;
const COMMITTED: u8 = 3;
const REJECTED: u8 = 4;
const ELECTORATE_CHANGED: u8 = 5;

impl Request {
    pub fn encode(&self, out: &mut Encoder) {
        match self {
            Request::Prepare { ballot, epoch } => {
                out.u8(PREPARE);
                put_ballot(out, *ballot);
                out.u64(*epoch);
            }
            Request::Accept { balloted_decree, epoch } => {
                out.u8(ACCEPT);
                put_vote(out, balloted_decree);
                out.u64(*epoch);
            }
            Request::Commit { balloted_decree, keep } => {
                out.u8(COMMIT);
                put_vote(out, balloted_decree);
                out.u8(u8::from(*keep));
            }
            Request::Inform { balloted_decree } => {
                out.u8(INFORM);
                put_vote(out, balloted_decree);
            }
        }
    }

    /// Reads a request that [`Request::encode`] wrote. Copies the decree, so the request does not borrow the input.
    pub fn decode(reader: &mut Decoder<'_>) -> Result<Request, DecodeError> {
        match reader.u8("paxos request")? {
            PREPARE => {
                Ok(Request::Prepare { ballot: take_ballot(reader)?, epoch: reader.u64("paxos epoch")? })
            }
            ACCEPT => {
                let balloted_decree = take_vote(reader)?;
                Ok(Request::Accept { balloted_decree, epoch: reader.u64("paxos epoch")? })
            }
            COMMIT => {
                let balloted_decree = take_vote(reader)?;
                let keep = match reader.u8("paxos commit")? {
                    0 => false,
                    1 => true,
                    _ => return Err(DecodeError("paxos commit")),
                };
                Ok(Request::Commit { balloted_decree, keep })
            }
            INFORM => Ok(Request::Inform { balloted_decree: take_vote(reader)? }),
            _ => Err(DecodeError("paxos request")),
        }
    }
}

impl Reply {
    pub fn encode(&self, out: &mut Encoder) {
        let kind = match self.body {
            ReplyBody::Promised { .. } => PROMISED,
            ReplyBody::Accepted => ACCEPTED,
            ReplyBody::Committed => COMMITTED,
            ReplyBody::Rejected { .. } => REJECTED,
            ReplyBody::ElectorateChanged { .. } => ELECTORATE_CHANGED,
        };
        out.u8(kind);
        put_ballot(out, self.ballot);
        match &self.body {
            ReplyBody::Promised { accepted, committed } => {
                out.option(accepted.as_ref(), put_vote);
                out.option(committed.as_ref(), put_vote);
            }
            ReplyBody::Accepted | ReplyBody::Committed => {}
            ReplyBody::Rejected { promised, seen } => {
                put_ballot(out, *promised);
                put_ballot(out, *seen);
            }
            ReplyBody::ElectorateChanged { epoch } => out.u64(*epoch),
        }
    }

    /// Reads a reply that [`Reply::encode`] wrote. Copies the decrees, so the reply does not borrow the input.
    pub fn decode(reader: &mut Decoder<'_>) -> Result<Reply, DecodeError> {
        let kind = reader.u8("paxos reply")?;
        let ballot = take_ballot(reader)?;
        let body = match kind {
            PROMISED => ReplyBody::Promised {
                accepted: reader.option("vote", take_vote)?,
                committed: reader.option("vote", take_vote)?,
            },
            ACCEPTED => ReplyBody::Accepted,
            COMMITTED => ReplyBody::Committed,
            REJECTED => ReplyBody::Rejected { promised: take_ballot(reader)?, seen: take_ballot(reader)? },
            ELECTORATE_CHANGED => ReplyBody::ElectorateChanged { epoch: reader.u64("paxos epoch")? },
            _ => return Err(DecodeError("paxos reply")),
        };
        Ok(Reply { ballot, body })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::paxos::codec::tests::{ballot, vote};

    fn request() -> impl Strategy<Value = Request> {
        prop_oneof![
            (ballot(), any::<u64>()).prop_map(|(ballot, epoch)| Request::Prepare { ballot, epoch }),
            (vote(), any::<u64>())
                .prop_map(|(balloted_decree, epoch)| Request::Accept { balloted_decree, epoch }),
            (vote(), any::<bool>())
                .prop_map(|(balloted_decree, keep)| Request::Commit { balloted_decree, keep }),
            vote().prop_map(|balloted_decree| Request::Inform { balloted_decree }),
        ]
    }

    fn reply() -> impl Strategy<Value = Reply> {
        let votes = (prop::option::of(vote()), prop::option::of(vote()));
        let body = prop_oneof![
            votes.prop_map(|(accepted, committed)| ReplyBody::Promised { accepted, committed }),
            Just(ReplyBody::Accepted),
            Just(ReplyBody::Committed),
            (ballot(), ballot()).prop_map(|(promised, seen)| ReplyBody::Rejected { promised, seen }),
            any::<u64>().prop_map(|epoch| ReplyBody::ElectorateChanged { epoch }),
        ];
        (ballot(), body).prop_map(|(ballot, body)| Reply { ballot, body })
    }

    proptest! {
        #[test]
        fn messages_round_trip_and_truncation_is_rejected(request in request(), reply in reply()) {
            let (mut out, mut answer) = (Encoder::new(), Encoder::new());
            request.encode(&mut out);
            reply.encode(&mut answer);
            let (out, answer) = (out.into_vec(), answer.into_vec());
            let mut reader = Decoder::new(&out);
            prop_assert_eq!(Request::decode(&mut reader), Ok(request));
            prop_assert!(reader.is_empty());
            let mut reader = Decoder::new(&answer);
            prop_assert_eq!(Reply::decode(&mut reader), Ok(reply));
            prop_assert!(reader.is_empty());
            for cut in 0..out.len() {
                prop_assert!(Request::decode(&mut Decoder::new(&out[..cut])).is_err());
            }
            for cut in 0..answer.len() {
                prop_assert!(Reply::decode(&mut Decoder::new(&answer[..cut])).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(kind in 0..7_u8, bytes: Vec<u8>) {
            let bytes = [&[kind], &bytes[..]].concat();
            let _ = Request::decode(&mut Decoder::new(&bytes));
            let _ = Reply::decode(&mut Decoder::new(&bytes));
        }
    }
}
