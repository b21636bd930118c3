//! Parses texts, and remembers the statements that clients send repeatedly without naming them.
//!
//! A statement is found by its whole text, or as a [`Template`] by the shape of its text. Its plan stays with it.

use std::{
    collections::{BTreeMap, VecDeque},
    hash::BuildHasher,
    sync::Arc,
};

use foldhash::fast::FixedState;
use sql_syntax::{Dialect, TextShape, ast::Statement};
use sql_types::{SqlError, SqlResult};

use super::SqlSession;
use crate::{
    activity::shown_text,
    executor::{
        estimated_memory,
        prepared_sql::{Parsed, ParsedStatement},
        templates::{FilledTemplate, Template},
    },
    limits::{QueryMemory, Reservation},
};

/// Total length of the texts whose statements and plans a session remembers.
const MAX_TOTAL_BYTES: usize = 16 << 10;
const MAX_TEXT_BYTES: usize = MAX_TOTAL_BYTES / 4;
/// Length as which a shorter text counts, because even its plan needs memory.
const MIN_TEXT_BYTES: usize = 64;
/// Number of new shapes after which a session forgets that it has seen a shape once.
const MAX_SEEN_SHAPES: usize = 64;

enum Known {
    Text(Vec<ParsedStatement>),
    Template(Arc<Template>),
}

struct Entry {
    known: Known,
    text_bytes: usize,
    /// `true` if the entry was found since the cache was last full.
    is_used: bool,
}

/// The statements that a session remembers.
pub(super) struct StatementCache {
    /// The key is a text, or the key of a [`TextShape`].
    entries: BTreeMap<Vec<u8>, Entry>,
    total_bytes: usize,
    /// The hashes of the last shapes that had no entry. A statement that never comes again thus displaces no other.
    seen_shapes: VecDeque<u64>,
    /// Accounts for the statements of the last text, until the next text or sync.
    pub(super) last_text: Reservation,
}

impl StatementCache {
    pub(super) fn new(pool: &QueryMemory) -> StatementCache {
        StatementCache {
            entries: BTreeMap::new(),
            total_bytes: 0,
            seen_shapes: VecDeque::new(),
            last_text: pool.reservation(),
        }
    }

    fn find(&mut self, key: &[u8]) -> Option<&Known> {
        let entry = self.entries.get_mut(key)?;
        entry.is_used = true;
        Some(&entry.known)
    }

    fn insert(&mut self, key: Vec<u8>, known: Known, text_bytes: usize) {
        assert!(text_bytes <= MAX_TEXT_BYTES, "an empty cache has room for the text");
        let text_bytes = text_bytes.max(MIN_TEXT_BYTES);

        // The first round drops the unused entries. If that is not enough, the second drops all.
        while self.total_bytes + text_bytes > MAX_TOTAL_BYTES {
            self.entries.retain(|_, entry| std::mem::take(&mut entry.is_used));
            self.total_bytes = self.entries.values().map(|entry| entry.text_bytes).sum();
        }
        self.total_bytes += text_bytes;
        self.entries.insert(key, Entry { known, text_bytes, is_used: false });
    }

    /// Notes a shape that has no entry, and returns whether it has probably come before.
    fn note_shape(&mut self, key: &[u8]) -> bool {
        let hash = FixedState::default().hash_one(key);
        if self.seen_shapes.contains(&hash) {
            return true;
        }
        self.seen_shapes.truncate(MAX_SEEN_SHAPES - 1);
        self.seen_shapes.push_front(hash);
        false
    }
}

fn begins_or_ends_transaction(statement: &Statement) -> bool {
    matches!(statement, Statement::Begin { .. } | Statement::Commit | Statement::Rollback)
}

impl SqlSession {
    /// Splits a text into its statements.
    ///
    /// # Errors
    /// 42601 for wrong syntax, 0A000 for unsupported syntax, and 54001 or 54000 if the text is too complex.
    pub async fn parse(&mut self, text: &str) -> SqlResult<Vec<ParsedStatement>> {
        if let Some(Known::Text(statements)) = self.statements.find(text.as_bytes()) {
            return Ok(statements.clone());
        }

        // Spanner's dialects give literals other types than parameters.
        let (is_short, dialect) = (text.len() <= MAX_TEXT_BYTES, self.state.dialect);
        let mut repeated_shape = None;
        if is_short
            && dialect == Dialect::Postgresql
            && let Some(shape) = TextShape::of(text)
        {
            match self.statements.find(&shape.key) {
                Some(Known::Template(template)) if template.fits(text, &shape) => {
                    return Ok(vec![template.fill(text, shape)]);
                }
                Some(_) => {}
                None => repeated_shape = self.statements.note_shape(&shape.key).then_some(shape),
            }
        }

        let (mut statements, names) = self.parse_text(text).await?;
        if let Some(mut shape) = repeated_shape
            && statements.len() == 1
            && let Some(kept) = shape.make_parameters(text, &mut statements[0])
        {
            let template = Arc::new(Template::new(statements.remove(0), text, &shape, kept));
            self.statements.insert(
                std::mem::take(&mut shape.key),
                Known::Template(template.clone()),
                text.len(),
            );
            return Ok(vec![template.fill(text, shape)]);
        }

        // Any other text without parameters has its values inside, and rarely comes again.
        let is_kept = is_short
            && (text.contains('$') || !names.is_empty() || statements.iter().all(begins_or_ends_transaction));
        // The statements for roles may have passwords.
        let role = statements
            .iter()
            .find_map(|one| if let Statement::Role { action, .. } = one { Some(action) } else { None });
        let shown = shown_text(role.map_or(text, |action| action.command_name()));
        let statements: Vec<_> = statements
            .into_iter()
            .map(|one| Parsed::in_dialect(dialect, one, names.clone(), text.len(), shown.clone()))
            .map(ParsedStatement::of_tree)
            .collect();
        if is_kept {
            self.statements.insert(text.as_bytes().to_vec(), Known::Text(statements.clone()), text.len());
        }
        Ok(statements)
    }

    /// Runs the parser. Returns the statements, and in GoogleSQL the names of the parameters.
    async fn parse_text(&mut self, text: &str) -> SqlResult<(Vec<Statement>, Vec<String>)> {
        let (supervisor, cache) = (self.supervisor.clone(), &mut self.statements);
        let (database, dialect) = (&self.state.schema.database.name, self.state.dialect);
        cache.last_text.clear();
        let parse = || {
            cache.last_text.resize(estimated_memory(text.len()))?;
            match dialect {
                Dialect::GoogleSql => {
                    sql_syntax::googlesql::parse_statement(text).map(|(only, names)| (vec![only], names))
                }
                _ => sql_syntax::parse_in(dialect, text, database).map(|statements| (statements, Vec::new())),
            }
        };
        supervisor.run(parse).await
    }

    /// Returns the tree that a statement has without its template.
    pub(super) async fn own_tree(&mut self, filled: &FilledTemplate) -> SqlResult<Arc<Parsed>> {
        if let Some(tree) = filled.own_tree.get() {
            return Ok(tree.clone());
        }
        let (mut statements, _) = self.parse_text(&filled.text).await?;
        let statement = statements.pop().ok_or_else(|| SqlError::internal("a template has no statement"))?;
        let tree = Parsed::new(statement, filled.text.len(), filled.shown_text.clone());
        Ok(filled.own_tree.get_or_init(|| tree).clone())
    }
}
