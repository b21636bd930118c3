//! Counts the starts of a node, in the file `STARTS`. One run of a node on its disk is an *incarnation*.
//!
//! ```text
//! starts <count>\n
//! life <16 hex digits>\n ...       random number of each of the latest incarnations, newest first
//! checksum <crc-32c of the lines above, 8 hex digits>\n
//! ```
//! The count is 0 until the log exists. So if the count is higher and the folder `log` is empty, the log was lost.
//!
//! A start stores the new count before it sends anything, so each incarnation has its own number. Peers remember the
//! latest incarnation of this node: its number and its random number. If the node's disk is restored to an older state,
//! its next incarnation reuses a number, and other nodes reject it. After several more starts, the count exceeds the
//! remembered number. Other nodes then still detect the restored disk: heartbeats contain the random numbers in this
//! file, and the one for the remembered incarnation is different.

use core_types::Error;
use runtime::Disk;

use crate::identity::{self, damaged, field, unusable, with_checksum};

pub(crate) const FILE: &str = "STARTS";

/// Number of incarnations whose random numbers are kept. A node that has seen none of these incarnations cannot detect
/// that the disk was restored.
pub(crate) const INCARNATIONS_MAX: usize = 16;

/// Past and current incarnations of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct IncarnationHistory {
    /// Number of incarnations, including the current one.
    pub(crate) count: u64,
    /// Random numbers of the latest incarnations, newest first.
    pub(crate) lives: Vec<u64>,
}

/// Returns the earlier incarnations. Must be called before the log is opened. The directory must already have an
/// identity.
pub(crate) fn load_history(disk: &Disk) -> Result<IncarnationHistory, Error> {
    let Some(history) = identity::read(disk, FILE, parse)? else {
        let history = IncarnationHistory::default();
        return disk.replace_atomically(FILE, print(&history).as_bytes()).map(|()| history).map_err(unusable);
    };
    Ok(history)
}

impl IncarnationHistory {
    /// Records a new incarnation, which has the random number `nonce`. Must be called after the log was opened. The
    /// first incarnation has the number 1.
    pub(crate) fn record(mut self, disk: &Disk, nonce: u64) -> Result<IncarnationHistory, Error> {
        self.count = self.count.checked_add(1).ok_or_else(damaged)?;
        self.lives.insert(0, nonce);
        self.lives.truncate(INCARNATIONS_MAX);
        disk.replace_atomically(FILE, print(&self).as_bytes()).map_err(unusable)?;
        Ok(self)
    }
}

fn print(incarnation_history: &IncarnationHistory) -> String {
    let lives: String = incarnation_history.lives.iter().map(|life| format!("life {life:016x}\n")).collect();
    with_checksum(format!("starts {}\n{lives}", incarnation_history.count))
}

pub(crate) fn parse(bytes: &[u8]) -> Result<IncarnationHistory, Error> {
    let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
    let mut lines = text.lines();
    let count = field(lines.next(), "starts")?.parse().map_err(|_| damaged())?;
    let life = |line| u64::from_str_radix(field(Some(line), "life")?, 16).map_err(|_| damaged());
    let lives =
        lines.take_while(|line| !line.starts_with("checksum ")).map(life).collect::<Result<_, _>>()?;
    let incarnation_history = IncarnationHistory { count, lives };
    if print(&incarnation_history).as_bytes() == bytes { Ok(incarnation_history) } else { Err(damaged()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record_incarnation(disk: &Disk, nonce: u64) -> Result<IncarnationHistory, Error> {
        load_history(disk)?.record(disk, nonce)
    }

    #[test]
    fn every_start_has_a_different_number() {
        let disk = Disk::in_memory();
        for count in 1..=40 {
            let lives: Vec<u64> = (1..=count).rev().take(INCARNATIONS_MAX).collect();
            assert_eq!(record_incarnation(&disk, count), Ok(IncarnationHistory { count, lives }));
        }
    }

    #[test]
    fn an_interrupted_start_is_counted_or_has_no_effect() {
        let (disk, sim) = Disk::simulated(7);
        sim.record_crash_points();
        let count = |disk: &Disk| record_incarnation(disk, 7).map(|starts| starts.count);
        assert_eq!((count(&disk), count(&disk)), (Ok(1), Ok(2)));
        for (nth, boundary) in sim.take_crash_points().into_iter().enumerate() {
            let (disk, _) = boundary.crash(nth as u64);
            let next = count(&disk);
            assert!(matches!(next, Ok(1..=3)), "at boundary {nth}: {next:?}");
        }
    }

    #[test]
    fn damage_is_detected() {
        let text = print(&IncarnationHistory { count: 5, lives: vec![1 << 60, 3] });
        for offset in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[offset] ^= 1;
            assert!(parse(&bytes).is_err(), "bit flipped at {offset}");
        }
    }
}
