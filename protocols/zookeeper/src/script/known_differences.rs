//! The intentional differences from Apache ZooKeeper that comparisons have to accept, each defined as narrowly as
//! possible. `docs/zookeeper/compatibility.md` lists them.

use super::runner::PlayedBlock;

/// Returns `true` if the responses of this server (`ours`) and ZooKeeper (`theirs`) to the same block differ only in an
/// intentional way.
pub fn is_known_difference(ours: &PlayedBlock, theirs: &PlayedBlock) -> bool {
    ours.block == theirs.block && refuses_delete_container(ours, theirs)
}

/// deleteContainer is meant for ZooKeeper's own servers, and no client library sends it. ZooKeeper tries to decode the
/// record. This server treats the opcode as unknown and closes the connection.
fn refuses_delete_container(ours: &PlayedBlock, theirs: &PlayedBlock) -> bool {
    let [part] = &ours.block[..] else { return false };
    let prefix = format!("{}< ", part.who);
    let texts = |played_block: &PlayedBlock| -> Option<Vec<String>> {
        let lines = played_block.output.iter().filter(|line| !line.contains("< event "));
        lines.map(|line| Some(line.strip_prefix(&prefix)?.to_owned())).collect()
    };
    let events = |block: &PlayedBlock| -> Vec<String> {
        block.output.iter().filter(|line| line.contains("< event ")).cloned().collect()
    };
    let (Some(our_messages), Some(their_messages)) = (texts(ours), texts(theirs)) else { return false };
    part.commands == ["20", "ping"]
        && events(ours) == events(theirs)
        && matches!(&our_messages[..], [rejected, closed]
            if rejected.ends_with(": error -6 zxid=-1") && closed == "connection closed")
        && matches!(&their_messages[..], [rejected, alive]
            if rejected.contains(": error -5 zxid=") && alive.starts_with("-2: ok "))
}

/// Returns `true` if ZooKeeper has closed a connection to which a session has just moved. ZooKeeper does this now and
/// then, but not in every run of the same script. The rest of the script is then useless, so the script must run again.
/// The names of clients whose sessions move begin with `x`.
pub fn has_hung_up(ours: &PlayedBlock, theirs: &PlayedBlock) -> bool {
    let [part] = &ours.block[..] else { return false };
    let closed = format!("{}< connection closed", part.who);
    part.who.starts_with('x')
        && ours.block == theirs.block
        && theirs.output == [closed.as_str()]
        && !ours.output.contains(&closed)
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::*;

    #[test]
    fn only_delete_container_is_a_known_difference() {
        let block = |text: &str| parse(text).remove(0);
        let ours = "c1> 20\nc1> ping\nc1< 4: error -6 zxid=-1\nc1< connection closed\n";
        let theirs = "c1> 20\nc1> ping\nc1< 4: error -5 zxid=9\nc1< -2: ok zxid=9\n";
        assert!(is_known_difference(&block(ours), &block(theirs)));
        assert!(!is_known_difference(&block(theirs), &block(ours)));
        let with_other_opcode = |text: &str| block(&text.replace("> 20", "> 13"));
        assert!(!is_known_difference(&with_other_opcode(ours), &with_other_opcode(theirs)));
        let (ours_moved, theirs_moved) =
            ("x1> ping\nx1< -2: ok zxid=9\n", "x1> ping\nx1< connection closed\n");
        assert!(has_hung_up(&block(ours_moved), &block(theirs_moved)));
        assert!(
            !has_hung_up(&block(theirs_moved), &block(ours_moved)),
            "this server must not close the connection"
        );
        let event = format!("{theirs}c1< event created /a zxid=9\n");
        assert!(!is_known_difference(&block(ours), &block(&event)));
    }
}
