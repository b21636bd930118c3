//! Parses the clauses and the statements of partitioned tables.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::ast::{
    AlterTableAction, BoundClause, DefaultClause, PartitionKeyClause, PartitionStrategy, QualifiedName,
    SchemaStatement, TypeName,
};
use crate::parser::{Parser, invalid, set_once};

impl Parser<'_> {
    /// Parses an optional `PARTITION BY`.
    pub(super) fn parse_partition_key(&mut self) -> SqlResult<Option<PartitionKeyClause>> {
        if !self.eat_clause("partition", "by")? {
            return Ok(None);
        }
        let strategy = match self.parse_name()?.as_str() {
            "range" => PartitionStrategy::Range,
            "list" => PartitionStrategy::List,
            "hash" => PartitionStrategy::Hash,
            other => {
                return Err(SqlError::new(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("unrecognized partitioning strategy \"{other}\""),
                ));
            }
        };
        let values = self.parse_enclosed_list(|parser| match parser.parse_index_key()? {
            (value, None) => Ok(value),
            _ => Err(parser.unsupported("an operator class in a partition key")),
        })?;
        Ok(Some(PartitionKeyClause { strategy, values }))
    }

    /// Parses what follows `PARTITION OF`.
    pub(super) fn parse_create_partition(
        &mut self,
        name: QualifiedName,
        if_not_exists: bool,
    ) -> SqlResult<SchemaStatement> {
        let (parent, mut actions) = (self.parse_object_name()?, Vec::new());
        if self.peek() == "(" {
            self.parse_enclosed_list(|parser| parser.parse_partition_item(&name.name, &mut actions))?;
        }
        let (bound, key) = (self.parse_bound()?, self.parse_partition_key()?);
        if self.parse_table_storage()?.is_some() {
            return Err(self.unsupported("ON COMMIT for a partition"));
        }
        Ok(SchemaStatement::CreatePartition { name, if_not_exists, parent, actions, bound, key })
    }

    /// Parses a constraint or a column's options in `PARTITION OF`, and appends the equivalent `ALTER TABLE` actions.
    fn parse_partition_item(&mut self, table: &str, actions: &mut Vec<AlterTableAction>) -> SqlResult<()> {
        if self.is_at_table_constraint() {
            return self
                .parse_table_constraint()
                .map(|constraint| actions.push(AlterTableAction::AddConstraint(constraint)));
        }
        let (position, column, mut constraints) = (self.position(), self.parse_name()?, Vec::new());
        self.eat_phrase("with options");
        let is_named = |action: &AlterTableAction| {
            use AlterTableAction::{SetDefault, Tune};
            matches!(action, SetDefault { column: own, .. } | Tune { column: Some(own) } if *own == column)
        };
        if actions.iter().any(is_named) {
            let message = format!("column \"{column}\" specified more than once");
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
        }
        let no_type = TypeName { name: String::new(), modifiers: Vec::new(), is_array: false, position };
        let options = self.parse_column_options(column.clone(), no_type, table, &mut constraints)?;
        actions.push(match options.default {
            Some(DefaultClause::Expression(default)) => {
                AlterTableAction::SetDefault { column: column.clone(), default: Some(default) }
            }
            Some(_) => {
                return Err(
                    SqlError::unsupported("an identity or a generated column of a partition").at(position)
                );
            }
            None => AlterTableAction::Tune { column: Some(column.clone()) },
        });
        actions.extend(
            options.is_not_null.then_some(AlterTableAction::SetNotNull { column, is_not_null: true }),
        );
        actions.extend(constraints.into_iter().map(AlterTableAction::AddConstraint));
        Ok(())
    }

    /// Parses `ATTACH PARTITION` or `DETACH PARTITION`, if one of them is next.
    pub(super) fn parse_partition_action(&mut self) -> SqlResult<Option<AlterTableAction>> {
        if self.eat_clause("attach", "partition")? {
            return Ok(Some(AlterTableAction::AttachPartition {
                name: self.parse_object_name()?,
                bound: self.parse_bound()?,
            }));
        } else if !self.eat_clause("detach", "partition")? {
            return Ok(None);
        }
        let name = self.parse_object_name()?;
        Ok(Some(AlterTableAction::DetachPartition { name, is_concurrent: self.eat("concurrently") }))
    }

    fn parse_bound(&mut self) -> SqlResult<BoundClause> {
        if self.eat("default") {
            return Ok(BoundClause::Default);
        }
        self.expect_phrase("for values")?;
        if self.eat("in") {
            return self.parse_enclosed_list(Self::parse_expr).map(BoundClause::List);
        } else if self.eat("from") {
            let lower = self.parse_enclosed_list(Self::parse_expr)?;
            self.expect("to")?;
            return Ok(BoundClause::Range([lower, self.parse_enclosed_list(Self::parse_expr)?]));
        }
        self.expect("with")?;
        let (position, mut modulus, mut remainder) = (self.position(), None, None);
        self.parse_enclosed_list(|parser| {
            let number = if parser.eat("modulus") {
                &mut modulus
            } else {
                parser.expect("remainder").map(|()| &mut remainder)?
            };
            set_once(number, parser.parse_small_integer()?, position)
        })?;
        let (modulus, remainder) = modulus
            .zip(remainder)
            .ok_or_else(|| invalid("a hash partition needs a modulus and a remainder", position))?;
        Ok(BoundClause::Hash { modulus, remainder })
    }
}
