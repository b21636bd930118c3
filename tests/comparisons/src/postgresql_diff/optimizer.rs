//! Generates the queries that an optimizer rewrites, or answers from an index.
//!
//! The module [`super::query`] covers more of the language, but reaches these forms too seldom.

use super::{
    catalog::{Column, Generator, Kind, Table, names},
    expression::normalized,
    query::{Source, result_table, select_list},
};

/// Name of the table with the most rows and indexes. Its primary key is `int_1`.
pub(super) const INDEXED_TABLE: &str = "indexed";

/// Texts next to the bounds of the ranges that [`PATTERNS`] select.
pub(super) const PATTERN_TEXTS: [&str; 14] = [
    "'a%'",
    "'a%b'",
    "'a_'",
    "'a_b'",
    r"'a\'",
    r"'a\b'",
    "'a!'",
    "'ab'",
    "'abd'",
    "'ac'",
    "'éa'",
    "'ê'",
    "'%'",
    "'a\u{10ffff}'",
];

const PATTERNS: [&str; 22] = [
    "'a%'",
    "'ab%'",
    "'a %'",
    "'b%'",
    "'é%'",
    "'a\u{10ffff}%'",
    "'ab'",
    "'a'",
    "''",
    "'%'",
    "'%b'",
    "'a_'",
    "'a_%'",
    "'a%b'",
    r"'a\%%'",
    r"'a\_%'",
    r"'a\\%'",
    r"'\a%'",
    "'a!%%' ESCAPE '!'",
    "'a!!%' ESCAPE '!'",
    r"'a\%' ESCAPE ''",
    "NULL",
];

fn where_clause(conditions: &[String]) -> String {
    if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) }
}

impl Generator {
    /// Returns a query for a statement of its own.
    pub(super) fn optimizer_query(&mut self) -> String {
        // Only this module adds subqueries, and its parameters `depth` limit them.
        (self.sources_left, self.aliases) = (0, 0);
        let (query, width) = match self.random.below(16) {
            0 | 1 => return self.ordered_query(),
            2 => self.min_max_query(),
            3..=5 => {
                let table = self.table_with_indexes();
                let source = self.plain_source(&table);
                let condition = self.index_condition(&table, &format!("a{}", self.aliases), 1);
                self.result_of(Source { conditions: vec![condition], ..source })
            }
            6 | 7 => {
                let (count, depth) = (3 + self.random.below(8), usize::from(self.random.rarely(3)));
                let source = self.joined(count, &[], depth);
                self.restricted_result_of(source, 0)
            }
            8 | 9 => self.common_tables_query(),
            10..=12 => {
                let count = 1 + self.random.below(2);
                let mut source = self.joined(count, &[], 0);
                source.conditions.push(self.predicate_with_subquery(&source.columns, 2));
                self.restricted_result_of(source, 1)
            }
            _ => {
                let count = 1 + self.random.below(3);
                let source = self.joined(count, &[], 2);
                self.restricted_result_of(source, 1)
            }
        };
        // Answers are compared in their order if `ORDER BY` occurs anywhere in the statement.
        if self.random.rarely(6) {
            query + &self.order(1, width) + self.limit()
        } else if query.contains("ORDER BY") {
            query + &self.order(1, width)
        } else {
            query
        }
    }

    /// Returns a change of the indexed table, whose condition suits an index or has a subquery.
    pub(super) fn optimizer_change(&mut self, table: &Table) -> String {
        (self.sources_left, self.aliases) = (0, 0);
        let condition = match self.random.rarely(2) {
            true => self.index_condition(table, "t", 1),
            false => self.predicate_with_subquery(&table.columns_as("t"), 1),
        };
        if self.random.rarely(3) {
            return format!("DELETE FROM {} t WHERE {condition} AND t.int_1 % 2 = 0", table.name);
        }
        let column = self.pick(&table.columns[1..]);
        format!(
            "UPDATE {} t SET {} = {} WHERE {condition}",
            table.name,
            column.name,
            self.literal(column.kind)
        )
    }

    /// Returns a query of a source, and the number of its columns.
    fn result_of(&mut self, source: Source) -> (String, usize) {
        let (columns, mut groups) = (self.pick_some(&source.columns, 5), String::new());
        let mut outputs: Vec<_> =
            columns.iter().map(|column| normalized(column.name.clone(), column.kind)).collect();
        match self.random.below(10) {
            0 => outputs = vec!["count(*)".to_owned(), self.aggregate(&source.columns, columns[0].kind)],
            1 => {
                outputs.push(self.aggregate(&source.columns, Kind::Int));
                groups = format!(" GROUP BY {}", names(&columns));
            }
            2 => outputs.push(self.correlated_aggregate(&source.columns, 0)),
            3 => outputs.push(self.subquery_test(&source.columns, 0)),
            _ => {}
        }
        let (list, filter) = (select_list(&outputs), where_clause(&source.conditions));
        let distinct = self.pick(&["", "", "", "", "", "", "DISTINCT "]);
        (format!("SELECT {distinct}{list} FROM {}{filter}{groups}", source.text), outputs.len())
    }

    fn restricted_result_of(&mut self, mut source: Source, depth: usize) -> (String, usize) {
        if source.conditions.is_empty() && !self.random.rarely(4) || self.random.rarely(4) {
            source.conditions.push(self.predicate(&source.columns, depth));
        }
        self.result_of(source)
    }

    fn table_with_indexes(&mut self) -> Table {
        let indexed = self.tables.iter().find(|table| table.name == INDEXED_TABLE).cloned();
        indexed.filter(|_| !self.random.rarely(3)).unwrap_or_else(|| self.table())
    }

    /// Returns the columns of one of a table's indexes, qualified with `alias`.
    fn index_columns(&mut self, table: &Table, alias: &str) -> Vec<Column> {
        let columns = if table.indexes.is_empty() {
            self.pick_some(&table.columns, 2)
        } else {
            self.pick(&table.indexes)
        };
        Table { columns, ..Table::default() }.columns_as(alias)
    }

    /// Removes leading columns from `index`, but never all, and returns a condition for each of them.
    fn fixed_prefix(&mut self, index: &mut Vec<Column>) -> Vec<String> {
        let count = self.random.below(index.len());
        let fix = |Column { name, kind }| match self.random.below(6) {
            0 => format!("{name} IS NULL"),
            1 => format!("{name} IN ({})", self.list(4, |generator| generator.literal(kind))),
            _ => format!("{name} = {}", self.literal(kind)),
        };
        index.drain(..count).map(fix).collect()
    }

    fn index_condition(&mut self, table: &Table, alias: &str, depth: usize) -> String {
        if depth > 0 && self.random.rarely(2) {
            let [one, two, three] = [(); 3].map(|()| self.index_condition(table, alias, 0));
            return self.combined(&one, &two, &three);
        }
        let mut index = self.index_columns(table, alias);
        let mut conditions = if self.random.rarely(2) { self.fixed_prefix(&mut index) } else { Vec::new() };
        conditions.push(self.leading_condition(&index));
        format!("({})", conditions.join(" AND "))
    }

    fn combined(&mut self, one: &str, two: &str, three: &str) -> String {
        self.pick(&[
            format!("({one} OR {two})"),
            format!("({one} OR {two} OR {three})"),
            format!("(({one} OR {two}) AND {three})"),
            format!("(({one} AND {two}) OR ({three} AND {one}))"),
            format!("(({one} AND {two}) OR {one})"),
            format!("(({one} AND {two}) OR ({one} AND {three}) OR ({two} AND {three}))"),
            format!("(NOT (({one} AND {two}) OR ({one} AND {three})))"),
        ])
    }

    /// Returns a comparison of the first of `columns`, or of a row of them, with constants.
    fn leading_condition(&mut self, columns: &[Column]) -> String {
        let Column { name, kind } = &columns[0];
        let row = |generator: &mut Generator| {
            let values: Vec<_> = columns.iter().map(|column| generator.literal(column.kind)).collect();
            format!("({})", values.join(", "))
        };
        match self.random.below(12) {
            0..=5 if matches!(kind, Kind::Text | Kind::Char) => {
                let operator = self.pick(&["LIKE", "LIKE", "LIKE", "LIKE", "LIKE", "NOT LIKE", "ILIKE"]);
                format!("({name} {operator} {})", self.pick(&PATTERNS))
            }
            0 | 1 | 6 if columns.len() > 1 => {
                format!(
                    "(({}) {} {})",
                    names(columns),
                    self.pick(&["<", "<=", ">", ">=", "=", "<>"]),
                    row(self)
                )
            }
            2 if columns.len() > 1 => format!("(({}) IN ({}))", names(columns), self.list(4, row)),
            3 if *kind == Kind::Int => {
                let elements = self.list(8, |generator| generator.literal(*kind).replace(['(', ')'], ""));
                format!("({name} = ANY('{{{}}}'))", if self.random.rarely(10) { "" } else { &elements })
            }
            4 | 7 if *kind != Kind::Array => {
                format!("({name} = ANY(ARRAY[{}]))", self.list(6, |generator| generator.constant(*kind)))
            }
            8 | 9 => format!("({name} IS {}NULL)", self.pick(&["", "NOT "])),
            _ => self.restriction(name, *kind),
        }
    }

    /// Returns a query whose order follows an index, forwards or backwards.
    fn ordered_query(&mut self) -> String {
        let table = self.table_with_indexes();
        let mut order = self.index_columns(&table, "a");
        let whole_index = order.clone();
        let mut conditions = self.fixed_prefix(&mut order);
        if self.random.rarely(2) {
            conditions.push(self.leading_condition(&order));
        }
        if self.random.rarely(4) {
            conditions.push(self.predicate(&table.columns_as("a"), 1));
        }
        if self.random.rarely(3) {
            order = whole_index;
        }
        // Only the columns of the order are selected, so rows that tie look the same.
        let mut outputs = names(&order);
        if table.name == INDEXED_TABLE && self.random.rarely(2) {
            order.push(table.columns_as("a").remove(0));
            outputs = "a.*".to_owned();
        }
        let directions = ["", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"];
        let usual = self.pick(&directions);
        let key = |column: &Column| {
            format!("{}{}", column.name, if self.random.rarely(5) { self.pick(&directions) } else { usual })
        };
        let keys = order.iter().map(key).collect::<Vec<_>>().join(", ");
        let mut from = format!("{} a", table.name);
        if self.random.rarely(4) {
            let other = self.relation(&[], 0);
            let link = self.equality(&table.columns_as("a"), &other.columns);
            from = format!("{from} {} {} ON {link}", self.join_kind(), other.text);
        }
        format!("SELECT {outputs} FROM {from}{} ORDER BY {keys}{}", where_clause(&conditions), self.limit())
    }

    fn min_max_query(&mut self) -> (String, usize) {
        let table = self.table_with_indexes();
        let mut index = self.index_columns(&table, "a");
        let mut conditions = self.fixed_prefix(&mut index);
        match self.random.below(4) {
            0 => conditions.push(self.leading_condition(&index)),
            1 => conditions.push(self.predicate(&table.columns_as("a"), 0)),
            _ => {}
        }
        if self.random.rarely(3) {
            index[0] = self.index_columns(&table, "a").remove(0);
        }
        let Column { name, kind } = &index[0];
        let has_max = !matches!(kind, Kind::Bool | Kind::Uuid | Kind::Bytes | Kind::Jsonb | Kind::Array);
        let (name, kind) = if has_max { (name.as_str(), *kind) } else { ("a.int_1", Kind::Int) };
        let [min, max] = ["min(#)", "max(#)"].map(|call| normalized(call.to_owned(), kind));
        let calls = [&min, &max, &min, &max, "max(a.int_2) + 1", "min(a.int_2) FILTER (WHERE a.int_1 > 2)"];
        let outputs: Vec<_> = self.pick_some(&calls, 2).iter().map(|call| call.replace('#', name)).collect();
        let rest = self.pick(&["", "", "", "", "", " HAVING min(a.int_1) > 1", " GROUP BY a.int_2"]);
        let (list, filter) = (select_list(&outputs), where_clause(&conditions));
        (format!("SELECT {list} FROM {} a{filter}{rest}", table.name), outputs.len())
    }

    /// Returns a query that reads its last common table once or twice. The second table may read the first one.
    fn common_tables_query(&mut self) -> (String, usize) {
        let (count, mut definitions) = (self.tables.len(), Vec::new());
        let mut last = Table::default();
        for _ in 0..=self.random.below(2) {
            let (name, kind) = (self.alias(), self.kind());
            let hint = self.pick(&["", "", "", "", "MATERIALIZED ", "NOT MATERIALIZED "]);
            definitions.push(format!("{name} AS {hint}({})", self.subquery(&[], kind, 0)));
            last = result_table(&name, &[Kind::Int, Kind::Int, kind]);
            self.tables.extend([last.clone(), last.clone()]);
        }
        let mut source = self.plain_source(&last);
        if !self.random.rarely(3) {
            let other = if self.random.rarely(2) { self.plain_source(&last) } else { self.relation(&[], 1) };
            let kind = self.join_kind();
            source = match self.random.rarely(2) {
                true => self.join_of(source, kind, other, &[]),
                false => self.join_of(other, kind, source, &[]),
            };
        }
        let (body, width) = self.restricted_result_of(source, 1);
        self.tables.truncate(count);
        (format!("WITH {} {body}", definitions.join(", ")), width)
    }

    fn plain_source(&mut self, table: &Table) -> Source {
        let alias = self.alias();
        Source {
            text: format!("{} {alias}", table.name),
            columns: table.columns_as(&alias),
            conditions: Vec::new(),
        }
    }

    /// Returns a table, or a subquery that may refer to the columns `outer`.
    fn relation(&mut self, outer: &[Column], depth: usize) -> Source {
        if depth == 0 || self.random.rarely(3) {
            let table = self.table();
            return self.plain_source(&table);
        }
        let columns = self.table().columns;
        let (alias, kind) = (self.alias(), self.kind_in(&columns));
        let text = format!("({}) {alias}", self.subquery(outer, kind, depth - 1));
        let columns = result_table(&alias, &[Kind::Int, Kind::Int, kind]).columns_as(&alias);
        Source { text, columns, conditions: Vec::new() }
    }

    /// Returns a subquery with the integers `c1` and `c2`, and with `c3` of this kind.
    fn subquery(&mut self, outer: &[Column], kind: Kind, depth: usize) -> String {
        if self.random.rarely(7) {
            let operator =
                self.pick(&["UNION", "UNION ALL", "UNION ALL", "INTERSECT", "EXCEPT", "EXCEPT ALL"]);
            return format!(
                "({}) {operator} ({})",
                self.subquery(outer, kind, 0),
                self.subquery(outer, kind, 0)
            );
        }
        let source = self.filtered(outer, depth);
        let (scope, filter) = (&source.columns, where_clause(&source.conditions));
        let mut outputs = [Kind::Int, Kind::Int, kind].map(|kind| normalized(self.column(scope, kind), kind));
        let (mut distinct, mut rest) = ("", String::new());
        match self.random.below(16) {
            0..=2 => {
                rest = format!(" GROUP BY {}", outputs[0]);
                (outputs[1], outputs[2]) = (self.aggregate(scope, Kind::Int), self.aggregate(scope, kind));
                rest += self.pick(&["", "", "", " HAVING count(*) > 1"]);
            }
            3 => outputs = [Kind::Int, Kind::Int, kind].map(|kind| self.aggregate(scope, kind)),
            4 => distinct = "DISTINCT ",
            5 => (distinct, rest) = ("DISTINCT ON (1) ", self.order(1, 3)),
            6 | 7 => rest = self.order(1, 3) + self.limit(),
            8 => outputs[1] = self.window_call(scope),
            9 => outputs[1] = format!("count(*) OVER (PARTITION BY {})", outputs[0]),
            10 if self.random.rarely(2) => {
                let outputs =
                    [Kind::Int, Kind::Int, kind].map(|kind| normalized(self.column(outer, kind), kind));
                return format!("SELECT {}", select_list(&outputs));
            }
            10 => outputs[1] = self.correlated_aggregate(scope, 0),
            _ => {
                // An outer join must turn these values into NULL, although they are not NULL for inputs that are NULL.
                let form = self.pick(&["1", "2", "COALESCE($i, 1)", "($i IS NULL)::int4", "$i + 1", "$i"]);
                let scope = [scope, scope, outer].concat();
                outputs[1] = self.filled(form, &scope, Kind::Int, 0);
                outputs[2] = normalized(self.expression(&scope, kind, 1), kind);
            }
        }
        format!("SELECT {distinct}{} FROM {}{filter}{rest}", select_list(&outputs), source.text)
    }

    /// Returns the source of a subquery. Its conditions usually refer to the columns `outer`.
    fn filtered(&mut self, outer: &[Column], depth: usize) -> Source {
        let count = 1 + usize::from(self.random.rarely(4));
        let visible = if self.random.rarely(4) { outer } else { &[] };
        let mut source = self.joined(count, visible, depth);
        if !outer.is_empty() && !self.random.rarely(6) {
            source.conditions.push(self.equality(&source.columns, outer));
        }
        if !outer.is_empty() && self.random.rarely(5) {
            let comparison = self.comparison();
            source.conditions.push(self.link(&source.columns, outer, comparison));
        }
        if self.random.rarely(3) {
            source
                .conditions
                .push(self.predicate(&[&source.columns, &source.columns, outer].concat(), depth));
        }
        source
    }

    /// Returns an equality between two sources. Most compare integers, because other kinds have too few values.
    fn equality(&mut self, left: &[Column], right: &[Column]) -> String {
        if self.random.rarely(5) {
            return self.link(left, right, "=");
        }
        format!("{} = {}", self.column(left, Kind::Int), self.column(right, Kind::Int))
    }

    /// Returns a join of `count` relations. An equality connects each one, so that the result stays small.
    fn joined(&mut self, count: usize, outer: &[Column], depth: usize) -> Source {
        if count == 1 {
            return self.relation(outer, depth);
        }
        if self.random.rarely(5) {
            let mut all = self.relation(outer, depth);
            for _ in 1..count {
                let next = self.relation(outer, depth);
                all.conditions.push(self.equality(&all.columns, &next.columns));
                all.text = format!("{}, {}", all.text, next.text);
                all.columns.extend(next.columns);
            }
            return all;
        }
        self.join_tree(count, outer, depth)
    }

    fn join_tree(&mut self, count: usize, outer: &[Column], depth: usize) -> Source {
        if count == 1 {
            return self.relation(outer, depth);
        }
        let right_count = if self.random.rarely(3) { 1 + self.random.below(count - 1) } else { 1 };
        let (left, kind) = (self.join_tree(count - right_count, outer, depth), self.join_kind());
        if right_count == 1 && depth > 0 && matches!(kind, "JOIN" | "LEFT JOIN") && self.random.rarely(3) {
            let mut right = self.relation(&[outer, &left.columns].concat(), depth);
            if right.text.starts_with('(') {
                right.text.insert_str(0, "LATERAL ");
                if !self.random.rarely(3) {
                    let text = format!("({} {kind} {} ON true)", left.text, right.text);
                    return Source { text, columns: [left.columns, right.columns].concat(), ..left };
                }
            }
            return self.join_of(left, kind, right, outer);
        }
        let right = self.join_tree(right_count, outer, depth);
        self.join_of(left, kind, right, outer)
    }

    fn join_of(&mut self, left: Source, kind: &str, right: Source, outer: &[Column]) -> Source {
        let mut on = self.equality(&left.columns, &right.columns);
        let columns = [left.columns, right.columns].concat();
        match self.random.below(12) {
            0 | 1 => on = format!("{on} AND {}", self.predicate(&[&columns, outer].concat(), 0)),
            2 if kind != "FULL JOIN" => {
                let [one, two] = [(); 2].map(|()| self.predicate(&columns, 0));
                on = format!("({on} AND {one}) OR ({on} AND {two})");
            }
            3 if self.random.rarely(3) => on = format!("{on} AND {}", self.subquery_test(&columns, 0)),
            _ => {}
        }
        Source {
            text: format!("({} {kind} {} ON {on})", left.text, right.text),
            columns,
            conditions: Vec::new(),
        }
    }

    /// Returns a condition in parentheses, with at most `depth` levels of subqueries.
    fn predicate(&mut self, scope: &[Column], depth: usize) -> String {
        match self.random.below(12) {
            0..=2 if depth > 0 => self.predicate_with_subquery(scope, depth),
            3 | 4 => {
                let [one, two, three] = [(); 3].map(|()| self.condition(scope, 0));
                self.combined(&one, &two, &three)
            }
            5 => self.condition(scope, 2),
            // These forms differ in whether they reject the rows that an outer join adds.
            0 | 6..=8 => {
                let form = self.pick(&[
                    "($i IS NULL)",
                    "($i IS NOT NULL)",
                    "($i > 1)",
                    "($i < 3)",
                    "($i = 1)",
                    "($i <= $i)",
                    "(COALESCE($i, 1) = 1)",
                    "($i > 1 OR $i IS NULL)",
                    "($i > 1 OR $i < 3)",
                    "(($i = 2) IS NOT TRUE)",
                    "($i IS DISTINCT FROM 2)",
                    "(NOT ($i = 1 AND $i = 2))",
                    "($i <> ALL('{}'::int4[]))",
                    "(GREATEST($i, 2) = 2)",
                    "(CASE WHEN $i > 2 THEN false ELSE true END)",
                ]);
                self.filled(form, scope, Kind::Int, 0)
            }
            _ => {
                let columns = self.pick_some(scope, 2);
                self.leading_condition(&columns)
            }
        }
    }

    fn predicate_with_subquery(&mut self, scope: &[Column], depth: usize) -> String {
        let test = self.subquery_test(scope, depth - 1);
        match self.random.below(12) {
            0 | 1 => format!("({test} OR {})", self.predicate(scope, 0)),
            2 => format!("({test} {} {})", self.pick(&["AND", "OR"]), self.subquery_test(scope, 0)),
            3 => format!("(NOT {test})"),
            4 => format!("({test} {})", self.pick(&["IS NULL", "IS NOT TRUE", "IS NOT FALSE"])),
            _ => test,
        }
    }

    /// Returns `EXISTS`, `IN` or a comparison with a subquery.
    fn subquery_test(&mut self, scope: &[Column], depth: usize) -> String {
        let (not, left) = (self.pick(&["", "NOT "]), self.column(scope, Kind::Int));
        let (choice, kind) = (self.random.below(12), self.kind_in(scope));
        let outer = if choice < 4 || self.random.rarely(2) { scope } else { &[] };
        if choice >= 10 {
            return format!("({left} {} {})", self.comparison(), self.correlated_aggregate(outer, depth));
        }
        let mut source = self.filtered(outer, depth);
        if depth > 0 && self.random.rarely(3) {
            source.conditions.push(self.subquery_test(&[&source.columns, outer].concat(), depth - 1));
        }
        let from = format!("FROM {}{}", source.text, where_clause(&source.conditions));
        let (value, other) = (self.column(&source.columns, Kind::Int), self.column(&source.columns, kind));
        match choice {
            0..=2 => format!("({not}EXISTS (SELECT {} {from}))", self.pick(&["1", "*", &value])),
            3 => {
                let (output, rest) = self.pick(&[
                    ("1", " LIMIT 1"),
                    ("1", " LIMIT 0"),
                    ("1", " OFFSET 1"),
                    ("count(*)", ""),
                    ("1", " HAVING count(*) > 1"),
                    ("DISTINCT 1", ""),
                ]);
                format!("({not}EXISTS (SELECT {output} {from}{rest}))")
            }
            4 | 5 => format!("({left} {not}IN (SELECT {value} {from}))"),
            6 => format!("({} {not}IN (SELECT {other} {from}))", self.column(scope, kind)),
            7 => format!("(({left}, {}) {not}IN (SELECT {value}, {other} {from}))", self.column(scope, kind)),
            8 => format!("({left} {not}IN (SELECT {value} {from} GROUP BY 1 HAVING count(*) > 1))"),
            _ => format!(
                "({left} {} {} (SELECT {value} {from}))",
                self.comparison(),
                self.pick(&["ANY", "ALL"])
            ),
        }
    }

    /// Returns a subquery that yields one integer.
    fn correlated_aggregate(&mut self, outer: &[Column], depth: usize) -> String {
        let source = self.filtered(outer, depth);
        let value = self.column(&source.columns, Kind::Int);
        let calls = [
            "count(*)",
            "count(#)",
            "min(#)",
            "max(#)",
            "sum(#::int4)",
            "COALESCE(max(#), 2)",
            "count(*) + 1",
        ];
        let (call, rest) = (self.pick(&calls), self.pick(&["", "", "", "", "", " HAVING count(*) < 2"]));
        let filter = where_clause(&source.conditions);
        format!("(SELECT {} FROM {}{filter}{rest})", call.replace('#', &value), source.text)
    }
}
