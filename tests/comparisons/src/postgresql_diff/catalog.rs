//! Describes the types, values and tables of random programs, and holds the state of their generator.

use bench::load::Random;

/// A family of types whose values can replace each other in an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Int,
    Numeric,
    Float,
    Text,
    Char,
    Bool,
    Date,
    Timestamp,
    Interval,
    Uuid,
    Bytes,
    Jsonb,
    Array,
}

impl Kind {
    /// The kinds, each as often as it should be chosen.
    const WEIGHTED: [Kind; 24] = {
        use Kind::{
            Array, Bool, Bytes, Char, Date, Float, Int, Interval, Jsonb, Numeric, Text, Timestamp, Uuid,
        };
        [
            Int, Int, Int, Int, Int, Int, Int, Int, Int, Text, Text, Text, Numeric, Numeric, Float, Char,
            Bool, Date, Timestamp, Interval, Uuid, Bytes, Jsonb, Array,
        ]
    };

    /// Returns the types of columns. The last one can hold the values of the others.
    pub(super) fn types(self) -> &'static [&'static str] {
        match self {
            Kind::Int => &["int2", "int4", "int4", "int8"],
            Kind::Numeric => &["numeric(6,1)", "numeric(12,2)"],
            Kind::Float => &["float4", "float8"],
            Kind::Text => &["varchar(4)", "text"],
            Kind::Char => &["char(3)"],
            Kind::Bool => &["bool"],
            Kind::Date => &["date"],
            Kind::Timestamp => &["timestamp", "timestamptz"],
            Kind::Interval => &["interval"],
            Kind::Uuid => &["uuid"],
            Kind::Bytes => &["bytea"],
            Kind::Jsonb => &["jsonb"],
            Kind::Array => &["int4[]"],
        }
    }

    /// Returns the values as literals. They are few, so that conditions often hold and keys often collide.
    pub(super) fn literals(self) -> &'static [&'static str] {
        match self {
            Kind::Int => &["0", "1", "1", "2", "2", "3", "3", "4", "5", "6", "7", "9", "(-1)", "(-3)"],
            Kind::Numeric => &["0.0", "1.0", "1.5", "2.00", "2.25", "3.0", "4.5", "(-1.0)", "(-0.5)"],
            Kind::Float => &["0", "1", "1.5", "2", "2.25", "3", "(-1)", "(-0.5)", "'NaN'"],
            Kind::Text => &["''", "'a'", "'a '", "'ab'", "'abc'", "'b'", "'B'", "'ba'", "'é'", "'1'"],
            Kind::Char => &["''", "'a'", "'a '", "'ab'", "'abc'", "'b'", "'B'"],
            Kind::Bool => &["true", "false"],
            Kind::Date => &["'1999-12-31'", "'2000-01-01'", "'2000-01-02'", "'2024-02-29'", "'2024-03-01'"],
            Kind::Timestamp => &[
                "'1999-12-31 23:59:59.5'",
                "'2000-01-01'",
                "'2000-01-01 12:00'",
                "'2024-02-29'",
                "'2024-03-01'",
            ],
            Kind::Interval => &["'0'", "'1 hour'", "'1 day'", "'-2 days'", "'1 mon'", "'1 year 3 days'"],
            Kind::Uuid => &[
                "'00000000-0000-0000-0000-000000000000'",
                "'00000000-0000-0000-0000-0000000000ff'",
                "'7fffffff-0000-4000-8000-000000000001'",
                "'ffffffff-ffff-ffff-ffff-ffffffffffff'",
            ],
            Kind::Bytes => &["''", r"'\x00'", r"'\x0000'", r"'\x0001'", r"'\x61'", r"'\xff'", r"'\xff00'"],
            Kind::Jsonb => &[
                "'null'",
                "'1'",
                r#"'"a"'"#,
                "'true'",
                "'[1, 2]'",
                "'{}'",
                r#"'{"a": 1}'"#,
                r#"'{"a": [1], "b": "a"}'"#,
            ],
            Kind::Array => &["'{}'", "'{1}'", "'{1,2}'", "'{2,1,2}'", "'{3,NULL}'", "'{NULL}'", "'{0,4,5}'"],
        }
    }

    /// Returns the kinds with which this one can be compared.
    pub(super) fn comparable(self) -> Vec<Kind> {
        let families: [&[Kind]; 3] = [
            &[Kind::Int, Kind::Numeric, Kind::Float],
            &[Kind::Text, Kind::Char],
            &[Kind::Date, Kind::Timestamp],
        ];
        families.iter().find(|family| family.contains(&self)).map_or(vec![self], |family| family.to_vec())
    }
}

/// A column of a table, or one that an expression can refer to.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Kind,
}

/// A table, or a common table of `WITH`.
#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    /// The columns of the primary key and of unique constraints.
    pub(super) keys: Vec<Vec<Column>>,
    /// The columns of all indexes, also of those for `keys`.
    pub(super) indexes: Vec<Vec<Column>>,
}

impl Table {
    /// Returns the columns, qualified with `alias`.
    pub(super) fn columns_as(&self, alias: &str) -> Vec<Column> {
        let qualified =
            |column: &Column| Column { name: format!("{alias}.{}", column.name), kind: column.kind };
        self.columns.iter().map(qualified).collect()
    }
}

/// Returns the names of columns, with commas between them.
pub(super) fn names(columns: &[Column]) -> String {
    columns.iter().map(|column| column.name.as_str()).collect::<Vec<_>>().join(", ")
}

/// Generates the statements of one program.
pub(super) struct Generator {
    pub(super) random: Random,
    pub(super) tables: Vec<Table>,
    /// Number of sources that the current statement may still read. The limit keeps joins small.
    pub(super) sources_left: usize,
    /// Number of aliases in the current statement.
    pub(super) aliases: usize,
}

impl Generator {
    pub(super) fn pick<T: Clone>(&mut self, of: &[T]) -> T {
        of[self.random.below(of.len())].clone()
    }

    /// Returns between one and `most` different elements.
    pub(super) fn pick_some<T: Clone>(&mut self, of: &[T], most: usize) -> Vec<T> {
        let mut rest = of.to_vec();
        let count = 1 + self.random.below(most.min(of.len()));
        (0..count).map(|_| rest.remove(self.random.below(rest.len()))).collect()
    }

    /// Calls `make` between one and `most` times, and returns the results with commas between them.
    pub(super) fn list(&mut self, most: usize, mut make: impl FnMut(&mut Generator) -> String) -> String {
        (0..=self.random.below(most)).map(|_| make(self)).collect::<Vec<_>>().join(", ")
    }

    /// Returns the result of `make` once in `times` calls, and else an empty text.
    pub(super) fn sometimes(&mut self, times: usize, make: impl FnOnce(&mut Generator) -> String) -> String {
        if self.random.rarely(times) { make(self) } else { String::new() }
    }

    pub(super) fn kind(&mut self) -> Kind {
        self.pick(&Kind::WEIGHTED)
    }

    pub(super) fn table(&mut self) -> Table {
        self.tables[self.random.below(self.tables.len())].clone()
    }

    pub(super) fn alias(&mut self) -> String {
        self.aliases += 1;
        format!("a{}", self.aliases)
    }

    /// Returns a literal or NULL, whose type follows from its place.
    pub(super) fn literal(&mut self, kind: Kind) -> String {
        if self.random.rarely(12) { "NULL" } else { self.pick(kind.literals()) }.to_owned()
    }
}
