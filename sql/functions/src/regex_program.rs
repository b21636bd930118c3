//! Compiles a regular expression into a program, and runs all its paths at once (Thompson, 1968; Pike's machine).
//!
//! No library is used, because none can stop in the middle of a search, or prefers the longest match as PostgreSQL does.

use std::ops::Range;
use std::rc::Rc;

use sql_types::{SqlResult, count_steps};

use crate::characters::CharacterClass;
use crate::regex_syntax::{Assertion, Node, Pattern, too_complex};

const MAX_INSTRUCTIONS: usize = 1 << 15;

/// The position of an instruction. Every match begins at 0.
pub(crate) type Address = u16;

/// One step of a program. Unless it says otherwise, the path continues with the next instruction.
#[derive(Clone, Copy)]
enum Instruction {
    /// Takes a character of the set with this index.
    Take(u16),
    Assert(Assertion),
    /// Continues at both addresses, and prefers the first.
    Fork(Address, Address),
    Jump(Address),
    /// Notes the position in this place of [`Path::bounds`].
    Save(u16),
    Match,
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
#[derive(Clone, Default)]
pub(crate) struct Path {
    pub(crate) address: Address,
    /// The byte offset at which the match begins.
    pub(crate) start: usize,
    /// The start and the end of each group. `None` until the first group begins.
    bounds: Option<Rc<[Option<u32>]>>,
}

impl Path {
    pub(crate) fn at(address: Address) -> Path {
        Path { address, ..Path::default() }
    }

    pub(crate) fn group(&self, number: usize) -> Option<Range<usize>> {
        let bounds = self.bounds.as_ref()?;
        Some(bounds[2 * number]? as usize..bounds[2 * number + 1]? as usize)
    }
}

/// A place in a text.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) offset: usize,
    pub(crate) before: Neighbor,
    pub(crate) next: Option<char>,
}

/// A compiled pattern, with the memory that running it needs.
pub(crate) struct Program {
    instructions: Vec<Instruction>,
    pub(crate) pattern: Pattern,
    /// The last round in which a path has reached each instruction. Later paths of the same round end there.
    reached_in: Vec<u64>,
    round: u64,
    pending: Vec<Path>,
}

impl Program {
    pub(crate) fn compile(tree: &Node, pattern: Pattern) -> SqlResult<Program> {
        let mut compiler = Compiler { instructions: Vec::new(), nodes: 0 };
        compiler.add_node(tree)?;
        compiler.add(Instruction::Match)?;
        let (reached_in, instructions) = (vec![0; compiler.instructions.len()], compiler.instructions);
        Ok(Program { instructions, pattern, reached_in, round: 0, pending: Vec::new() })
    }

    /// Returns the number of instructions and sets, to which the memory is proportional.
    pub(crate) fn size(&self) -> usize {
        self.instructions.len() + self.pattern.sets.len()
    }

    /// Moves `paths` past the character at a position into `survivors`, in the order of their preference. Returns the
    /// best path that matches before this character, with the number of survivors that are better.
    pub(crate) fn advance(
        &mut self,
        paths: impl DoubleEndedIterator<Item = Path>,
        position: Position,
        survivors: &mut Vec<Path>,
    ) -> SqlResult<Option<(Path, usize)>> {
        let (after, mut found, mut steps) = (Neighbor::of(position.next), None, 1);
        self.round += 1;
        self.pending.extend(paths.rev());
        while let Some(mut path) = self.pending.pop() {
            loop {
                let address = usize::from(path.address);
                if self.reached_in[address] == self.round {
                    break;
                }
                self.reached_in[address] = self.round;
                (path.address, steps) = (path.address + 1, steps + 1);
                match self.instructions[address] {
                    Instruction::Take(set) => {
                        if position
                            .next
                            .is_some_and(|next| self.pattern.sets[usize::from(set)].contains(next))
                        {
                            survivors.push(path);
                        }
                        break;
                    }
                    Instruction::Assert(assertion) if holds(assertion, position.before, after) => {}
                    Instruction::Assert(_) => break,
                    Instruction::Fork(preferred, other) => {
                        self.pending.push(Path { address: other, ..path.clone() });
                        path.address = preferred;
                    }
                    Instruction::Jump(target) => path.address = target,
                    Instruction::Save(place) => {
                        let bounds =
                            path.bounds.get_or_insert_with(|| vec![None; 2 * self.pattern.groups].into());
                        Rc::make_mut(bounds)[usize::from(place)] = u32::try_from(position.offset).ok();
                    }
                    Instruction::Match => {
                        found = Some((path, survivors.len()));
                        break;
                    }
                }
            }
        }
        count_steps(steps).map(|()| found)
    }

    /// Returns the path and the end of the first match from a byte offset on. Among the matches with the same start,
    /// a greedy pattern takes the longest.
    pub(crate) fn locate(&mut self, text: &str, mut offset: usize) -> SqlResult<Option<(Path, usize)>> {
        let (mut paths, mut survivors, mut best) = (Vec::new(), Vec::new(), None);
        let mut before = Neighbor::of(text[..offset].chars().next_back());
        loop {
            if best.is_none() {
                paths.push(Path { start: offset, ..Path::default() });
            }
            let next = text[offset..].chars().next();
            let found = self.advance(paths.drain(..), Position { offset, before, next }, &mut survivors)?;
            if let Some((path, better_paths)) = found {
                if self.pattern.has_lazy {
                    survivors.truncate(better_paths);
                }
                survivors.retain(|other| other.start <= path.start);
                best = Some((path, offset));
            }
            let Some(next) = next.filter(|_| best.is_none() || !survivors.is_empty()) else {
                return Ok(best);
            };
            (offset, before) = (offset + next.len_utf8(), Neighbor::of(Some(next)));
            std::mem::swap(&mut paths, &mut survivors);
        }
    }
}

struct Compiler {
    instructions: Vec<Instruction>,
    /// Number of compiled nodes. A repeated empty group takes time, although it adds no instruction.
    nodes: usize,
}

impl Compiler {
    fn next_address(&self) -> Address {
        self.instructions.len() as Address
    }

    fn add(&mut self, instruction: Instruction) -> SqlResult<Address> {
        if self.instructions.len() == MAX_INSTRUCTIONS {
            return Err(too_complex());
        }
        self.instructions.push(instruction);
        Ok(self.next_address() - 1)
    }

    /// Adds an instruction that is replaced once its target is known.
    fn add_placeholder(&mut self) -> SqlResult<Address> {
        self.add(Instruction::Match)
    }

    /// Replaces a placeholder with a choice between `inner` and the next address.
    fn set_fork(&mut self, at: Address, inner: Address, prefers_inner: bool) {
        let outer = self.next_address();
        self.instructions[usize::from(at)] =
            if prefers_inner { Instruction::Fork(inner, outer) } else { Instruction::Fork(outer, inner) };
    }

    fn add_node(&mut self, node: &Node) -> SqlResult<()> {
        count_steps(1)?;
        self.nodes += 1;
        if self.nodes > 4 * MAX_INSTRUCTIONS {
            return Err(too_complex());
        }
        match node {
            Node::Set(set) => self.add(Instruction::Take(*set as u16)).map(drop),
            Node::Assertion(assertion) => self.add(Instruction::Assert(*assertion)).map(drop),
            Node::Group { number: None, alternatives } => self.add_alternatives(alternatives),
            Node::Group { number: Some(number), alternatives } => {
                self.add(Instruction::Save(2 * *number as u16))?;
                self.add_alternatives(alternatives)?;
                self.add(Instruction::Save(2 * *number as u16 + 1)).map(drop)
            }
            Node::Repetition { node, least, most, is_greedy } => {
                self.add_repetition(node, *least, *most, *is_greedy)
            }
        }
    }

    fn add_alternatives(&mut self, alternatives: &[Vec<Node>]) -> SqlResult<()> {
        let mut jumps = Vec::new();
        for (index, sequence) in alternatives.iter().enumerate() {
            let fork = (index + 1 < alternatives.len()).then(|| self.add_placeholder()).transpose()?;
            sequence.iter().try_for_each(|node| self.add_node(node))?;
            if let Some(fork) = fork {
                jumps.push(self.add_placeholder()?);
                self.set_fork(fork, fork + 1, true);
            }
        }
        for jump in jumps {
            self.instructions[usize::from(jump)] = Instruction::Jump(self.next_address());
        }
        Ok(())
    }

    fn add_repetition(
        &mut self,
        node: &Node,
        least: u32,
        most: Option<u32>,
        is_greedy: bool,
    ) -> SqlResult<()> {
        let (mut forks, mut last_copy) = (Vec::new(), 0);
        for copy in 0..most.unwrap_or(least.max(1)) {
            if copy >= least {
                forks.push(self.add_placeholder()?);
            }
            last_copy = self.next_address();
            self.add_node(node)?;
        }
        if most.is_none() {
            let again = self.add_placeholder()?;
            self.set_fork(again, last_copy, is_greedy);
        }
        forks.into_iter().for_each(|fork| self.set_fork(fork, fork + 1, is_greedy));
        Ok(())
    }
}
