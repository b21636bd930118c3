//! Parses what Spanner adds to the SQL of PostgreSQL. GoogleSQL shares some of these rules.

use sql_types::{SqlError, SqlResult};

use crate::{
    Dialect,
    ast::{
        AlterTableAction, ColumnDefinition, CreateTable, DefaultClause, ForeignKeyClause, QualifiedName,
        ReferentialAction, RowDeletion, SchemaStatement, SequenceOptions, TEMPORARY_NAMESPACE,
        TableConstraint, TableConstraintKind, TypeName,
    },
    parser::{Parser, invalid},
};

/// A range that leaves no number of a sequence out, because none is negative.
pub(crate) const NO_SKIP_RANGE: [Option<i64>; 2] = [Some(-1); 2];

/// Returns the column that is the key of a table whose definition has none.
pub(crate) fn row_id_column(position: usize) -> ColumnDefinition {
    let options = Box::new(SequenceOptions { is_bit_reversed: true, ..SequenceOptions::default() });
    ColumnDefinition {
        name: "rowid".to_owned(),
        type_name: TypeName { name: "int8".to_owned(), modifiers: Vec::new(), is_array: false, position },
        collation: None,
        is_not_null: true,
        is_hidden: true,
        default: Some(DefaultClause::Identity { is_always: false, options }),
    }
}

impl Parser<'_> {
    pub(super) fn is_spanner(&self) -> bool {
        self.dialect != Dialect::Postgresql
    }

    /// Parses a definition that both dialects of Spanner have and PostgreSQL lacks, if one is next.
    pub(crate) fn parse_spanner_definition(&mut self) -> SqlResult<Option<SchemaStatement>> {
        if !self.is_spanner() {
            Ok(None)
        } else if self.eat_phrase("alter database") {
            self.parse_database_options().map(Some)
        } else {
            self.parse_change_stream()
        }
    }

    fn parse_database_options(&mut self) -> SqlResult<SchemaStatement> {
        let name = self.parse_name()?;
        let options = if self.dialect == Dialect::GoogleSql {
            self.expect_phrase("set options")?;
            self.parse_enclosed_list(Self::parse_named_option)?
        } else if self.eat_clause("reset", "spanner .")? {
            vec![(self.parse_name()?, None)]
        } else {
            self.expect_phrase("set spanner .")?;
            vec![self.parse_named_option()?]
        };
        Ok(SchemaStatement::SetDatabaseOptions { name, options })
    }

    /// Parses `name = value`. Returns the name in lower case, and no value for `NULL` or `DEFAULT`.
    pub(super) fn parse_named_option(&mut self) -> SqlResult<(String, Option<String>)> {
        let name = self.parse_name()?.to_ascii_lowercase();
        if !self.eat("to") {
            self.expect("=")?;
        }
        let value = match self.peek() {
            "null" | "default" | "true" | "false" => {
                Some(self.advance()).filter(|word| matches!(*word, "true" | "false")).map(str::to_owned)
            }
            _ => Some(self.parse_option_value()?),
        };
        Ok((name, value))
    }

    /// Gives `int` and `serial` 64 bits.
    pub(super) fn widen_integer(&self, mut type_name: TypeName) -> TypeName {
        match type_name.name.as_str() {
            "int4" if self.is_spanner() => "int8".clone_into(&mut type_name.name),
            "serial" if self.is_spanner() => "bigserial".clone_into(&mut type_name.name),
            _ => {}
        }
        type_name
    }

    /// Parses the clauses at the end of `CREATE TABLE`, and gives a table of Spanner a key if it has none.
    pub(super) fn finish_spanner_table(&mut self, create: &mut CreateTable) -> SqlResult<()> {
        if !self.is_spanner() {
            return Ok(());
        } else if create.name.schema.as_deref() == Some(TEMPORARY_NAMESPACE) {
            return Err(SqlError::unsupported("a temporary table").at(create.name.position));
        }
        let position = self.position();
        if self.eat_clause("interleave", "in")? {
            let kind = TableConstraintKind::ForeignKey(self.parse_parent(Self::parse_object_name)?);
            create.constraints.push(TableConstraint {
                name: None,
                kind,
                deferral: None,
                is_not_valid: false,
                position,
            });
        }
        create.row_deletion = (self.peek() == "ttl").then(|| self.parse_ttl()).transpose()?;
        self.refuse_any("", &["locality group"])?;
        if !create
            .constraints
            .iter()
            .any(|constraint| matches!(constraint.kind, TableConstraintKind::PrimaryKey(_)))
        {
            let column = row_id_column(position);
            let kind = TableConstraintKind::PrimaryKey(vec![column.name.clone()]);
            create.constraints.push(TableConstraint {
                name: None,
                kind,
                deferral: None,
                is_not_valid: false,
                position,
            });
            create.columns.push(column);
        }
        Ok(())
    }

    /// Parses what follows `INTERLEAVE IN`.
    pub(crate) fn parse_parent(
        &mut self,
        name: fn(&mut Self) -> SqlResult<QualifiedName>,
    ) -> SqlResult<ForeignKeyClause> {
        if !self.eat("parent") {
            return Err(self.unsupported("INTERLEAVE IN without PARENT"));
        }
        let (table, on_delete) = (name(self)?, self.parse_on_delete()?);
        let (columns, referenced_columns, on_update) = (Vec::new(), Vec::new(), ReferentialAction::NoAction);
        Ok(ForeignKeyClause { columns, table, referenced_columns, on_delete, on_update, is_interleave: true })
    }

    /// Parses an optional `ON DELETE CASCADE` or `ON DELETE NO ACTION`.
    pub(crate) fn parse_on_delete(&mut self) -> SqlResult<ReferentialAction> {
        if !self.eat_clause("on", "delete")? || self.eat_clause("no", "action")? {
            return Ok(ReferentialAction::NoAction);
        }
        self.expect("cascade").map(|()| ReferentialAction::Cascade)
    }

    /// Parses `TTL INTERVAL 'n days' ON column`.
    fn parse_ttl(&mut self) -> SqlResult<RowDeletion> {
        self.expect_phrase("ttl interval")?;
        let (position, interval) = (self.position(), self.parse_string()?.to_ascii_lowercase());
        let days = interval
            .trim_end_matches(['s', ' '])
            .strip_suffix("day")
            .and_then(|number| number.trim().parse().ok());
        let days = days
            .filter(|days| i32::try_from(*days).is_ok())
            .ok_or_else(|| invalid("the interval must be a number of days", position))?;
        Ok(RowDeletion { column: self.expect("on").and_then(|()| self.parse_name())?, days })
    }

    /// Parses an action of `ALTER TABLE` that only Spanner has, if one is next.
    pub(super) fn parse_spanner_action(&mut self) -> SqlResult<Option<AlterTableAction>> {
        Ok(Some(match (self.peek(), self.peek_at(1), self.peek_at(2)) {
            _ if !self.is_spanner() => return Ok(None),
            ("add" | "alter", "ttl", "interval") => AlterTableAction::SetRowDeletion {
                has_one: self.advance() == "alter",
                policy: Some(self.parse_ttl()?),
            },
            ("drop", "ttl", "" | ";") if self.eat_phrase("drop ttl") => {
                AlterTableAction::SetRowDeletion { policy: None, has_one: true }
            }
            ("set", "on", "delete") if self.eat("set") => {
                AlterTableAction::SetParentAction(self.parse_on_delete()?)
            }
            _ => return Ok(None),
        }))
    }

    /// Parses an integer of 64 bits.
    pub(crate) fn parse_counter(&mut self) -> SqlResult<i64> {
        let position = self.position();
        self.parse_signed_number()?
            .parse()
            .map_err(|_| invalid("the number is no integer of 64 bits", position))
    }

    /// Parses an option of a sequence that only Spanner has, and returns whether one was next.
    pub(crate) fn parse_spanner_sequence_option(&mut self, options: &mut SequenceOptions) -> SqlResult<bool> {
        if !self.is_spanner() {
            return Ok(false);
        } else if self.eat("bit_reversed_positive") {
            options.is_bit_reversed = true;
        } else if self.eat_phrase("skip range") {
            let first = self.parse_counter()?;
            self.eat(",");
            options.skipped = [Some(first), Some(self.parse_counter()?)];
        } else if self.eat_phrase("no skip range") {
            options.skipped = NO_SKIP_RANGE;
        } else if self.is_at("start counter") || self.is_at("restart counter") {
            let is_restart = self.advance() == "restart";
            self.skip(1);
            self.eat("with");
            options.start = Some(self.parse_counter()?);
            options.restart = is_restart.then_some(options.start);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Parses an optional `SQL SECURITY`, and returns whether the readers of the view need privileges on its tables.
    pub(super) fn parse_is_invoker(&mut self) -> SqlResult<bool> {
        if !self.is_spanner() || !self.eat_clause("sql", "security")? || self.eat("definer") {
            return Ok(false);
        }
        self.expect("invoker").map(|()| true)
    }
}
