//! Deletes the znodes that a program has left, so that the next program starts with an empty tree.

use std::io;

use zookeeper::script::{PlayedBlock, ScriptBlock, ScriptRunner, ScriptTransport};

use super::program::{ADMIN, alone};

/// Number of requests that are sent before their responses are read.
const BATCH: usize = 50;
/// Root of the server's own znodes. Of these, only the znodes below [`QUOTAS`] are deleted.
const SYSTEM: &str = "/zookeeper";
const QUOTAS: &str = "/zookeeper/quota";

/// Deletes every znode except the server's own, and ends the session of the admin client. Also resets the access
/// control lists of the znodes `lists`. The requests and responses are appended to `played_blocks`, because they affect
/// the responses to the next program.
///
/// # Errors
/// Fails if the server does not respond.
pub(crate) fn sweep<W: ScriptTransport>(
    script_runner: &mut ScriptRunner<W>,
    lists: &[&str],
    played_blocks: &mut Vec<PlayedBlock>,
) -> io::Result<()> {
    let mut play = |block: ScriptBlock| {
        let responses = script_runner.play(&block)?;
        played_blocks.push(PlayedBlock { block, output: responses.clone() });
        io::Result::Ok(responses)
    };
    let lists: Vec<String> = lists.iter().map(|path| format!("setacl {path}")).collect();
    play(alone(ADMIN, &lists))?;
    let mut found: Vec<String> = Vec::new();
    let mut level = vec![String::new(), QUOTAS.to_owned()];
    while !level.is_empty() {
        let mut next = Vec::new();
        for batch in level.chunks(BATCH) {
            let children = |path: &String| format!("children {}", if path.is_empty() { "/" } else { path });
            let responses = play(alone(ADMIN, &batch.iter().map(children).collect::<Vec<_>>()))?;
            for (path, line) in batch.iter().zip(&responses) {
                next.extend(names(line).map(|name| format!("{path}/{name}")).filter(|path| path != SYSTEM));
            }
        }
        found.extend(next.iter().cloned());
        level = next;
    }
    for batch in found.rchunks(BATCH) {
        let deletes: Vec<String> = batch.iter().rev().map(|path| format!("delete {path}")).collect();
        play(alone(ADMIN, &deletes))?;
    }
    play(alone(ADMIN, &["close"]))?;
    Ok(())
}

/// Returns the names in a response to `children`.
fn names(line: &str) -> impl Iterator<Item = &str> {
    let list = line.split_once('[').and_then(|(_, rest)| rest.split_once(']')).map_or("", |(list, _)| list);
    list.split(' ').filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_from_an_answer() {
        assert_eq!(names("admin< 3: [a b-1 c] zxid=4").collect::<Vec<_>>(), ["a", "b-1", "c"]);
        assert_eq!(names("admin< 3: [] zxid=4").count(), 0);
        assert_eq!(names("admin< 3: error -101 zxid=4").count(), 0);
    }
}
