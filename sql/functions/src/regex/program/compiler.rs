//! Compiles the tree of a regular expression into instructions, and notes the pieces that contain groups.

use std::ops::Range;

use sql_types::{SqlResult, count_steps};

use crate::regex::program::{Address, Instruction};
use crate::regex::syntax::{Node, Preference, too_complex};

const MAX_INSTRUCTIONS: usize = 1 << 15;

/// Describes a part of a pattern. Paths enter it at its first address, and leave it at the address after its last.
pub(crate) struct Piece {
    pub(crate) addresses: Range<Address>,
    /// The first preference within the piece, which decides for the whole piece.
    preference: Option<Preference>,
    has_mixed_preferences: bool,
    pub(crate) shape: Shape,
}

/// Tells how a piece passes its text on to the groups in it.
pub(crate) enum Shape {
    /// Contains no group that captures.
    Plain,
    Group(usize, Box<Piece>),
    Sequence(Vec<Piece>),
    Choice(Vec<Piece>),
    /// Repeats its body any number of times.
    Loop(Box<Piece>),
    /// Lists the copies of a body, each of which may be the last.
    Copies(Vec<Piece>),
}

impl Piece {
    fn plain(addresses: Range<Address>, preference: Option<Preference>) -> Piece {
        Piece { addresses, preference, has_mixed_preferences: false, shape: Shape::Plain }
    }

    /// Builds a piece around others. Its own preference comes before theirs.
    fn around(
        addresses: Range<Address>,
        preference: Option<Preference>,
        inner: Vec<Piece>,
        shape: impl FnOnce(Vec<Piece>) -> Shape,
    ) -> Piece {
        let mut piece = Piece::plain(addresses, preference);
        inner.iter().for_each(|inner| piece.add_preferences(inner));
        if inner.iter().any(Piece::has_groups) {
            piece.shape = shape(inner);
        }
        piece
    }

    fn add_preferences(&mut self, other: &Piece) {
        self.has_mixed_preferences |= self.conflicts_with(other);
        self.preference = self.preference.or(other.preference);
    }

    fn conflicts_with(&self, other: &Piece) -> bool {
        let differs = self.preference.zip(other.preference).is_some_and(|(own, other)| own != other);
        differs || self.has_mixed_preferences || other.has_mixed_preferences
    }

    /// Counts this piece and all pieces in it.
    pub(crate) fn count(&self) -> usize {
        1 + match &self.shape {
            Shape::Plain => 0,
            Shape::Group(_, inner) | Shape::Loop(inner) => inner.count(),
            Shape::Sequence(inner) | Shape::Choice(inner) | Shape::Copies(inner) => {
                inner.iter().map(Piece::count).sum()
            }
        }
    }

    pub(crate) fn has_groups(&self) -> bool {
        !matches!(self.shape, Shape::Plain)
    }

    pub(crate) fn prefers_shortest(&self) -> bool {
        self.preference == Some(Preference::Shortest)
    }
}

/// Returns the instructions, and the piece that covers them all.
pub(crate) fn compile(tree: &Node) -> SqlResult<(Vec<Instruction>, Piece)> {
    let mut compiler = Compiler { instructions: Vec::new(), nodes: 0 };
    let whole = compiler.add_node(tree)?;
    Ok((compiler.instructions, whole))
}

fn has_groups(node: &Node) -> bool {
    count_steps(1).is_ok()
        && match node {
            Node::Set(_) | Node::Assertion(_) => false,
            Node::Group { number, alternatives } => {
                number.is_some() || alternatives.iter().flatten().any(has_groups)
            }
            Node::Repetition { node, .. } => has_groups(node),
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
        self.add(Instruction::Jump(0))
    }

    /// Replaces a placeholder with a fork to the next address.
    fn set_fork(&mut self, at: Address) {
        self.instructions[usize::from(at)] = Instruction::Fork(self.next_address());
    }

    fn add_node(&mut self, node: &Node) -> SqlResult<Piece> {
        count_steps(4)?;
        self.nodes += 1;
        if self.nodes > 4 * MAX_INSTRUCTIONS {
            return Err(too_complex());
        }
        let single = |address| Piece::plain(address..address + 1, None);
        match node {
            Node::Set(set) => self.add(Instruction::Take(*set as u16)).map(single),
            Node::Assertion(assertion) => self.add(Instruction::Assert(*assertion)).map(single),
            Node::Group { number, alternatives } => {
                let inner = self.add_alternatives(alternatives)?;
                let Some(number) = number else { return Ok(inner) };
                let mut group = Piece::plain(inner.addresses.clone(), None);
                group.add_preferences(&inner);
                Ok(Piece { shape: Shape::Group(*number, Box::new(inner)), ..group })
            }
            Node::Repetition { node, least, most, preference } => {
                self.add_repetition(node, *least, *most, *preference)
            }
        }
    }

    fn add_alternatives(&mut self, alternatives: &[Vec<Node>]) -> SqlResult<Piece> {
        if let [sequence] = alternatives {
            return self.add_sequence(sequence);
        }
        let (first, mut jumps, mut pieces) = (self.next_address(), Vec::new(), Vec::new());
        for (index, sequence) in alternatives.iter().enumerate() {
            let fork = (index + 1 < alternatives.len()).then(|| self.add_placeholder()).transpose()?;
            pieces.push(self.add_sequence(sequence)?);
            if let Some(fork) = fork {
                jumps.push(self.add_placeholder()?);
                self.set_fork(fork);
            }
        }
        for jump in jumps {
            self.instructions[usize::from(jump)] = Instruction::Jump(self.next_address());
        }
        Ok(Piece::around(first..self.next_address(), Some(Preference::Longest), pieces, Shape::Choice))
    }

    /// Joins neighbors without groups into one piece, until a node has another preference. PostgreSQL does the same.
    fn add_sequence(&mut self, sequence: &[Node]) -> SqlResult<Piece> {
        let (first, mut pieces) = (self.next_address(), Vec::new());
        let mut joined = Piece::plain(first..first, None);
        for node in sequence {
            let piece = self.add_node(node)?;
            let end = piece.addresses.end;
            if piece.has_groups() || joined.conflicts_with(&piece) {
                pieces.extend([std::mem::replace(&mut joined, Piece::plain(end..end, None)), piece]);
            } else {
                joined.add_preferences(&piece);
                joined.addresses.end = end;
            }
        }
        pieces.push(joined);
        pieces
            .retain(|piece| piece.has_groups() || !piece.addresses.is_empty() || piece.preference.is_some());
        Ok(Piece::around(first..self.next_address(), None, pieces, Shape::Sequence))
    }

    fn add_repetition(
        &mut self,
        node: &Node,
        least: u32,
        most: Option<u32>,
        preference: Option<Preference>,
    ) -> SqlResult<Piece> {
        let first = self.next_address();
        if most == Some(0) {
            return Ok(Piece::plain(first..first, None));
        }
        if least == 0 || !has_groups(node) {
            let copies = self.add_copies(node, least, most)?;
            let shape = |mut copies: Vec<Piece>| match most {
                None => Shape::Loop(Box::new(copies.swap_remove(0))),
                Some(_) => Shape::Copies(copies),
            };
            return Ok(Piece::around(first..self.next_address(), preference, copies, shape));
        }
        // Only the last copy captures, and the copies before it choose their text together.
        self.add_copies(node, least - 1, most.map(|most| most - 1))?;
        let last = self.add_node(node)?;
        let earlier = Piece::plain(first..last.addresses.start, preference.or(last.preference));
        Ok(Piece::around(first..self.next_address(), preference, vec![earlier, last], Shape::Sequence))
    }

    fn add_copies(&mut self, node: &Node, least: u32, most: Option<u32>) -> SqlResult<Vec<Piece>> {
        let (mut forks, mut copies) = (Vec::new(), Vec::new());
        for copy in 0..most.unwrap_or(least.max(1)) {
            if copy >= least {
                forks.push(self.add_placeholder()?);
            }
            copies.push(self.add_node(node)?);
        }
        if let (None, Some(last)) = (most, copies.last()) {
            self.add(Instruction::Fork(last.addresses.start))?;
        }
        forks.into_iter().for_each(|fork| self.set_fork(fork));
        Ok(copies)
    }
}
