//! Describes messages between nodes in words, for the traces of the simulator and for people who learn Raft.

use raft::eraftpb::{Message, MessageType};

use multi_raft::{
    replica::message::{GroupMessage, NodeFrame, decode},
    snapshot::SnapshotMessage,
};

/// Describes a message between nodes, with one line for each part of the message. Returns an empty list if the message
/// cannot be decoded.
pub fn explain(message: &[u8]) -> Vec<String> {
    match decode(message) {
        Err(_) => rpc::explain(message).into_iter().collect(),
        Ok((incarnation, NodeFrame::Heartbeat { stalled, .. })) => {
            let disk = if stalled { ", but its disk does not respond" } else { "" };
            vec![format!("the node is alive{disk}; its log is durable up to LSN {}", incarnation.log_durable)]
        }
        Ok((_, NodeFrame::Rejected { start, .. })) => {
            vec![format!(
                "start {start} of the receiver is rejected: its disk was set back to an older state"
            )]
        }
        Ok((_, NodeFrame::GroupMessages(messages))) => {
            messages.iter().map(|(group, message)| format!("group {group}: {}", describe(message))).collect()
        }
    }
}

/// Returns whether a message between nodes grants a vote.
pub fn grants_vote(message: &[u8]) -> bool {
    let Ok((_, NodeFrame::GroupMessages(messages))) = decode(message) else { return false };
    messages.iter().any(|(_, message)| match message {
        GroupMessage::Raft(raft) => raft.msg_type == MessageType::MsgRequestVoteResponse && !raft.reject,
        _ => false,
    })
}

fn describe(message: &GroupMessage) -> String {
    match message {
        GroupMessage::Raft(raft) => describe_raft(raft),
        GroupMessage::Propose { id, entry } => {
            format!("request to propose: number {}, {} bytes", id.number, entry.len())
        }
        GroupMessage::ChangeMembers { members } => format!("request to make {:?} the voters", members.voters),
        GroupMessage::Snapshot(SnapshotMessage::NeedState { least }) => {
            format!("the sender's state is damaged: it needs a state that contains entry {least}")
        }
        GroupMessage::Notification { note, .. } => {
            format!("notification for the leader, {} bytes", note.len())
        }
        GroupMessage::NotificationAck { .. } => "the leader has received the notification".to_owned(),
        GroupMessage::Snapshot(_) => "request for a chunk of a snapshot, or its answer".to_owned(),
        GroupMessage::ForOwner { is_bulk: true, content } => {
            format!("fetched batches, {} bytes", content.len())
        }
        GroupMessage::ForOwner { .. } => "announcement of the leader, or another short message".to_owned(),
        GroupMessage::Quiesce { term, index } => {
            format!("every member has entry {index}, term {term}: the group can quiesce")
        }
    }
}

fn describe_raft(m: &Message) -> String {
    let term = m.term;
    let vote = if m.reject { "no" } else { "yes" };
    match m.msg_type {
        MessageType::MsgAppend => {
            let what = match (m.entries.first(), m.entries.last()) {
                (Some(first), Some(last)) => format!("entries {} to {}", first.index, last.index),
                _ => "no entries".to_owned(),
            };
            let index = m.index;
            let of = m.log_term;
            format!(
                "AppendEntries, term {term}: {what}, after entry {index} of term {of}; commit index {}",
                m.commit
            )
        }
        MessageType::MsgAppendResponse if m.reject => {
            format!(
                "AppendEntries rejected, term {term}: entry {} is missing or different; try from {}",
                m.index, m.reject_hint
            )
        }
        MessageType::MsgAppendResponse => {
            format!("AppendEntries accepted, term {term}: all entries up to {} are durable", m.index)
        }
        MessageType::MsgRequestPreVote => {
            format!(
                "PreVote request, term {term}: the sender's log ends with entry {} of term {}",
                m.index, m.log_term
            )
        }
        MessageType::MsgRequestPreVoteResponse => format!("PreVote answer, term {term}: {vote}"),
        MessageType::MsgRequestVote => {
            format!(
                "RequestVote, term {term}: the sender's log ends with entry {} of term {}",
                m.index, m.log_term
            )
        }
        MessageType::MsgRequestVoteResponse => format!("RequestVote answer, term {term}: {vote}"),
        MessageType::MsgHeartbeat => format!("heartbeat, term {term}; commit index {}", m.commit),
        MessageType::MsgHeartbeatResponse => format!("heartbeat answer, term {term}"),
        MessageType::MsgReadIndex => {
            "ReadIndex request: which entry must be applied before a read?".to_owned()
        }
        MessageType::MsgReadIndexResp => format!("ReadIndex answer: entry {}", m.index),
        MessageType::MsgSnapshot => {
            format!(
                "snapshot offer, term {term}: the state after entry {}",
                m.get_snapshot().get_metadata().index
            )
        }
        MessageType::MsgTransferLeader => "request to become the leader".to_owned(),
        MessageType::MsgTimeoutNow => format!("TimeoutNow, term {term}: the receiver must campaign at once"),
        other => format!("{other:?}, term {term}"),
    }
}

#[cfg(test)]
mod tests {
    use core_types::GroupId;

    use super::*;
    use multi_raft::replica::message::Incarnation;

    #[test]
    fn a_granted_vote_is_described_and_recognized() {
        let incarnation = Incarnation { number: 3, nonce: 4, log_found: 5, log_durable: 6 };
        let mut vote = Message { msg_type: MessageType::MsgRequestVoteResponse, ..Message::default() };
        vote.term = 7;
        let frame = |vote: &Message| {
            let message = GroupMessage::Raft(Box::new(vote.clone()));
            incarnation.frame(&NodeFrame::GroupMessages(vec![(GroupId(2), message)]))
        };
        assert_eq!(explain(&frame(&vote)), ["group 2: RequestVote answer, term 7: yes"]);
        assert!(grants_vote(&frame(&vote)));
        vote.reject = true;
        assert!(!grants_vote(&frame(&vote)));
        assert!(explain(b"?").is_empty() && !grants_vote(b"?"));
    }
}
