//! Runs all paths through the program of a regular expression at once (Thompson, 1968).
//!
//! No library is used, because none can stop in the middle of a search, or prefers the longest match as PostgreSQL does.

pub(crate) mod compiler;

use std::ops::Range;

use sql_types::{SqlResult, count_steps};

use self::compiler::Piece;
use crate::regex::syntax::{Assertion, Pattern};
use crate::text::characters::CharacterClass;

/// The position of an instruction. Every match begins at 0, and ends after the last instruction.
pub(crate) type Address = u16;

/// One step of a program. Unless it says otherwise, the path continues with the next instruction.
#[derive(Clone, Copy)]
pub(crate) enum Instruction {
    /// Takes a character of the set with this index.
    Take(u16),
    Assert(Assertion),
    /// Continues at this address too.
    Fork(Address),
    Jump(Address),
}

/// Describes the character on one side of a position, as far as assertions need it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Neighbor {
    Missing,
    Newline,
    Word,
    Other,
}

impl Neighbor {
    pub(crate) fn of(character: Option<char>) -> Neighbor {
        match character {
            None => Neighbor::Missing,
            Some('\n') => Neighbor::Newline,
            Some(other) if CharacterClass::Word.contains(other) => Neighbor::Word,
            Some(_) => Neighbor::Other,
        }
    }
}

fn holds(assertion: Assertion, before: Neighbor, after: Neighbor) -> bool {
    let words = (before == Neighbor::Word, after == Neighbor::Word);
    match assertion {
        Assertion::TextStart => before == Neighbor::Missing,
        Assertion::TextEnd => after == Neighbor::Missing,
        Assertion::LineStart => matches!(before, Neighbor::Missing | Neighbor::Newline),
        Assertion::LineEnd => matches!(after, Neighbor::Missing | Neighbor::Newline),
        Assertion::WordStart => words == (false, true),
        Assertion::WordEnd => words == (true, false),
        Assertion::WordBoundary => words.0 != words.1,
        Assertion::NoWordBoundary => words.0 == words.1,
    }
}

/// One way through a program.
#[derive(Clone, Copy)]
pub(crate) struct Path {
    pub(crate) address: Address,
    /// The byte offset at which the match begins.
    start: usize,
}

impl Path {
    pub(crate) fn at(address: Address) -> Path {
        Path { address, start: 0 }
    }
}

/// A place in a text, between two characters.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) before: Neighbor,
    pub(crate) next: Option<char>,
}

impl Position {
    fn at(text: &str, offset: usize) -> Position {
        Position {
            before: Neighbor::of(text[..offset].chars().next_back()),
            next: text[offset..].chars().next(),
        }
    }
}

/// A compiled pattern, with the memory that running it needs.
pub(crate) struct Program {
    instructions: Vec<Instruction>,
    /// The target and the address of each fork and jump, in sorted order.
    branches: Vec<(Address, Address)>,
    pub(crate) pattern: Pattern,
    /// The last round in which a path has reached each address. Later paths of the same round end there.
    reached_in: Vec<u64>,
    round: u64,
    pending: Vec<Address>,
}

impl Program {
    pub(crate) fn new(instructions: Vec<Instruction>, pattern: Pattern) -> Program {
        let branch = |(instruction, address): (&Instruction, Address)| match instruction {
            Instruction::Fork(target) | Instruction::Jump(target) => Some((*target, address)),
            Instruction::Take(_) | Instruction::Assert(_) => None,
        };
        let mut branches: Vec<_> = instructions.iter().zip(0..).filter_map(branch).collect();
        branches.sort_unstable();
        let reached_in = vec![0; instructions.len() + 1];
        Program { instructions, branches, pattern, reached_in, round: 0, pending: Vec::new() }
    }

    /// Returns the address after the last instruction.
    pub(crate) fn end(&self) -> Address {
        self.instructions.len() as Address
    }

    /// Returns the next pending address that no path has reached in this round.
    fn next_pending(&mut self) -> Option<Address> {
        loop {
            let address = self.pending.pop()?;
            if std::mem::replace(&mut self.reached_in[usize::from(address)], self.round) != self.round {
                return Some(address);
            }
        }
    }

    fn accepts(&self, set: u16, character: Option<char>) -> bool {
        character.is_some_and(|character| self.pattern.sets[usize::from(set)].contains(character))
    }

    /// Moves `paths` past the character at a position into `survivors`, and keeps their order. Returns the start of
    /// the first path that reaches `end` before this character.
    pub(crate) fn advance(
        &mut self,
        paths: impl Iterator<Item = Path>,
        position: Position,
        end: Address,
        survivors: &mut Vec<Path>,
    ) -> SqlResult<Option<usize>> {
        let (after, mut found, mut steps) = (Neighbor::of(position.next), None, 2);
        self.round += 1;
        for Path { address, start } in paths {
            self.pending.push(address);
            while let Some(address) = self.next_pending() {
                steps += 1;
                if address == end {
                    found = Some(start);
                    continue;
                }
                match self.instructions[usize::from(address)] {
                    Instruction::Take(set) if self.accepts(set, position.next) => {
                        survivors.push(Path { address: address + 1, start });
                    }
                    Instruction::Assert(assertion) if holds(assertion, position.before, after) => {
                        self.pending.push(address + 1);
                    }
                    Instruction::Take(_) | Instruction::Assert(_) => {}
                    Instruction::Fork(target) => self.pending.extend([target, address + 1]),
                    Instruction::Jump(target) => self.pending.push(target),
                }
            }
        }
        count_steps(steps).map(|()| found)
    }

    /// Returns the first match from a byte offset on. Among the matches with the same start, the pattern's preference decides.
    pub(crate) fn locate(
        &mut self,
        whole: &Piece,
        text: &str,
        mut offset: usize,
    ) -> SqlResult<Option<Range<usize>>> {
        let (mut paths, mut survivors, mut best) = (Vec::new(), Vec::new(), None);
        loop {
            if best.is_none() {
                paths.push(Path { address: 0, start: offset });
            }
            let position = Position::at(text, offset);
            if let Some(start) = self.advance(paths.drain(..), position, self.end(), &mut survivors)? {
                survivors.retain(|other| {
                    other.start < start || (other.start == start && !whole.prefers_shortest())
                });
                best = Some(start..offset);
            }
            let Some(next) = position.next.filter(|_| best.is_none() || !survivors.is_empty()) else {
                return Ok(best);
            };
            offset += next.len_utf8();
            std::mem::swap(&mut paths, &mut survivors);
        }
    }

    /// Matches a piece with the first of these bytes. Returns the end that it prefers among those that fit.
    pub(crate) fn find_end(
        &mut self,
        piece: &Piece,
        text: &str,
        bytes: Range<usize>,
        fits: impl Fn(usize) -> bool,
    ) -> SqlResult<Option<usize>> {
        let (mut paths, mut survivors) = (vec![Path::at(piece.addresses.start)], Vec::new());
        let (mut offset, mut best) = (bytes.start, None);
        while offset <= bytes.end && !paths.is_empty() && !(best.is_some() && piece.prefers_shortest()) {
            let position = Position::at(text, offset);
            if self.advance(paths.drain(..), position, piece.addresses.end, &mut survivors)?.is_some()
                && fits(offset)
            {
                best = Some(offset);
            }
            offset += position.next.map_or(0, char::len_utf8);
            std::mem::swap(&mut paths, &mut survivors);
        }
        Ok(best)
    }

    /// Runs instructions backwards from the end of these bytes. The result is true at the index `n` if the instructions
    /// match the last `n` bytes. It ends where no longer match is possible.
    pub(crate) fn find_starts(
        &mut self,
        addresses: Range<Address>,
        text: &str,
        bytes: Range<usize>,
    ) -> SqlResult<Vec<bool>> {
        let (mut offset, mut survivors, mut fits) = (bytes.end, vec![addresses.end], Vec::new());
        while !survivors.is_empty() {
            let previous = text[bytes.start..offset].chars().next_back();
            self.retreat(&mut survivors, Position::at(text, offset), previous, &addresses)?;
            fits.resize(bytes.end - offset, false);
            fits.push(self.reached_in[usize::from(addresses.start)] == self.round);
            offset -= previous.map_or(0, char::len_utf8);
        }
        Ok(fits)
    }

    /// Replaces `survivors` with the addresses within `addresses` that lead to them by taking the previous character.
    fn retreat(
        &mut self,
        survivors: &mut Vec<Address>,
        position: Position,
        previous: Option<char>,
        addresses: &Range<Address>,
    ) -> SqlResult<()> {
        let (after, mut steps) = (Neighbor::of(position.next), 2);
        self.round += 1;
        self.pending.append(survivors);
        while let Some(address) = self.next_pending() {
            let from = |source| self.branches.partition_point(|branch| *branch < (address, source));
            let branches = &self.branches[from(addresses.start)..from(addresses.end)];
            self.pending.extend(branches.iter().map(|(_, source)| source));
            steps += 3;
            if address == addresses.start {
                continue;
            }
            match self.instructions[usize::from(address - 1)] {
                Instruction::Take(set) if self.accepts(set, previous) => survivors.push(address - 1),
                Instruction::Assert(assertion) if holds(assertion, position.before, after) => {
                    self.pending.push(address - 1)
                }
                Instruction::Fork(_) => self.pending.push(address - 1),
                Instruction::Take(_) | Instruction::Assert(_) | Instruction::Jump(_) => {}
            }
        }
        count_steps(steps)
    }
}
