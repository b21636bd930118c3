//! Tests whether a regular expression matches, with a deterministic automaton that is built during the search.
//!
//! A state stands for a set of paths of the program. Once the automaton knows a transition, a character costs one lookup.

use std::collections::BTreeMap;
use std::rc::Rc;

use sql_types::{SqlResult, count_steps};

use crate::regex::program::{Address, Neighbor, Path, Position, Program};

/// Memory from which the automaton forgets its states during a search.
const MAX_BYTES: usize = 4 << 20;
/// Memory that the automaton may keep between two searches.
const MAX_KEPT_BYTES: usize = 128 << 10;
/// Memory of an entry in one of the maps.
const ENTRY_BYTES: usize = 64;

// Transitions that lead to no state.
const UNKNOWN: u16 = u16::MAX;
const MATCH: u16 = u16::MAX - 1;
const NO_MATCH: u16 = u16::MAX - 2;

/// Index of the transition at the end of the text, after those for the ASCII characters.
const END: usize = 0x80;

/// The character before the position, and the sorted addresses of the paths that have begun before the position.
type StateKey = (Neighbor, Rc<[Address]>);

struct State {
    key: StateKey,
    transitions: [u16; END + 1],
}

#[derive(Default)]
pub(crate) struct Automaton {
    states: Vec<State>,
    numbers: BTreeMap<StateKey, u16>,
    /// The transitions for characters beyond ASCII.
    other_transitions: BTreeMap<(u16, char), u16>,
    bytes: usize,
}

impl Automaton {
    /// Returns `None` if no match begins at or after a byte offset. Otherwise returns an offset before which none begins.
    pub(crate) fn search(
        &mut self,
        program: &mut Program,
        text: &str,
        from: usize,
    ) -> SqlResult<Option<usize>> {
        let found = self.run(program, text, from);
        if self.bytes > MAX_KEPT_BYTES {
            *self = Automaton::default();
        }
        found
    }

    fn run(&mut self, program: &mut Program, text: &str, from: usize) -> SqlResult<Option<usize>> {
        let mut state = self.number_of((Neighbor::of(text[..from].chars().next_back()), Rc::default()));
        let (mut characters, mut earliest) = (text[from..].chars(), from);
        loop {
            count_steps(1)?;
            let State { key, transitions } = &self.states[usize::from(state)];
            if key.1.is_empty() {
                earliest = text.len() - characters.as_str().len();
            }
            let next = characters.next();
            let known = match next {
                None => transitions[END],
                Some(ascii @ ..='\x7f') => transitions[ascii as usize],
                Some(other) => self.other_transitions.get(&(state, other)).copied().unwrap_or(UNKNOWN),
            };
            state = if known == UNKNOWN { self.add_transition(program, state, next)? } else { known };
            if state >= NO_MATCH {
                return Ok((state == MATCH).then_some(earliest));
            }
        }
    }

    fn add_transition(
        &mut self,
        program: &mut Program,
        mut state: u16,
        next: Option<char>,
    ) -> SqlResult<u16> {
        let (before, addresses) = self.states[usize::from(state)].key.clone();
        if self.bytes > MAX_BYTES {
            *self = Automaton::default();
            state = self.number_of((before, addresses.clone()));
        }
        let (paths, mut survivors) = (addresses.iter().copied().chain([0]).map(Path::at), Vec::new());
        let target =
            match (program.advance(paths, Position { before, next }, program.end(), &mut survivors)?, next) {
                (Some(_), _) => MATCH,
                (None, None) => NO_MATCH,
                (None, Some(_)) => {
                    let mut addresses: Vec<_> = survivors.iter().map(|path| path.address).collect();
                    addresses.sort();
                    self.number_of((Neighbor::of(next), addresses.into()))
                }
            };
        match next {
            Some(other) if !other.is_ascii() => {
                self.bytes += ENTRY_BYTES;
                self.other_transitions.insert((state, other), target);
            }
            _ => {
                self.states[usize::from(state)].transitions[next.map_or(END, |ascii| ascii as usize)] = target
            }
        }
        Ok(target)
    }

    /// Returns the number of a state, and adds the state if it is new. [`MAX_BYTES`] keeps the numbers small.
    fn number_of(&mut self, key: StateKey) -> u16 {
        *self.numbers.entry(key).or_insert_with_key(|key| {
            self.bytes += ENTRY_BYTES + size_of::<State>() + size_of_val(&*key.1);
            self.states.push(State { key: key.clone(), transitions: [UNKNOWN; END + 1] });
            (self.states.len() - 1) as u16
        })
    }
}
