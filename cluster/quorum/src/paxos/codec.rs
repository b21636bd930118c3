//! Encodes an acceptor's state on disk, version 1.
//!
//! ```text
//! state  = 1 u8 | promised ballot | accepted vote? | committed vote?
//! ballot = time u64 | node u64
//! vote   = ballot | origin ballot | base ballot | value bytes
//! vote?  = 0 u8, or 1 u8 | vote
//! ```
//! A *vote* is a [`BallotedDecree`]: a decree and the ballot under which it was accepted or committed.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Hlc, NodeId};

use crate::paxos::{Acceptor, Ballot, BallotedDecree, Decree};

const VERSION: u8 = 1;
/// Maximum time of a ballot. It leaves enough timestamps for higher ballots.
const TIME_MAX: u64 = i64::MAX as u64 / 2;

impl Acceptor {
    pub fn encode(&self) -> Vec<u8> {
        let bytes_of = |vote: &Option<BallotedDecree>| vote.as_ref().map_or(0, vote_bytes);
        let mut out = Encoder::with_capacity(20 + bytes_of(&self.accepted) + bytes_of(&self.committed));
        out.u8(VERSION);
        put_ballot(&mut out, self.promised);
        out.option(self.accepted.as_ref(), put_vote);
        out.option(self.committed.as_ref(), put_vote);
        out.into_vec()
    }

    /// Decodes the output of [`Acceptor::encode`]. Anything else is an error.
    pub fn decode(bytes: &[u8]) -> Result<Acceptor, DecodeError> {
        let mut reader = Decoder::new(bytes);
        if reader.u8("paxos state version")? != VERSION {
            return Err(DecodeError("paxos state version"));
        }
        let promised = take_ballot(&mut reader)?;
        let accepted = reader.option("vote", take_vote)?;
        let committed = reader.option("vote", take_vote)?;
        reader.end("paxos state")?;
        Ok(Acceptor::restored(promised, accepted, committed))
    }
}

/// Returns an upper bound for the size of an encoded vote, in bytes.
fn vote_bytes(vote: &BallotedDecree) -> usize {
    vote.decree.value.len() + 56
}

pub(super) fn put_ballot(out: &mut Encoder, ballot: Ballot) {
    out.u64(ballot.time.0);
    out.u64(ballot.node.0);
}

pub(super) fn take_ballot(reader: &mut Decoder<'_>) -> Result<Ballot, DecodeError> {
    let time = reader.u64("ballot time")?;
    if time > TIME_MAX {
        return Err(DecodeError("ballot time"));
    }
    Ok(Ballot { time: Hlc(time), node: NodeId(reader.u64("ballot node")?) })
}

pub(super) fn put_vote(out: &mut Encoder, BallotedDecree { ballot, decree }: &BallotedDecree) {
    put_ballot(out, *ballot);
    put_ballot(out, decree.origin);
    put_ballot(out, decree.base);
    out.bytes(&decree.value);
}

pub(super) fn take_vote(reader: &mut Decoder<'_>) -> Result<BallotedDecree, DecodeError> {
    let ballot = take_ballot(reader)?;
    let (origin, base) = (take_ballot(reader)?, take_ballot(reader)?);
    let value = Bytes::copy_from_slice(reader.bytes("decree")?);
    Ok(BallotedDecree { ballot, decree: Decree { origin, base, value } })
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;

    use super::*;

    pub(in crate::paxos) fn ballot() -> impl Strategy<Value = Ballot> {
        (0..=TIME_MAX, any::<u64>()).prop_map(|(time, node)| Ballot { time: Hlc(time), node: NodeId(node) })
    }

    pub(in crate::paxos) fn vote() -> impl Strategy<Value = BallotedDecree> {
        let decree = (ballot(), ballot(), prop::collection::vec(any::<u8>(), 0..20))
            .prop_map(|(origin, base, value)| Decree { origin, base, value: value.into() });
        (ballot(), decree).prop_map(|(ballot, decree)| BallotedDecree { ballot, decree })
    }

    proptest! {
        #[test]
        fn state_round_trips_and_truncation_is_rejected(
            promised in ballot(),
            accepted in prop::option::of(vote()),
            committed in prop::option::of(vote()),
        ) {
            let acceptor = Acceptor::restored(promised, accepted, committed);
            let bytes = acceptor.encode();
            prop_assert_eq!(Acceptor::decode(&bytes), Ok(acceptor));
            for cut in 0..bytes.len() {
                prop_assert!(Acceptor::decode(&bytes[..cut]).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = Acceptor::decode(&bytes);
        }
    }

    #[test]
    fn the_encoding_does_not_change() {
        let ballot = |time| Ballot { time: Hlc(time), node: NodeId(2) };
        let decree = Decree { origin: ballot(7), base: ballot(5), value: Bytes::from_static(b"xy") };
        let acceptor =
            Acceptor::restored(ballot(9), Some(BallotedDecree { ballot: ballot(8), decree }), None);
        let mut expected = vec![1];
        for (time, flag) in [(9u64, Some(1u8)), (8, None), (7, None), (5, None)] {
            expected.extend(time.to_le_bytes());
            expected.extend(2u64.to_le_bytes());
            expected.extend(flag);
        }
        expected.extend([2, b'x', b'y', 0]);
        assert_eq!(acceptor.encode(), expected);
    }
}
