//! Parses `CREATE TABLE` with its columns and constraints.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::parser::{Parser, invalid};
use crate::{
    ast::{
        ColumnDefinition, CopiedPart, CreateTable, CreateTableAs, DefaultClause, Deferral, Expr,
        ForeignKeyClause, LikeClause, OnCommit, QualifiedName, ReferentialAction, SchemaStatement,
        SequenceOptions, TableConstraint, TableConstraintKind, TableSource, TypeName,
    },
    parser::set_once,
};

/// Lists the beginnings of the storage parameters that tune how PostgreSQL keeps and samples its files.
#[rustfmt::skip]
const TUNING_PARAMETERS: &[&str] = &[
    "autosummarize", "autovacuum_", "buffering", "deduplicate_items", "ef_construction", "fastupdate", "fillfactor", "gin_pending_list_limit",
    "lists", "log_autovacuum_", "n_distinct", "pages_per_range", "parallel_workers", "siglen", "toast", "vacuum_",
];

const BOUNDED_PARAMETERS: [(&str, std::ops::RangeInclusive<i64>); 2] =
    [("fillfactor", 10..=100), ("siglen", 1..=2024)];

/// Describes the error of a column that has two sources of its default.
fn describe_second_default(first: &DefaultClause, second: &DefaultClause) -> &'static str {
    use DefaultClause::{Expression, Generated, Identity};
    match (first, second) {
        (Expression(_), Expression(_)) => "multiple default values specified",
        (Identity { .. }, Identity { .. }) => "multiple identity specifications",
        (Generated(_), Generated(_)) => "multiple generation clauses specified",
        (Expression(_), Identity { .. }) | (Identity { .. }, Expression(_)) => {
            "both default and identity specified"
        }
        (Expression(_), _) | (_, Expression(_)) => "both default and generation expression specified",
        _ => "both identity and generation expression specified",
    }
}

impl Parser<'_> {
    pub(super) fn parse_create_table(&mut self, is_temporary: bool) -> SqlResult<SchemaStatement> {
        self.expect("table")?;
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.parse_new_name(is_temporary)?;
        self.refuse("of", "CREATE TABLE OF")?;
        if self.eat_clause("partition", "of")? {
            return self.parse_create_partition(name, if_not_exists);
        }
        if self.peek() != "(" || (self.is_name_at(1) && matches!(self.peek_at(2), "," | ")")) {
            return self.parse_create_table_as(name, if_not_exists, false);
        }
        self.expect("(")?;
        let (mut columns, mut constraints, mut models) = (Vec::new(), Vec::new(), Vec::new());
        if self.peek() != ")" {
            self.parse_list(|parser| {
                if parser.eat("like") {
                    models.push(LikeClause {
                        model: parser.parse_object_name()?,
                        place: columns.len(),
                        included: parser.parse_copied_parts()?,
                    });
                } else if parser.is_at_table_constraint() {
                    constraints.push(parser.parse_table_constraint()?);
                } else {
                    columns.push(parser.parse_column(&name.name, &mut constraints)?);
                }
                Ok(())
            })?;
        }
        self.expect(")")?;
        self.refuse("inherits", "INHERITS")?;
        let partition_key = self.parse_partition_key()?;
        let on_commit = self.parse_table_storage()?;
        let mut create = CreateTable {
            name,
            if_not_exists,
            columns,
            constraints,
            models,
            partition_key,
            on_commit,
            row_deletion: None,
        };
        self.finish_spanner_table(&mut create).map(|()| SchemaStatement::CreateTable(create))
    }

    /// Parses the clauses `INCLUDING` and `EXCLUDING` of `LIKE`.
    fn parse_copied_parts(&mut self) -> SqlResult<Vec<CopiedPart>> {
        use CopiedPart::*;
        let mut included = Vec::new();
        while matches!(self.peek(), "including" | "excluding") {
            let is_included = self.advance() == "including";
            let parts: &[CopiedPart] = match self.peek() {
                "all" => &[Comments, Constraints, Defaults, Generated, Identity, Indexes],
                "comments" => &[Comments],
                "constraints" => &[Constraints],
                "defaults" => &[Defaults],
                "generated" => &[Generated],
                "identity" => &[Identity],
                "indexes" => &[Indexes],
                "compression" | "statistics" | "storage" => &[],
                _ => return Err(self.syntax_error()),
            };
            self.skip(1);
            included.retain(|part| !parts.contains(part));
            included.extend(parts.iter().filter(|_| is_included));
        }
        Ok(included)
    }

    /// Parses an optional `WITH [NO] DATA`.
    pub(super) fn parse_with_data(&mut self) -> SqlResult<bool> {
        Ok(!self.eat_phrase("with no data") && self.eat_clause("with", "data").map(|_| true)?)
    }

    /// Parses what follows the name in `CREATE TABLE AS` and `CREATE MATERIALIZED VIEW`.
    pub(super) fn parse_create_table_as(
        &mut self,
        name: QualifiedName,
        if_not_exists: bool,
        is_materialized_view: bool,
    ) -> SqlResult<SchemaStatement> {
        let columns = self.parse_optional_names()?;
        let on_commit = self.parse_table_storage()?;
        self.expect("as")?;
        let source = match !is_materialized_view && self.eat("execute") {
            true => TableSource::Prepared(self.parse_name()?),
            false => TableSource::Query(self.parse_query()?),
        };
        self.refuse("(", "CREATE TABLE AS EXECUTE with arguments")?;
        let with_data = self.parse_with_data()?;
        Ok(SchemaStatement::CreateTableAs(CreateTableAs {
            name,
            if_not_exists,
            columns,
            source,
            with_data,
            on_commit,
            is_materialized_view,
        }))
    }

    pub(super) fn parse_table_storage(&mut self) -> SqlResult<Option<OnCommit>> {
        self.refuse("using", "a table access method")?;
        if !self.eat_clause("without", "oids")? {
            self.parse_storage_parameters()?;
        }
        let mut on_commit = None;
        if self.eat_clause("on", "commit")? {
            on_commit = Some(if self.eat_clause("preserve", "rows")? {
                OnCommit::PreserveRows
            } else if self.eat_clause("delete", "rows")? {
                OnCommit::DeleteRows
            } else {
                self.expect("drop").map(|()| OnCommit::Drop)?
            });
        }
        self.refuse_any("", &["tablespace"]).map(|()| on_commit)
    }

    /// Parses an optional `WITH (name = value, ..)`. No accepted parameter changes a result.
    pub(super) fn parse_storage_parameters(&mut self) -> SqlResult<()> {
        if !self.is_spanner() && self.eat("with") { self.parse_tuning_parameters() } else { Ok(()) }
    }

    pub(super) fn parse_tuning_parameters(&mut self) -> SqlResult<()> {
        let mut names = std::collections::BTreeSet::new();
        let parameters = self.parse_enclosed_list(|parser| {
            let position = parser.position();
            let first = parser.parse_label()?;
            let name = parser.parse_dotted_after(first)?.join(".");
            if !names.insert(name.clone()) {
                let message = format!("parameter \"{name}\" specified more than once");
                return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).at(position));
            }
            let value = if parser.eat("=") { parser.parse_option_value()? } else { String::new() };
            let is_without_oids = name == "oids" && matches!(value.as_str(), "false" | "off" | "0");
            let bounds = BOUNDED_PARAMETERS.iter().find(|(own, _)| *own == name).map(|(_, bounds)| bounds);
            if bounds.zip(value.parse().ok()).is_some_and(|(bounds, number)| !bounds.contains(&number)) {
                let message = format!("value {value} out of bounds for option \"{name}\"");
                return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).at(position));
            } else if is_without_oids
                || name == "m"
                || TUNING_PARAMETERS.iter().any(|start| name.starts_with(start))
            {
                return Ok(());
            }
            Err(SqlError::unsupported(format_args!("storage parameter \"{name}\"")).at(position))
        });
        parameters.map(drop)
    }

    /// Parses a column, and adds its keys, checks and references to `constraints`.
    pub(super) fn parse_column(
        &mut self,
        table: &str,
        constraints: &mut Vec<TableConstraint>,
    ) -> SqlResult<ColumnDefinition> {
        let name = self.parse_name()?;
        self.parse_column_after(name, table, constraints)
    }

    /// Works like [`Parser::parse_column`], after the name.
    pub(super) fn parse_column_after(
        &mut self,
        name: String,
        table: &str,
        constraints: &mut Vec<TableConstraint>,
    ) -> SqlResult<ColumnDefinition> {
        let type_name = self.parse_type()?;
        self.parse_column_options(name, type_name, table, constraints)
    }

    /// Works like [`Parser::parse_column`], after the type.
    pub(super) fn parse_column_options(
        &mut self,
        name: String,
        type_name: TypeName,
        table: &str,
        constraints: &mut Vec<TableConstraint>,
    ) -> SqlResult<ColumnDefinition> {
        self.refuse_any("a column with ", &["compression", "options"])?;
        let conflict = |problem: &str, position| {
            invalid(format!("{problem} for column \"{name}\" of table \"{table}\""), position)
        };
        let (mut is_not_null, mut default, mut collation, mut is_hidden) = (None, None, None, false);
        loop {
            let position = self.position();
            let constraint = if self.eat("constraint") { Some(self.parse_name()?) } else { None };
            match self.peek() {
                "not" | "null" => {
                    let is_required = self.eat("not");
                    self.expect("null")?;
                    if is_not_null.replace(is_required) == Some(!is_required) {
                        return Err(conflict("conflicting NULL/NOT NULL declarations", position));
                    }
                }
                "default" | "generated" => {
                    let clause = self.parse_default_clause()?;
                    if let Some(first) = &default {
                        return Err(conflict(describe_second_default(first, &clause), position));
                    }
                    default = Some(clause);
                }
                "primary" | "unique" | "check" | "references" => {
                    constraints.push(self.parse_constraint(constraint, Some(&name), position)?);
                }
                _ if constraint.is_some() => return Err(self.syntax_error()),
                "collate" => collation = Some(self.parse_collation()?),
                "hidden" if self.is_spanner() => is_hidden = self.eat("hidden"),
                _ => break,
            }
            if is_not_null == Some(false) && matches!(default, Some(DefaultClause::Identity { .. })) {
                return Err(conflict("conflicting NULL/NOT NULL declarations", position));
            }
        }
        Ok(ColumnDefinition {
            name,
            type_name,
            collation,
            is_not_null: is_not_null == Some(true),
            is_hidden,
            default,
        })
    }

    pub(super) fn parse_default_clause(&mut self) -> SqlResult<DefaultClause> {
        if self.advance() == "default" {
            return self.parse_expr_before_keyword().map(DefaultClause::Expression);
        }
        let position = self.position();
        let is_always = !self.eat_clause("by", "default")?;
        if is_always {
            self.expect("always")?;
        }
        self.expect("as")?;
        if self.eat("identity") {
            let mut options = SequenceOptions::default();
            if self.eat("(") {
                options = self.parse_sequence_options(true)?;
                self.expect(")")?;
            }
            return Ok(DefaultClause::Identity { is_always, options: Box::new(options) });
        }
        let expression = self.parse_enclosed_expr()?;
        self.expect("stored")?;
        if !is_always {
            return Err(invalid("for a generated column, GENERATED ALWAYS must be specified", position));
        }
        Ok(DefaultClause::Generated(expression))
    }

    pub(super) fn parse_enclosed_expr(&mut self) -> SqlResult<Expr> {
        self.expect("(")?;
        let expression = self.parse_expr()?;
        self.expect(")")?;
        Ok(expression)
    }

    pub(super) fn is_at_table_constraint(&self) -> bool {
        match self.peek() {
            "constraint" | "primary" | "unique" | "check" | "foreign" => true,
            "exclude" => matches!(self.peek_at(1), "(" | "using"),
            _ => false,
        }
    }

    pub(super) fn parse_table_constraint(&mut self) -> SqlResult<TableConstraint> {
        let position = self.position();
        let name = if self.eat("constraint") { Some(self.parse_name()?) } else { None };
        self.parse_constraint(name, None, position)
    }

    /// Parses a constraint after its name. The constraint of a column has no list of columns.
    fn parse_constraint(
        &mut self,
        name: Option<String>,
        column: Option<&str>,
        position: usize,
    ) -> SqlResult<TableConstraint> {
        let kind = if self.eat_clause("primary", "key")? {
            TableConstraintKind::PrimaryKey(self.parse_key(column)?)
        } else if self.eat("unique") {
            let nulls_are_equal = self.parse_nulls_are_equal()?;
            TableConstraintKind::Unique { columns: self.parse_key(column)?, nulls_are_equal }
        } else if column.is_none() && self.eat("exclude") {
            TableConstraintKind::Exclusion(self.parse_exclusion()?)
        } else if self.eat("check") {
            TableConstraintKind::Check(self.parse_enclosed_expr()?)
        } else {
            if column.is_none() {
                self.expect_phrase("foreign key")?;
            }
            let columns = self.parse_constrained_columns(column)?;
            TableConstraintKind::ForeignKey(self.parse_references(columns)?)
        };
        let deferral = self.parse_deferral()?;
        self.refuse_any("a constraint with ", &["no inherit"])?;
        let is_not_valid = column.is_none() && self.eat_phrase("not valid");
        match kind {
            TableConstraintKind::PrimaryKey(_)
            | TableConstraintKind::Unique { .. }
            | TableConstraintKind::Exclusion(_)
                if is_not_valid =>
            {
                Err(SqlError::unsupported("a unique key with NOT VALID").at(position))
            }
            TableConstraintKind::PrimaryKey(_) if deferral.is_some() => {
                Err(SqlError::unsupported("a deferrable primary key").at(position))
            }
            TableConstraintKind::Check(_) if deferral.is_some() => {
                Err(SqlError::unsupported("a deferrable check constraint").at(position))
            }
            _ => Ok(TableConstraint { name, kind, deferral, is_not_valid, position }),
        }
    }

    /// Parses `[NOT] DEFERRABLE` and `INITIALLY`, both of which are optional.
    pub(super) fn parse_deferral(&mut self) -> SqlResult<Option<Deferral>> {
        let (mut is_deferrable, mut is_deferred) = (None, None);
        loop {
            let position = self.position();
            if self.is_at("deferrable") || self.is_at("not deferrable") {
                set_once(&mut is_deferrable, !self.eat("not"), position)?;
                self.skip(1);
            } else if self.eat("initially") {
                set_once(&mut is_deferred, self.parse_is_deferred()?, position)?;
            } else {
                return match (is_deferrable, is_deferred) {
                    (Some(false), Some(true)) => {
                        Err(invalid("constraint declared INITIALLY DEFERRED must be DEFERRABLE", position))
                    }
                    (_, Some(true)) => Ok(Some(Deferral::InitiallyDeferred)),
                    (Some(true), _) => Ok(Some(Deferral::InitiallyImmediate)),
                    _ => Ok(None),
                };
            }
        }
    }

    /// Parses `DEFERRED` or `IMMEDIATE`.
    pub(super) fn parse_is_deferred(&mut self) -> SqlResult<bool> {
        if self.eat("deferred") { Ok(true) } else { self.expect("immediate").map(|()| false) }
    }

    fn parse_constrained_columns(&mut self, column: Option<&str>) -> SqlResult<Vec<String>> {
        match column {
            Some(column) => Ok(vec![column.to_owned()]),
            None => self.parse_enclosed_list(Self::parse_name),
        }
    }

    fn parse_key(&mut self, column: Option<&str>) -> SqlResult<Vec<String>> {
        self.refuse("using index", "USING INDEX")?;
        let columns = self.parse_constrained_columns(column)?;
        self.refuse("include", "INCLUDE")?;
        self.parse_storage_parameters()?;
        self.eat_phrase("using index tablespace pg_default");
        self.refuse("using index tablespace", "TABLESPACE")?;
        Ok(columns)
    }

    /// Parses an optional `NULLS [NOT] DISTINCT`.
    pub(super) fn parse_nulls_are_equal(&mut self) -> SqlResult<bool> {
        if !self.eat("nulls") {
            return Ok(false);
        }
        let are_equal = self.eat("not");
        self.expect("distinct").map(|()| are_equal)
    }

    fn parse_references(&mut self, columns: Vec<String>) -> SqlResult<ForeignKeyClause> {
        self.expect("references")?;
        let table = self.parse_object_name()?;
        let referenced_columns = self.parse_optional_names()?;
        // With one column, `MATCH FULL` and `MATCH SIMPLE` accept the same rows.
        if !(columns.len() == 1 && self.eat_phrase("match full")) {
            self.refuse_any("", &["match full", "match partial"])?;
            self.eat_clause("match", "simple")?;
        }
        let (mut on_delete, mut on_update) = (None, None);
        while (on_delete.is_none() || on_update.is_none()) && self.eat("on") {
            if on_delete.is_none() && self.eat("delete") {
                on_delete = Some(self.parse_referential_action()?);
            } else if on_update.is_none() && self.eat("update") {
                on_update = Some(self.parse_referential_action()?);
            } else {
                return Err(self.syntax_error());
            }
        }
        let [on_delete, on_update] =
            [on_delete, on_update].map(|action| action.unwrap_or(ReferentialAction::NoAction));
        Ok(ForeignKeyClause {
            columns,
            table,
            referenced_columns,
            on_delete,
            on_update,
            is_interleave: false,
        })
    }

    fn parse_referential_action(&mut self) -> SqlResult<ReferentialAction> {
        if self.eat_clause("no", "action")? {
            return Ok(ReferentialAction::NoAction);
        } else if self.eat("restrict") {
            return Ok(ReferentialAction::Restrict);
        } else if self.eat("cascade") {
            return Ok(ReferentialAction::Cascade);
        }
        self.expect("set")?;
        let is_null = self.eat("null");
        if !is_null {
            self.expect("default")?;
        }
        self.refuse("(", "a list of columns for SET NULL or SET DEFAULT")?;
        Ok(if is_null { ReferentialAction::SetNull } else { ReferentialAction::SetDefault })
    }
}
