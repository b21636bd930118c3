//! Generates expressions and conditions. None of them fails because of a value.

use super::catalog::{Column, Generator, Kind};

const COMPARISONS: [&str; 7] = ["=", "=", "<>", "<", "<=", ">", ">="];

/// Returns the forms of an expression. A `$` with a letter stands for an operand: see [`Generator::filled`].
fn forms(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Int => &[
            "($i + $i)",
            "($i - $i)",
            "($i::int8 * $i % 7)",
            "($i / NULLIF($i, 0))",
            "($i % 3)",
            "(- $i)",
            "abs($i)",
            "length($t)",
            "$n::int4",
            "$b::int4",
            "cardinality($a)",
            "($a)[$i]",
        ],
        Kind::Numeric => &[
            "($n + $i)",
            "($n - $n)",
            "($n * 1.5)",
            "round($n, 1)",
            "$i::numeric",
            "NULLIF($i, $n)",
            "COALESCE($i, $n)",
            "floor($n)",
        ],
        Kind::Float => &[
            "($f + $i)",
            "($f - $f)",
            "($f * 2 + 0)",
            "$i::float8",
            "NULLIF($f, $n)",
            "NULLIF($i, $f)",
            "abs($f)",
        ],
        Kind::Text => &[
            "($t || $t)",
            "($t || $i)",
            "upper($t)",
            "substr($t, 2)",
            "$i::text",
            "$c::text",
            "concat($t, $i)",
            "concat($c, $t)",
            "($j ->> 'a')",
            "$t::varchar(2)",
        ],
        Kind::Date => &["($d + $i::int4)", "$s::date", "NULLIF($d, $s)"],
        Kind::Timestamp => &["($s + $v)", "($d - $v)", "date_trunc('month', $s)", "$d::timestamptz"],
        Kind::Jsonb => &["($j -> 'a')", "to_jsonb($i)", "jsonb_build_object('a', $t)"],
        Kind::Array => &["ARRAY[$i::int4, $i::int4]", "($a || $a)", "array_append($a, $i::int4)"],
        Kind::Bytes => &["($y || $y)"],
        Kind::Bool => &[
            "($t LIKE 'a%')",
            "($c LIKE '_ %')",
            "($t NOT ILIKE '_b%')",
            "($a @> $a)",
            "($a && $a)",
            "($j ? 'a')",
            "($i = ANY($a))",
        ],
        Kind::Char | Kind::Interval | Kind::Uuid => &[],
    }
}

/// Makes sure that equal values have the same text, so that it does not matter which one a server keeps.
pub(super) fn normalized(expression: String, kind: Kind) -> String {
    match kind {
        Kind::Numeric => format!("{expression}::numeric(14,2)"),
        Kind::Char => format!("{expression}::char(3)"),
        _ => expression,
    }
}

impl Generator {
    /// Returns a literal or NULL with a type of its own.
    pub(super) fn constant(&mut self, kind: Kind) -> String {
        let literal = self.literal(kind);
        if matches!(kind, Kind::Int | Kind::Numeric | Kind::Bool)
            && literal != "NULL"
            && !self.random.rarely(5)
        {
            return literal;
        }
        format!("{literal}::{}", self.pick(kind.types()))
    }

    /// Returns a column of this kind if `scope` has one, and else a constant.
    pub(super) fn column(&mut self, scope: &[Column], kind: Kind) -> String {
        let found: Vec<&Column> = scope.iter().filter(|column| column.kind == kind).collect();
        if found.is_empty() { self.constant(kind) } else { self.pick(&found).name.clone() }
    }

    /// Returns a kind, usually that of a column in `scope`.
    pub(super) fn kind_in(&mut self, scope: &[Column]) -> Kind {
        if scope.is_empty() || self.random.rarely(8) { self.kind() } else { self.pick(scope).kind }
    }

    /// Returns a kind that can be compared with `kind`.
    pub(super) fn kind_like(&mut self, kind: Kind) -> Kind {
        if self.random.rarely(4) { self.pick(&kind.comparable()) } else { kind }
    }

    /// Returns an expression over the columns in `scope`, with at most `depth` levels of operators.
    pub(super) fn expression(&mut self, scope: &[Column], kind: Kind, depth: usize) -> String {
        if depth == 0 || self.random.rarely(2) {
            return if self.random.rarely(6) { self.constant(kind) } else { self.column(scope, kind) };
        }
        let form = match self.random.below(10) {
            0 | 1 if self.sources_left > 0 => return self.scalar_subquery(scope, kind),
            2 | 3 => self.pick(&[
                "COALESCE($x, $x)",
                "NULLIF($x, $x)",
                "GREATEST($x, $x)",
                "LEAST($x, $x, $x)",
                "CASE WHEN $p THEN $x ELSE $x END",
                "CASE WHEN $p THEN $x WHEN $p THEN $x END",
                "CASE $i WHEN 1 THEN $x WHEN $i THEN $x ELSE $x END",
            ]),
            _ if kind == Kind::Bool => "$p",
            _ if forms(kind).is_empty() => "$x",
            _ => self.pick(forms(kind)),
        };
        let expression = self.filled(form, scope, kind, depth - 1);
        if kind == Kind::Char { normalized(expression, kind) } else { expression }
    }

    /// Replaces the operands in a form. `$p` is a condition, `$x` has the kind `own`, other letters have fixed kinds.
    pub(super) fn filled(&mut self, form: &str, scope: &[Column], own: Kind, depth: usize) -> String {
        let mut parts = form.split('$');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (letter, rest) = part.split_at(1);
            let kind = match letter {
                "i" => Kind::Int,
                "n" => Kind::Numeric,
                "f" => Kind::Float,
                "t" => Kind::Text,
                "c" => Kind::Char,
                "b" => Kind::Bool,
                "d" => Kind::Date,
                "s" => Kind::Timestamp,
                "v" => Kind::Interval,
                "y" => Kind::Bytes,
                "j" => Kind::Jsonb,
                "a" => Kind::Array,
                _ => own,
            };
            text += &if letter == "p" {
                self.condition(scope, depth)
            } else {
                self.expression(scope, kind, depth)
            };
            text += rest;
        }
        text
    }

    /// Returns a condition in parentheses.
    pub(super) fn condition(&mut self, scope: &[Column], depth: usize) -> String {
        let kind = self.kind_in(scope);
        let (other, comparison) = (self.kind_like(kind), self.pick(&COMPARISONS));
        let inner = depth.saturating_sub(1);
        let form = match self.random.below(if depth == 0 { 8 } else { 18 }) {
            0..=3 => {
                let column = self.column(scope, kind);
                return self.restriction(&column, kind);
            }
            4 | 5 => format!("($x {comparison} {})", self.expression(scope, other, inner)),
            6 => self.pick(&["($x IS NULL)", "($x IS NOT NULL)"]).to_owned(),
            7 => self.pick(&["($x IS DISTINCT FROM $x)", "($x IS NOT DISTINCT FROM $x)", "$b"]).to_owned(),
            8..=11 if self.sources_left > 0 => return self.subquery_condition(scope, kind),
            8..=14 => self
                .pick(&["($p AND $p)", "($p OR $p)", "($p OR $p)", "(NOT $p)", "($p IS NOT TRUE)"])
                .to_owned(),
            15 => {
                self.pick(&["($x IN ($x, $x))", "($x NOT IN ($x, $x))", "($x BETWEEN $x AND $x)"]).to_owned()
            }
            16 if self.random.rarely(2) => format!("(($x, $i) {comparison} ($x, $i))"),
            // Holdfast refuses a row of nested expressions before `IN`.
            16 => return self.filled("(($x, $i) IN (($x, $i), ($x, $i)))", scope, kind, 0),
            _ => self.pick(forms(Kind::Bool)).to_owned(),
        };
        self.filled(&form, scope, kind, inner)
    }

    /// Returns a comparison of a column with constants, for which a server can use an index.
    pub(super) fn restriction(&mut self, column: &str, kind: Kind) -> String {
        let value = |generator: &mut Generator| match generator.random.below(12) {
            0 if kind == Kind::Int => {
                generator.pick(&["40000", "(-5000000000)", "'2'", "'NaN'::float8"]).to_owned()
            }
            1 if kind.comparable().contains(&Kind::Float) => {
                generator.pick(&["0.1", "2.249", "1.04"]).to_owned()
            }
            0..=6 => generator.literal(kind),
            _ => {
                let other = generator.kind_like(kind);
                generator.constant(other)
            }
        };
        let comparison = self.pick(&COMPARISONS);
        match self.random.below(10) {
            0 => format!("({column} BETWEEN {} AND {})", kind.literals()[0], value(self)),
            1 => format!("({column} > {} AND {column} {comparison} {})", kind.literals()[0], value(self)),
            2 | 3 => format!("({column} {} ({}))", self.pick(&["IN", "IN", "NOT IN"]), self.list(6, value)),
            4 if kind != Kind::Array => {
                let (quantifier, other) = (self.pick(&["ANY", "ANY", "ALL"]), self.kind_like(kind));
                let elements = self.list(3, |generator| generator.constant(other));
                format!("({column} {comparison} {quantifier}(ARRAY[{elements}]))")
            }
            5 => format!("({} {comparison} {column})", value(self)),
            _ => format!("({column} {comparison} {})", value(self)),
        }
    }

    /// Returns a comparison between a column in `left` and one in `right`.
    pub(super) fn link(&mut self, left: &[Column], right: &[Column], comparison: &str) -> String {
        let mut pairs = Vec::new();
        for (one, other) in left.iter().flat_map(|one| right.iter().map(move |other| (one, other))) {
            let weight = if one.kind == other.kind {
                3
            } else {
                usize::from(one.kind.comparable().contains(&other.kind))
            };
            pairs.extend(std::iter::repeat_n((one, other), weight));
        }
        if pairs.is_empty() {
            return "true".to_owned();
        }
        let (one, other) = self.pick(&pairs);
        let (one, other) = if self.random.rarely(2) { (one, other) } else { (other, one) };
        let offset = if other.kind == Kind::Int && self.random.rarely(8) { " + 1" } else { "" };
        format!("{} {comparison} {}{offset}", one.name, other.name)
    }

    pub(super) fn comparison(&mut self) -> &'static str {
        self.pick(&COMPARISONS)
    }

    /// Returns the call of a window function with an integer result, which is the same for rows that tie.
    pub(super) fn window_call(&mut self, scope: &[Column]) -> String {
        let value = self.column(scope, Kind::Int);
        let call =
            self.pick(&["rank()", "dense_rank()", "count(*)", "sum(#::int4)", "min(#)", "first_value(#)"]);
        let partition =
            self.sometimes(2, |generator| format!("PARTITION BY {} ", generator.pick(scope).name));
        let (first, direction) = (self.pick(scope).name, self.pick(&["", " DESC"]));
        format!("{call} OVER ({partition}ORDER BY {first}{direction}, # + 0)").replace('#', &value)
    }

    /// Returns the call of an aggregate. Its arguments are only from `scope`, so it belongs to the query of `scope`.
    pub(super) fn aggregate(&mut self, scope: &[Column], kind: Kind) -> String {
        let (calls, cast): (&[&str], &str) = match kind {
            Kind::Int => (
                &[
                    "count(*)",
                    "count($i)",
                    "count(DISTINCT $i)",
                    "count(DISTINCT $t)",
                    "sum($i::int4)",
                    "min($i)",
                    "max($i)",
                ],
                "",
            ),
            Kind::Numeric => (&["sum($n)", "avg($i)", "avg($n)", "sum(DISTINCT $i::int8)", "max($n)"], ""),
            Kind::Float => (&["sum($f)", "min($f)", "max($f)"], ""),
            Kind::Text => (&["min($t)", "max($t)", "string_agg(DISTINCT # || '', ',' ORDER BY # || '')"], ""),
            Kind::Bool => (&["bool_and($p)", "bool_or($p)"], ""),
            Kind::Array => (&["array_agg(#::int4 ORDER BY #::int4 DESC)"], ""),
            Kind::Char | Kind::Date | Kind::Timestamp | Kind::Interval => (&["min($x)", "max($x)"], ""),
            Kind::Uuid | Kind::Bytes | Kind::Jsonb => (&["min($x::text)"], kind.types()[0]),
        };
        // A subquery in the arguments would run for each row and each aggregate.
        let sources_left = std::mem::take(&mut self.sources_left);
        let repeated = self.column(scope, if kind == Kind::Text { kind } else { Kind::Int });
        let form = self.pick(calls).replace('#', &repeated) + self.pick(&["", "", "", " FILTER (WHERE $p)"]);
        let call = self.filled(&form, scope, kind, 1);
        self.sources_left = sources_left;
        if cast.is_empty() { normalized(format!("({call})"), kind) } else { format!("({call})::{cast}") }
    }
}
