//! Reduces a program with a difference to the part that causes it.
//!
//! First blocks and then single commands are removed, as long as the servers still differ. Each attempt uses new
//! servers, because a difference leaves traces in the data.

use bench::BenchResult;
use zookeeper::script::{ClientCommands, PlayedBlock, ScriptBlock, print};

use super::{Both, ServerPair};

/// Maximum number of attempts, each of which takes some seconds.
const ATTEMPTS: usize = 150;

/// Describes the block at index `at`, which differs: the commands of the clients with different responses, and the
/// lines that only one side has returned.
pub(crate) fn describe_difference(both: &Both, at: usize) -> String {
    let lines = |played_blocks: &[PlayedBlock]| {
        played_blocks.get(at).map_or(vec![], |played_block| played_block.output.clone())
    };
    let (ours, theirs) = (lines(&both.ours), lines(&both.theirs));
    let mut sent =
        both.theirs.get(at).or(both.ours.get(at)).map_or(vec![], |played_block| played_block.block.clone());
    let lines_of_client = |responses: &[String], client: &str| -> Vec<String> {
        responses
            .iter()
            .filter(|line| line.split_once('<').is_some_and(|(name, _)| name == client))
            .cloned()
            .collect()
    };
    sent.retain(|part| lines_of_client(&ours, &part.who) != lines_of_client(&theirs, &part.who));
    let mut text = print(&[PlayedBlock { block: sent, output: vec![] }]);
    let (our_count, their_count) = (ours.len(), theirs.len());
    for line in ours.iter().filter(|line| !theirs.contains(line)) {
        text.push_str(&format!("# Holdfast:  {line}\n"));
    }
    for line in theirs.iter().filter(|line| !ours.contains(line)) {
        text.push_str(&format!("# ZooKeeper: {line}\n"));
    }
    text.push_str(&format!("# Holdfast returned {our_count} lines, ZooKeeper {their_count}\n"));
    text
}

/// Prints the shortest program found that still shows a difference.
///
/// # Errors
/// Fails if servers do not start.
pub(crate) async fn shrink(three: bool, program: &[ScriptBlock]) -> BenchResult<()> {
    let mut attempts = ATTEMPTS;
    let (blocks, by_blocks) =
        reduced(program.to_vec(), async |rest| differs(three, rest).await, &mut attempts).await?;
    let (commands, by_commands) =
        reduced(flat(&blocks), async |rest| differs(three, &program_of(rest)).await, &mut attempts).await?;
    match by_commands.or(by_blocks) {
        Some(text) => {
            let played_blocks =
                program_of(&commands).into_iter().map(|block| PlayedBlock { block, output: vec![] });
            println!("reduced to:\n{}The difference is:\n{text}", print(&played_blocks.collect::<Vec<_>>()));
        }
        None => println!("no shorter program differs on new servers"),
    }
    Ok(())
}

/// Removes pieces of a program that the difference does not depend on. `differs` runs the remaining pieces, and
/// describes the difference. If there is none, the removed pieces are put back. The first attempts remove half of the
/// pieces, later ones ever smaller parts. Returns the remaining pieces, and the description of the last difference.
pub(crate) async fn reduced<T: Clone>(
    mut pieces: Vec<T>,
    differs: impl AsyncFn(&[T]) -> BenchResult<Option<String>>,
    attempts: &mut usize,
) -> BenchResult<(Vec<T>, Option<String>)> {
    let mut last_difference = None;
    let mut size = pieces.len().div_ceil(2);
    loop {
        let mut at = 0;
        while at < pieces.len() {
            if *attempts == 0 {
                return Ok((pieces, last_difference));
            }
            *attempts -= 1;
            let mut fewer = pieces.clone();
            fewer.drain(at..(at + size).min(fewer.len()));
            match differs(fewer.as_slice()).await? {
                Some(text) => {
                    pieces = fewer;
                    last_difference = Some(text);
                }
                None => at += size,
            }
        }
        if size <= 1 {
            return Ok((pieces, last_difference));
        }
        size = size.div_ceil(2);
    }
}

/// Returns the commands of a program, each with the index of its block and the name of its client.
fn flat(program: &[ScriptBlock]) -> Vec<(usize, String, String)> {
    let mut commands = Vec::new();
    for (at, part) in
        program.iter().enumerate().flat_map(|(at, block)| block.iter().map(move |part| (at, part)))
    {
        commands.extend(part.commands.iter().map(|command| (at, part.who.clone(), command.clone())));
    }
    commands
}

/// Builds a program from the commands that [`flat`] returns.
fn program_of(commands: &[(usize, String, String)]) -> Vec<ScriptBlock> {
    let blocks = commands.chunk_by(|a, b| a.0 == b.0);
    let parts = |block: &[(usize, String, String)]| -> ScriptBlock {
        let parts = block.chunk_by(|a, b| a.1 == b.1);
        let commands =
            |part: &[(usize, String, String)]| part.iter().map(|(.., text)| text.clone()).collect();
        parts.map(|part| ClientCommands { who: part[0].1.clone(), commands: commands(part) }).collect()
    };
    blocks.map(parts).collect()
}

/// Runs the program on new servers and describes the first difference. If ZooKeeper closes a connection, later
/// differences are hidden, so the program is repeated. Returns `None` if there is no difference, if a side does not
/// respond, or if ZooKeeper closes a connection in every attempt.
async fn differs(three: bool, program: &[ScriptBlock]) -> BenchResult<Option<String>> {
    let mut pair = None;
    // If a side does not respond, this is not the difference that is being reduced.
    let Ok((both, _)) = ServerPair::play(&mut pair, three, program).await? else { return Ok(None) };
    Ok(both.fault().map(|at| describe_difference(&both, at)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zookeeper_diff::program::program;

    #[test]
    fn a_program_can_be_rebuilt_from_its_commands() {
        let program = program(3, 300);
        assert_eq!(program_of(&flat(&program)), program);
    }
}
