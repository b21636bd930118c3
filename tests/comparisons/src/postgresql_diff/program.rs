//! Generates programs: tables with constraints and indexes, followed by changes, transactions and queries.

use bench::load::Random;

use super::{
    catalog::{Column, Generator, Kind, Table, names},
    optimizer::{INDEXED_TABLE, PATTERN_TEXTS},
};

/// Number of steps after the tables are filled. A step has one statement or a few.
const STEPS: usize = 90;
const INDEXED_ROWS: usize = 24;
const ACTIONS: [&str; 7] =
    ["NO ACTION", "RESTRICT", "CASCADE", "CASCADE", "CASCADE", "SET NULL", "SET DEFAULT"];

struct ForeignKey {
    own: Vec<Column>,
    parent: String,
    referenced: Vec<Column>,
}

/// Selects the statements of a program.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mix {
    /// Leaves out the statements for the optimizer. The script `random.sql` has such programs.
    Basic,
    WithOptimizer,
}

/// Returns the statements of a program. They depend only on the arguments.
pub(super) fn statements(seed: u64, mix: Mix) -> Vec<String> {
    let mut generator =
        Generator { random: Random::new(seed), tables: Vec::new(), sources_left: 0, aliases: 0 };
    let mut statements = Vec::new();
    for number in 1..=3 + generator.random.below(2) {
        statements.extend(generator.create_table(format!("t{number}")));
    }
    if mix == Mix::WithOptimizer {
        statements.extend(generator.create_indexed_table());
    }
    for _ in 0..STEPS {
        if mix == Mix::WithOptimizer {
            statements.extend(generator.optimizer_step());
        }
        match generator.random.below(30) {
            0 => statements.extend(generator.transaction()),
            1 => statements.push(generator.alter_table()),
            2..=8 => statements.extend(generator.change()),
            9 => statements.push(generator.mistake()),
            _ => statements.push(generator.next_statement().whole_query()),
        }
    }
    statements.extend(generator.tables.iter().map(|table| format!("SELECT * FROM {}", table.name)));
    statements
}

/// Returns whether a statement of a program only reads.
pub(super) fn is_query(statement: &str) -> bool {
    ["SELECT", "WITH", "("].iter().any(|start| statement.starts_with(start))
}

/// Returns whether a statement of a program changes rows.
pub(super) fn is_change(statement: &str) -> bool {
    ["INSERT", "UPDATE", "DELETE"].iter().any(|start| statement.starts_with(start))
}

impl Generator {
    fn next_statement(&mut self) -> &mut Generator {
        (self.sources_left, self.aliases) = (1 + self.random.below(4), 0);
        self
    }

    /// Adds a column to `table`, and returns its definition. Tables share names of columns, for joins with `USING`.
    fn add_column(&mut self, table: &mut Table, kind: Kind) -> String {
        let prefix = format!("{kind:?}").to_lowercase();
        let number = 1 + table.columns.iter().filter(|column| column.kind == kind).count();
        let name = format!("{prefix}_{number}");
        let default = self.sometimes(3, |generator| format!(" DEFAULT {}", generator.literal(kind)));
        let definition = format!("{name} {}{default}", self.pick(kind.types()));
        table.columns.push(Column { name, kind });
        definition
    }

    fn add_key(&mut self, table: &mut Table) -> String {
        let mut key = self.pick_some(&table.columns, 3);
        if key.iter().all(|column| column.kind != Kind::Int) {
            key.push(table.columns[0].clone());
        }
        table.keys.push(key.clone());
        table.indexes.push(key.clone());
        names(&key)
    }

    fn create_index(&mut self, table: &mut Table) -> String {
        if self.random.rarely(6) {
            let key = self.add_key(table);
            return format!("CREATE UNIQUE INDEX ON {} ({key})", table.name);
        }
        let index = self.pick_some(&table.columns, 3);
        let columns: Vec<_> = index
            .iter()
            .map(|column| format!("{}{}", column.name, self.pick(&["", "", "", " DESC"])))
            .collect();
        table.indexes.push(index);
        format!("CREATE INDEX ON {} ({})", table.name, columns.join(", "))
    }

    fn check(&mut self, table: &Table) -> String {
        self.sources_left = 0;
        format!(
            "CHECK ({} OR {} OR int_1 <> 2)",
            self.condition(&table.columns, 1),
            self.condition(&table.columns, 0)
        )
    }

    /// Returns a foreign key to a table that exists or to `table` itself, if `table` has suitable columns.
    fn foreign_key(&mut self, table: &Table) -> Option<ForeignKey> {
        let parent = if self.random.rarely(5) { table.clone() } else { self.table() };
        let referenced = parent.keys.get(usize::from(self.random.rarely(4)))?.clone();
        let (mut unused, mut own) = (table.columns.clone(), Vec::new());
        // If a cascade can change the key that it follows, the order of the rows decides whether a statement fails.
        unused.retain(|column| parent.name != table.name || !referenced.contains(column));
        for Column { kind, .. } in &referenced {
            own.push(unused.remove(unused.iter().rposition(|column| column.kind == *kind)?));
        }
        Some(ForeignKey { own, parent: parent.name, referenced })
    }

    /// Returns an `INSERT` that will probably succeed. Its rows refer to rows of the parent, if there is one.
    fn first_rows(&mut self, table: &Table, foreign_key: Option<&ForeignKey>) -> String {
        let foreign_key = foreign_key.filter(|_| !self.random.rarely(5));
        let value = |column: &Column| {
            let is_primary = table.keys.first().is_some_and(|key| key.contains(column));
            match foreign_key
                .and_then(|key| key.own.iter().zip(&key.referenced).find(|(own, _)| *own == column))
            {
                Some((_, referenced)) => format!("p.{}", referenced.name),
                None if is_primary && !self.random.rarely(10) => self.pick(column.kind.literals()).to_owned(),
                None => self.literal(column.kind),
            }
        };
        let values = table.columns.iter().map(value).collect::<Vec<_>>().join(", ");
        let rows = match foreign_key {
            Some(ForeignKey { parent, referenced, .. }) => {
                let (order, offset) = (names(referenced), self.random.below(6));
                format!("SELECT {values} FROM {parent} p ORDER BY {order} LIMIT 2 OFFSET {offset}")
            }
            None => format!("VALUES ({values})"),
        };
        format!("INSERT INTO {} {rows} ON CONFLICT DO NOTHING", table.name)
    }

    /// Returns the statements that create and fill a table.
    fn create_table(&mut self, name: String) -> Vec<String> {
        let mut table = Table { name: name.clone(), ..Table::default() };
        let mut parts = vec![self.add_column(&mut table, Kind::Int), self.add_column(&mut table, Kind::Int)];
        for _ in 0..=self.random.below(4) {
            let kind = self.kind();
            parts.push(self.add_column(&mut table, kind) + self.pick(&["", "", "", "", "", " NOT NULL"]));
        }
        if !self.random.rarely(4) {
            parts.push(format!("PRIMARY KEY ({})", self.add_key(&mut table)));
        }
        if self.random.rarely(3) {
            parts.push(format!("UNIQUE ({})", self.add_key(&mut table)));
        }
        if self.random.rarely(3) {
            parts.push(self.check(&table));
        }
        // The generator does not know this column, so only `*` shows it.
        if self.random.rarely(5) {
            parts.push("total int8 GENERATED ALWAYS AS (int_1 + int_2) STORED".to_owned());
        }
        let foreign_key = if self.tables.is_empty() { None } else { self.foreign_key(&table) };
        if let Some(ForeignKey { own, parent, referenced }) = &foreign_key {
            let actions = format!("ON DELETE {} ON UPDATE {}", self.pick(&ACTIONS), self.pick(&ACTIONS));
            let (own, referenced) = (names(own), names(referenced));
            parts.push(format!("FOREIGN KEY ({own}) REFERENCES {parent} ({referenced}) {actions}"));
        }
        let mut statements = vec![format!("CREATE TABLE {name} ({})", parts.join(", "))];
        statements.extend((0..self.random.below(3)).map(|_| self.create_index(&mut table)));
        statements.extend((0..12).map(|_| self.first_rows(&table, foreign_key.as_ref())));
        self.tables.push(table);
        statements
    }

    /// Returns the statements that create and fill the table with many indexes.
    fn create_indexed_table(&mut self) -> Vec<String> {
        let mut table = Table { name: INDEXED_TABLE.to_owned(), ..Table::default() };
        let kinds = [Kind::Int, Kind::Int, Kind::Text, self.kind(), self.kind()];
        let columns = kinds.map(|kind| self.add_column(&mut table, kind)).join(", ");
        let mut statements = vec![format!("CREATE TABLE {INDEXED_TABLE} ({columns}, PRIMARY KEY (int_1))")];
        table.keys.push(table.columns[..1].to_vec());
        table.indexes.push(table.columns[..1].to_vec());
        for index in [&[2][..], &[1, 2], &[3, 1]] {
            let index: Vec<_> = index.iter().map(|position| table.columns[*position].clone()).collect();
            statements
                .push(format!("CREATE INDEX ON {INDEXED_TABLE} {}", self.index_definition(&table, &index)));
            table.indexes.push(index);
        }
        statements.push(format!("CREATE INDEX ON {INDEXED_TABLE} (lower(text_1), (int_2 % 2) DESC)"));
        let rows: Vec<_> = (0..INDEXED_ROWS).map(|key| self.indexed_row(&table, key)).collect();
        statements.push(format!("INSERT INTO {INDEXED_TABLE} VALUES {}", rows.join(", ")));
        statements.extend((0..2).map(|_| self.create_index(&mut table)));
        self.tables.push(table);
        statements
    }

    /// Returns the columns of an index with random orders, sometimes with `INCLUDE` and with a predicate.
    fn index_definition(&mut self, table: &Table, columns: &[Column]) -> String {
        let orders = ["", "", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"];
        let keys: Vec<_> =
            columns.iter().map(|column| format!("{}{}", column.name, self.pick(&orders))).collect();
        let included = self.sometimes(3, |generator| {
            format!(" INCLUDE ({})", names(&generator.pick_some(&table.columns, 3)))
        });
        let predicate = self.sometimes(3, |generator| {
            let Column { name, kind } = &columns[0];
            let test =
                format!("{} {}", generator.pick(&["<", "<=", ">", ">=", "<>"]), generator.literal(*kind));
            format!(" WHERE {name} {}", generator.pick(&["IS NOT NULL", &test]))
        });
        format!("({}){included}{predicate}", keys.join(", "))
    }

    fn indexed_row(&mut self, table: &Table, key: usize) -> String {
        let value = |column: &Column| match column.kind {
            Kind::Text if self.random.rarely(2) => self.pick(&PATTERN_TEXTS).to_owned(),
            kind => self.literal(kind),
        };
        format!("({key}, {})", table.columns[1..].iter().map(value).collect::<Vec<_>>().join(", "))
    }

    /// Returns queries for the optimizer, sometimes after `ANALYZE` or after changes that are not committed.
    fn optimizer_step(&mut self) -> Vec<String> {
        let mut statements = Vec::new();
        let indexed = self.tables[self.tables.len() - 1].clone();
        match self.random.below(40) {
            0 => statements.push("ANALYZE".to_owned()),
            1 => statements.push(format!("ANALYZE {}", self.table().name)),
            2..=5 => {
                statements.push("BEGIN".to_owned());
                let rows = self.list(6, |generator| {
                    let key = generator.random.below(INDEXED_ROWS + 6);
                    generator.indexed_row(&indexed, key)
                });
                let columns = names(&indexed.columns);
                statements.push(format!(
                    "INSERT INTO {INDEXED_TABLE} ({columns}) VALUES {rows} ON CONFLICT DO NOTHING"
                ));
                statements.extend((0..2).map(|_| self.optimizer_change(&indexed)));
                statements.extend((0..5).map(|_| self.optimizer_query()));
                statements.push(format!("SELECT * FROM {INDEXED_TABLE}"));
                statements.push(self.pick(&["ROLLBACK", "ROLLBACK", "ROLLBACK", "COMMIT"]).to_owned());
            }
            _ => {}
        }
        statements.extend((0..2).map(|_| self.optimizer_query()));
        statements
    }

    /// Returns a change of a table's definition. Changes that add or drop a column always succeed.
    fn alter_table(&mut self) -> String {
        let position = self.random.below(self.tables.len());
        let mut table = self.tables[position].clone();
        let (column, kind) = (self.pick(&table.columns), self.kind());
        let action = match self.random.below(10) {
            0 | 1 => {
                let statement = self.create_index(&mut table);
                self.tables[position] = table;
                return statement;
            }
            2 | 3 => format!("ADD COLUMN {}", self.add_column(&mut table, kind)),
            4 => format!("ALTER {} TYPE {}", column.name, column.kind.types()[column.kind.types().len() - 1]),
            5 => format!("ALTER {} {} NOT NULL", column.name, self.pick(&["SET", "DROP"])),
            6 => format!("ALTER {} SET DEFAULT {}", column.name, self.literal(column.kind)),
            7 => format!("ADD {}", self.check(&table)),
            8 if table.columns.len() > 2 => {
                let dropped = table.columns.remove(table.columns.len() - 1);
                table.keys.retain(|key| !key.contains(&dropped));
                table.indexes.retain(|index| !index.contains(&dropped));
                format!("DROP COLUMN {} CASCADE", dropped.name)
            }
            _ => format!("ADD UNIQUE ({})", self.add_key(&mut table)),
        };
        self.tables[position] = table;
        format!("ALTER TABLE {} {action}", self.tables[position].name)
    }

    fn transaction(&mut self) -> Vec<String> {
        let mut statements = vec![self.pick(&["BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"]).to_owned()];
        for _ in 0..3 {
            statements.push("SAVEPOINT s".to_owned());
            statements.extend(self.change());
            statements.push(self.next_statement().whole_query());
            statements.push(self.pick(&["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"]).to_owned());
        }
        statements.push(self.pick(&["COMMIT", "COMMIT", "ROLLBACK"]).to_owned());
        statements
    }

    /// Returns a query that is probably invalid.
    fn mistake(&mut self) -> String {
        let (table, other, kind) = (self.table(), self.table(), self.kind());
        let (one, two) = (self.pick(&table.columns).name, self.pick(&table.columns).name);
        let (name, constant) = (table.name, self.constant(kind));
        self.pick(&[
            format!("SELECT {one} = {constant} FROM {name}"),
            format!("SELECT {one} + {two} FROM {name}"),
            format!("SELECT {one} FROM {name} WHERE {two}"),
            format!("SELECT {one} FROM {name} GROUP BY {two}"),
            format!("SELECT {one} FROM {name} a, {} b", other.name),
            format!("SELECT {one} FROM {name} WHERE {constant} IN (SELECT {one}, {two} FROM {name})"),
            format!("SELECT {one} FROM {name} WHERE count({two}) > 0"),
            format!("SELECT {one} FROM {name} UNION ALL SELECT {two} FROM {name} WHERE false"),
            format!("SELECT (SELECT {one} FROM {name})"),
            format!("SELECT sum({one}) IS NULL, max({two}) IS NULL FROM {name}"),
        ])
    }

    fn row(&mut self, columns: &[Column]) -> String {
        let mut value = |kind| if self.random.rarely(15) { "DEFAULT".to_owned() } else { self.literal(kind) };
        format!("({})", columns.iter().map(|column| value(column.kind)).collect::<Vec<_>>().join(", "))
    }

    /// Returns an expression for a column. Its values are small, so that later expressions cannot overflow.
    fn assigned(&mut self, scope: &[Column], kind: Kind) -> String {
        let value = self.expression(scope, kind, 2);
        match kind {
            Kind::Int | Kind::Numeric => format!("{value} % 10"),
            Kind::Float => format!("LEAST({value}, 9)"),
            Kind::Text => format!("left({value}, 4)"),
            _ => value,
        }
    }

    /// Returns a change of rows, and often a query that shows its effect.
    fn change(&mut self) -> Vec<String> {
        let table = self.next_statement().table();
        let mut statement = match self.random.below(8) {
            0..=3 => self.insert(&table),
            4..=6 => self.update(&table),
            _ => {
                let (using, filter) = self.targets(&table, "USING");
                format!("DELETE FROM {} t{using}{filter}", table.name)
            }
        };
        // The order of the returned rows is open, but it would be compared if the statement contains `ORDER BY`.
        if !statement.contains("ORDER BY") && self.random.rarely(2) {
            statement += " RETURNING t.*";
            self.sources_left = 0;
            statement += &format!(", {}", self.expression(&table.columns_as("t"), Kind::Int, 2));
        }
        let shown = if self.random.rarely(3) { self.table() } else { table };
        vec![statement, format!("SELECT * FROM {}", shown.name)]
    }

    fn insert(&mut self, table: &Table) -> String {
        let columns =
            if self.random.rarely(4) { self.pick_some(&table.columns, 5) } else { table.columns.clone() };
        let count = 1 + self.random.below(3);
        let rows = if self.random.rarely(3) {
            let source = self.source(&[], &[]);
            let values: Vec<_> =
                columns.iter().map(|column| self.assigned(&source.columns, column.kind)).collect();
            let (filter, order) = (self.filter(&source, &[]), self.order(1, columns.len()));
            format!("SELECT {} FROM {}{filter}{order} LIMIT {count}", values.join(", "), source.text)
        } else {
            format!("VALUES {}", (0..count).map(|_| self.row(&columns)).collect::<Vec<_>>().join(", "))
        };
        // Holdfast refuses to insert several rows if a subquery in `ON CONFLICT` reads the table.
        if count > 1 {
            self.sources_left = 0;
        }
        let conflict = match self.random.below(4) {
            0 => " ON CONFLICT DO NOTHING".to_owned(),
            1 | 2 if !table.keys.is_empty() => {
                let scope = [table.columns_as("t"), table.columns_as("excluded")].concat();
                let (key, column) = (self.pick(&table.keys), self.pick(&table.columns));
                let value = self.assigned(&scope, column.kind);
                let filter =
                    self.sometimes(3, |generator| format!(" WHERE {}", generator.condition(&scope, 1)));
                format!(" ON CONFLICT ({}) DO UPDATE SET {} = {value}{filter}", names(&key), column.name)
            }
            _ => String::new(),
        };
        format!("INSERT INTO {} AS t ({}) {rows}{conflict}", table.name, names(&columns))
    }

    fn update(&mut self, table: &Table) -> String {
        let mut assignments = Vec::new();
        for Column { name, kind } in self.pick_some(&table.columns, 2) {
            // With other values than constants, the order of the rows would decide whether keys collide.
            let is_key = table.keys.iter().flatten().any(|column| column.name == name);
            let value = if is_key { self.literal(kind) } else { self.assigned(&table.columns_as("t"), kind) };
            assignments.push(format!("{name} = {value}"));
        }
        let (from, filter) = self.targets(table, "FROM");
        format!("UPDATE {} t SET {}{from}{filter}", table.name, assignments.join(", "))
    }

    /// Returns the clauses that choose the rows to change: perhaps other sources after `keyword`, and a condition.
    fn targets(&mut self, table: &Table, keyword: &str) -> (String, String) {
        let mut target = self.table_source(table, "t", 2);
        let mut others = String::new();
        if self.random.rarely(3) {
            let other = self.source(&[], &[]);
            others = format!(" {keyword} {}", other.text);
            let link = self.link(&target.columns, &other.columns, "=");
            target.conditions.extend(other.conditions.into_iter().chain([link]));
            target.columns.extend(other.columns);
        }
        if target.conditions.is_empty() {
            target.conditions.push(self.condition(&target.columns, 2));
        }
        (others, self.filter(&target, &[]))
    }
}
