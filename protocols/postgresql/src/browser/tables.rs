//! Lists databases, tables and rows for the console, with queries.
//!
//! A cursor has a primary key, and the number of rows to skip after it. Rows are skipped only if they have no primary
//! key, or one that is too long for a URL.

use core_types::{Error, from_hex, hex_digits};
use protocol_common::{DataCell, DataPage, DataRequest, DataRow};
use sql::{SqlSession, StatementOutcome};
use sql_types::{SqlResult, quote_identifier, quote_literal};

use super::{read_rows, store_error};

/// Maximum size of the key in a cursor, in bytes.
const KEY_BYTES: usize = 2 << 10;

/// Keeps the functions in views and policies from writing, and makes the texts of keys exact.
const BEGIN: &str = "BEGIN READ ONLY; SET DateStyle = ISO; SET extra_float_digits = 1";
const DATABASES: &str = "SELECT datname AS database FROM pg_catalog.pg_database \
    WHERE NOT datistemplate AND pg_catalog.has_database_privilege(oid, 'CONNECT') ORDER BY 1";
const TABLES: &str = "SELECT nspname AS schema, relname AS \"table\", \
    CASE relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' ELSE 'table' END AS kind \
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace \
    WHERE relkind IN ('r', 'p', 'v', 'm') AND nspname NOT IN ('pg_catalog', 'information_schema') \
    AND pg_catalog.has_schema_privilege(n.oid, 'USAGE') AND pg_catalog.has_table_privilege(c.oid, 'SELECT') ORDER BY 1, 2";

#[derive(Default)]
struct Cursor {
    key: Vec<String>,
    skipped: u64,
}

impl Cursor {
    fn parse(text: &str) -> Option<Cursor> {
        let mut parts = text.split('.');
        let skipped = parts.next()?.parse().ok()?;
        let key = parts.map(|part| String::from_utf8(from_hex(part)?).ok()).collect::<Option<_>>()?;
        Some(Cursor { key, skipped })
    }

    fn encode(&self) -> String {
        let key = self.key.iter().flat_map(|part| std::iter::once('.').chain(hex_digits(part.as_bytes())));
        self.skipped.to_string() + &String::from_iter(key)
    }

    /// Moves the cursor past a row whose key is in the columns at `places`.
    fn advance(&mut self, row: &DataRow, places: &[Option<usize>]) {
        let key: Option<Vec<_>> =
            places.iter().map(|place| row.cells[(*place)?].whole_text().map(str::to_owned)).collect();
        match key.filter(|key| !key.is_empty() && key.iter().map(String::len).sum::<usize>() <= KEY_BYTES) {
            Some(key) => *self = Cursor { key, skipped: 0 },
            None => self.skipped += 1,
        }
    }
}

/// Serves the paths `[]`, `[DATABASE]` and `[DATABASE, SCHEMA, TABLE]`.
pub(super) async fn list(session: &mut SqlSession, request: &DataRequest) -> Result<DataPage, Error> {
    let mut cursor = request.parse_cursor(Cursor::parse)?.unwrap_or_default();
    session.restrict();
    query(session, BEGIN, 1).await.map_err(store_error)?;
    // The first `name_count` cells of a row continue the path.
    let (select, key, name_count) = match &request.path[..] {
        [] => (DATABASES.to_owned(), Vec::new(), 1),
        [_] => (TABLES.to_owned(), Vec::new(), 2),
        [_, schema, table] => {
            let table = format!("{}.{}", quote_identifier(schema), quote_identifier(table));
            let key = primary_key(session, &table).await.map_err(store_error)?;
            (select_rows(&table, &key, &cursor.key), key, 0)
        }
        _ => return Err(DataRequest::unknown_path()),
    };
    let select = format!("{select} LIMIT {} OFFSET {}", request.limit + 1, cursor.skipped);
    let (mut page, has_more) = query(session, &select, request.limit).await.map_err(store_error)?;
    let places = Vec::from_iter(key.iter().map(|name| page.column(name)));
    for row in &mut page.rows {
        cursor.advance(row, &places);
        row.open = (name_count > 0)
            .then(|| request.path.iter().cloned().chain(texts(row).take(name_count)).collect());
    }
    page.next = has_more.then(|| cursor.encode());
    Ok(page)
}

fn texts(row: &DataRow) -> impl Iterator<Item = String> {
    row.cells.iter().filter_map(DataCell::whole_text).map(str::to_owned)
}

/// Returns the names of the columns in the primary key of a table.
async fn primary_key(session: &mut SqlSession, table: &str) -> SqlResult<Vec<String>> {
    let select = format!(
        "SELECT attname FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_attribute ON attrelid = conrelid \
         AND attnum = ANY (conkey) WHERE contype = 'p' AND conrelid = {}::pg_catalog.regclass \
         ORDER BY pg_catalog.array_position(conkey, attnum)",
        quote_literal(table)
    );
    Ok(query(session, &select, usize::MAX).await?.0.rows.iter().flat_map(texts).collect())
}

fn select_rows(table: &str, key: &[String], after: &[String]) -> String {
    let list = |texts: &[String], quote: fn(&str) -> String| {
        Vec::from_iter(texts.iter().map(|it| quote(it))).join(", ")
    };
    let (columns, values) = (list(key, quote_identifier), list(after, quote_literal));
    match (key, after) {
        ([], _) => format!("SELECT * FROM {table}"),
        (_, []) => format!("SELECT * FROM {table} ORDER BY {columns}"),
        _ => format!("SELECT * FROM {table} WHERE ({columns}) > ({values}) ORDER BY {columns}"),
    }
}

/// Executes statements up to the first one that returns rows. See [`read_rows`].
async fn query(session: &mut SqlSession, text: &str, limit: usize) -> SqlResult<(DataPage, bool)> {
    for statement in session.parse(text).await? {
        if let StatementOutcome::Rows(mut rows) = session.execute_parsed(statement, false).await? {
            return read_rows(session, &mut rows, limit).await;
        }
    }
    Ok((DataPage::default(), false))
}
