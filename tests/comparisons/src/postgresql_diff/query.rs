//! Generates queries whose rows do not depend on the plan.

use super::{
    catalog::{Column, Generator, Kind, Table, names},
    expression::normalized,
};

/// A part of a `FROM` clause.
pub(super) struct Source {
    pub(super) text: String,
    pub(super) columns: Vec<Column>,
    /// Conditions for the `WHERE` clause, which connect the sources or suit an index.
    pub(super) conditions: Vec<String>,
}

/// Returns a table with the columns that queries with these kinds have.
pub(super) fn result_table(name: &str, kinds: &[Kind]) -> Table {
    let columns =
        kinds.iter().zip(1..).map(|(kind, number)| Column { name: format!("c{number}"), kind: *kind });
    Table { name: name.to_owned(), columns: columns.collect(), ..Table::default() }
}

pub(super) fn select_list(outputs: &[String]) -> String {
    outputs
        .iter()
        .zip(1..)
        .map(|(output, number)| format!("{output} AS c{number}"))
        .collect::<Vec<_>>()
        .join(", ")
}

impl Generator {
    /// Returns a query for a statement of its own.
    pub(super) fn whole_query(&mut self) -> String {
        if self.random.rarely(4) {
            return self.index_query();
        }
        let kinds = self.kinds();
        let query = self.query(&[], &kinds);
        // Answers are compared in their order if `ORDER BY` occurs anywhere in the statement.
        if query.contains("ORDER BY") {
            format!("SELECT * FROM ({query}) q{}", self.order(1, kinds.len()))
        } else {
            query
        }
    }

    /// Returns a query of one table, whose conditions and order suit an index.
    fn index_query(&mut self) -> String {
        let table = self.table();
        let source = self.table_source(&table, "a", 1);
        let mut order = if table.indexes.is_empty() { Vec::new() } else { self.pick(&table.indexes) };
        order.drain(..self.random.below(2).min(order.len()));
        // Only the columns of the order are selected, so rows that tie look the same.
        order.extend(table.keys.first().unwrap_or(&table.columns).iter().cloned());
        let filter = self.filter(&source, &[]);
        if self.random.rarely(2) {
            return format!(
                "SELECT {} FROM {}{filter}{}",
                names(&table.columns),
                source.text,
                if filter.contains("ORDER BY") { self.order(1, table.columns.len()) } else { String::new() }
            );
        }
        order.truncate(1 + self.random.below(order.len() + 1));
        let keys: Vec<_> =
            order.iter().map(|column| format!("a.{}{}", column.name, self.direction(8))).collect();
        format!(
            "SELECT {} FROM {}{filter} ORDER BY {}{}",
            names(&order),
            source.text,
            keys.join(", "),
            self.limit()
        )
    }

    fn kinds(&mut self) -> Vec<Kind> {
        let columns = self.table().columns;
        (0..=self.random.below(3)).map(|_| self.kind_in(&columns)).collect()
    }

    fn direction(&mut self, times: usize) -> String {
        self.sometimes(times, |generator| {
            generator.pick(&[" DESC", " NULLS FIRST", " DESC NULLS LAST"]).to_owned()
        })
    }

    /// Returns an `ORDER BY` clause with all `count` outputs. The output with the number `first` leads.
    pub(super) fn order(&mut self, first: usize, count: usize) -> String {
        let keys = (0..count).map(|at| format!("{}{}", (first - 1 + at) % count + 1, self.direction(3)));
        format!(" ORDER BY {}", keys.collect::<Vec<_>>().join(", "))
    }

    pub(super) fn limit(&mut self) -> &'static str {
        self.pick(&[
            "",
            " LIMIT 1",
            " LIMIT 2",
            " LIMIT 5",
            " LIMIT 3 OFFSET 1",
            " OFFSET 2",
            " LIMIT 4",
            " LIMIT 0",
            " LIMIT 9",
            " LIMIT ALL",
        ])
    }

    /// Returns a query with columns of these kinds, named `c1`, `c2` and so on. It may refer to the columns `outer`.
    pub(super) fn query(&mut self, outer: &[Column], kinds: &[Kind]) -> String {
        let query = match self.random.below(12) {
            0 | 1 if self.sources_left > 1 => {
                let operator =
                    self.pick(&["UNION", "UNION ALL", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL"]);
                self.sources_left -= 1;
                let left = self.query(outer, kinds);
                self.sources_left += 1;
                format!("({left}) {operator} ({})", self.query(outer, kinds))
            }
            2 if self.sources_left > 1 => return self.with_query(outer, kinds),
            3 => {
                let select = self.select("DISTINCT ON (1) ", outer, kinds);
                return select + &self.order(1, kinds.len()) + self.limit();
            }
            4 => self.select("DISTINCT ", outer, kinds),
            _ => self.select("", outer, kinds),
        };
        let first = 1 + self.random.below(kinds.len());
        query + &self.sometimes(4, |generator| generator.order(first, kinds.len()) + generator.limit())
    }

    fn with_query(&mut self, outer: &[Column], kinds: &[Kind]) -> String {
        let name = self.alias();
        let (definition, table) = if self.random.rarely(3) {
            let (start, table) = (self.select("", outer, &[Kind::Int]), self.table());
            let (all, next) = (self.pick(&["", " ALL"]), self.column(&table.columns_as("r"), Kind::Int));
            let step = format!(
                "SELECT {next}::int8, c2 + 1 FROM {name} JOIN {} r ON c1 + 1 = {next} WHERE c2 < 2",
                table.name
            );
            let text = format!(
                "RECURSIVE {name}(c1, c2) AS (SELECT c1::int8, 0 FROM ({start}) s UNION{all} {step})"
            );
            (text, result_table(&name, &[Kind::Int, Kind::Int]))
        } else {
            let own_kinds = self.kinds();
            (format!("{name} AS ({})", self.query(outer, &own_kinds)), result_table(&name, &own_kinds))
        };
        let count = self.tables.len();
        self.tables.extend(std::iter::repeat_n(table, count.min(6)));
        self.sources_left += 1;
        let body = self.select("", outer, kinds);
        self.tables.truncate(count);
        format!("WITH {definition} {body}")
    }

    fn select(&mut self, distinct: &str, outer: &[Column], kinds: &[Kind]) -> String {
        let source = self.from(outer);
        let filter = self.filter(&source, outer);
        let (mut outputs, mut groups) = (Vec::new(), String::new());
        if self.random.rarely(4) {
            let mut keys =
                if self.random.rarely(4) { Vec::new() } else { self.pick_some(&source.columns, 2) };
            for key in keys.iter_mut().filter(|key| key.kind == Kind::Int) {
                if self.random.rarely(5) {
                    // A subquery cannot refer to such a key.
                    (key.name, self.sources_left) = (format!("({} % 2)", key.name), 0);
                }
            }
            if !keys.is_empty() {
                groups = format!(" GROUP BY {}", names(&keys));
            }
            // PostgreSQL does not recognize a merged column of `USING` as grouped inside a subquery.
            let keys: Vec<_> = keys.into_iter().filter(|key| key.name.contains('.')).collect();
            for kind in kinds {
                let is_key = keys.iter().any(|key| key.kind == *kind) && !self.random.rarely(3);
                outputs.push(match is_key {
                    true => normalized(self.expression(&keys, *kind, 1), *kind),
                    false => self.aggregate(&source.columns, *kind),
                });
            }
            groups += &self.sometimes(3, |generator| {
                let aggregate = generator.aggregate(&source.columns, Kind::Int);
                let (comparison, value) = (generator.comparison(), generator.expression(&keys, Kind::Int, 1));
                format!(" HAVING {aggregate} {comparison} {value}")
            });
        } else {
            let scope = [&source.columns, &source.columns, outer].concat();
            outputs.extend(kinds.iter().map(|kind| normalized(self.expression(&scope, *kind, 2), *kind)));
            if kinds[0] == Kind::Int && self.random.rarely(5) {
                outputs[0] = self.window_call(&source.columns);
            }
        }
        format!("SELECT {distinct}{} FROM {}{filter}{groups}", select_list(&outputs), source.text)
    }

    /// Returns a `WHERE` clause, or an empty text.
    pub(super) fn filter(&mut self, source: &Source, outer: &[Column]) -> String {
        let mut conditions = source.conditions.clone();
        if !outer.is_empty() && !self.random.rarely(3) {
            let comparison = self.comparison();
            conditions.push(self.link(&source.columns, outer, comparison));
        }
        if self.random.rarely(2 + 4 * conditions.len()) {
            conditions.push(self.condition(&[&source.columns, &source.columns, outer].concat(), 2));
        }
        if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) }
    }

    fn from(&mut self, outer: &[Column]) -> Source {
        if self.sources_left > 1 && self.random.rarely(10) {
            return self.join_using();
        }
        let mut source = self.source(outer, &[]);
        while self.sources_left > 0 && self.random.rarely(5) {
            let next = self.source(outer, &source.columns);
            let link = self.link(&source.columns, &next.columns, "=");
            source.text = format!("{}, {}", source.text, next.text);
            source.conditions.extend(next.conditions.into_iter().chain([link]));
            source.columns.extend(next.columns);
        }
        source
    }

    pub(super) fn join_kind(&mut self) -> &'static str {
        self.pick(&["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"])
    }

    fn join_using(&mut self) -> Source {
        self.sources_left -= 2;
        let (left, right, aliases) = (self.table(), self.table(), [self.alias(), self.alias()]);
        let is_common = |column: &&Column| {
            right.columns.iter().any(|other| (&other.name, other.kind) == (&column.name, column.kind))
        };
        // Numerics are left out, because the sides may have different scales.
        let common: Vec<_> = left
            .columns
            .iter()
            .filter(is_common)
            .filter(|column| column.kind != Kind::Numeric)
            .cloned()
            .collect();
        let merged = if common.is_empty() { common } else { self.pick_some(&common, 2) };
        let (kind, using) = match merged.is_empty() {
            true => ("CROSS JOIN", String::new()),
            false => (self.join_kind(), format!(" USING ({})", names(&merged))),
        };
        let text = format!("{} {} {kind} {} {}{using}", left.name, aliases[0], right.name, aliases[1]);
        let columns =
            [left.columns_as(&aliases[0]), right.columns_as(&aliases[1]), merged.clone(), merged].concat();
        Source { text, columns, conditions: Vec::new() }
    }

    /// Returns a table, a subquery, a function or a join. With `LATERAL`, it may refer to the columns `earlier`.
    pub(super) fn source(&mut self, outer: &[Column], earlier: &[Column]) -> Source {
        if self.sources_left > 1 && self.random.below(5) < 2 {
            return self.join(outer, earlier);
        }
        let alias = self.alias();
        let visible = [outer, earlier].concat();
        let (text, kinds) = match self.random.below(if earlier.is_empty() { 16 } else { 10 }) {
            0 | 1 if self.sources_left > 0 => {
                let kinds = self.kinds();
                let lateral = if earlier.is_empty() { "" } else { "LATERAL " };
                (format!("{lateral}({}) {alias}", self.query(&visible, &kinds)), kinds)
            }
            2 => {
                let (form, kinds) = self.pick(&[
                    ("generate_series(1, $i % 4) #(c1)", &[Kind::Int][..]),
                    ("unnest($a) WITH ORDINALITY #(c1, c2)", &[Kind::Int, Kind::Int]),
                    ("LATERAL (VALUES ($i, $t), ($i, $t), (2, NULL)) #(c1, c2)", &[Kind::Int, Kind::Text]),
                    ("LATERAL (SELECT $i AS c1, 1 AS c2 WHERE $p) #", &[Kind::Int, Kind::Int]),
                ]);
                self.sources_left = self.sources_left.saturating_sub(1);
                (self.filled(&form.replace('#', &alias), &visible, Kind::Int, 0), kinds.to_vec())
            }
            _ => {
                let table = self.table();
                return self.table_source(&table, &alias, 8);
            }
        };
        Source { text, columns: result_table(&alias, &kinds).columns_as(&alias), conditions: Vec::new() }
    }

    /// Returns a table as a source. Once in `times` calls, the source has conditions for the columns of an index.
    pub(super) fn table_source(&mut self, table: &Table, alias: &str, times: usize) -> Source {
        self.sources_left = self.sources_left.saturating_sub(1);
        let mut conditions = Vec::new();
        if !table.indexes.is_empty() && self.random.rarely(times) {
            let index = self.pick(&table.indexes);
            let count = 1 + self.random.below(index.len());
            for (number, column) in (1..).zip(&index[..count]) {
                let name = format!("{alias}.{}", column.name);
                conditions.push(match self.random.below(3) {
                    0 if number < count => format!("{name} = {}", self.literal(column.kind)),
                    1 if number < count => {
                        format!("{name} IN ({})", self.list(6, |generator| generator.literal(column.kind)))
                    }
                    _ => self.restriction(&name, column.kind),
                });
            }
        }
        Source { text: format!("{} {alias}", table.name), columns: table.columns_as(alias), conditions }
    }

    fn join(&mut self, outer: &[Column], earlier: &[Column]) -> Source {
        let kind = self.join_kind();
        self.sources_left -= 1;
        let mut left = self.source(outer, earlier);
        self.sources_left += 1;
        let visible = if matches!(kind, "JOIN" | "LEFT JOIN") {
            [earlier, &left.columns].concat()
        } else {
            earlier.to_vec()
        };
        let mut right = self.source(outer, &visible);
        let comparison = if kind == "FULL JOIN" || self.random.rarely(2) { "=" } else { self.comparison() };
        let mut on = vec![self.link(&left.columns, &right.columns, comparison)];
        left.columns.append(&mut right.columns);
        left.conditions.append(&mut right.conditions);
        if self.random.rarely(2) {
            on.append(&mut left.conditions);
        }
        if self.random.rarely(3) {
            on.push(self.condition(&[&left.columns, outer].concat(), 1));
        }
        if kind != "FULL JOIN" && self.random.rarely(6) {
            on.remove(0);
        }
        let on = if on.is_empty() { "true".to_owned() } else { on.join(" AND ") };
        Source { text: format!("({} {kind} {} ON {on})", left.text, right.text), ..left }
    }

    /// Returns a subquery that yields one value.
    pub(super) fn scalar_subquery(&mut self, scope: &[Column], kind: Kind) -> String {
        if self.random.rarely(2) {
            let source = self.from(scope);
            let (aggregate, filter) = (self.aggregate(&source.columns, kind), self.filter(&source, scope));
            return format!("(SELECT {aggregate} FROM {}{filter})", source.text);
        }
        if kind == Kind::Array {
            return format!(
                "ARRAY(SELECT c1::int4 FROM ({}) s ORDER BY 1 LIMIT 4)",
                self.query(scope, &[Kind::Int])
            );
        }
        format!("({}{} LIMIT 1)", self.select("", scope, &[kind]), self.order(1, 1))
    }

    /// Returns a condition with a subquery.
    pub(super) fn subquery_condition(&mut self, scope: &[Column], kind: Kind) -> String {
        let (other, not) = (self.kind_like(kind), self.pick(&["", "NOT "]));
        let outer = if self.random.rarely(3) { &[] } else { scope };
        let (left, comparison) = (self.expression(scope, kind, 0), self.comparison());
        match self.random.below(6) {
            0 | 1 => format!("({not}EXISTS ({}))", self.query(scope, &[kind])),
            2 | 3 => format!("({left} {not}IN ({}))", self.query(outer, &[other])),
            4 => format!(
                "({left} {comparison} {} ({}))",
                self.pick(&["ANY", "ALL"]),
                self.query(outer, &[other])
            ),
            _ => format!(
                "(({left}, {}) {not}IN ({}))",
                self.column(scope, Kind::Int),
                self.query(outer, &[other, Kind::Int])
            ),
        }
    }
}
