//! A resolved function, and the call that the engine makes to it.

use sql_types::{
    BaseType, Datum, Environment, Inet, Interval, Jsonb, Numeric, SessionZone, SqlError, SqlRange, SqlResult,
    SqlState, SqlType, ZonedTime,
    search::{SearchQuery, SearchVector},
};

use crate::collation::{CaseRules, Collation};

/// The overload of a function or operator that fits the types of a call.
#[derive(Clone, Debug)]
pub struct ResolvedFunction {
    pub name: &'static str,
    /// The types to which the engine casts the arguments. None of them is `unknown`.
    pub arguments: Vec<SqlType>,
    pub result: SqlType,
    /// The engine does not pass NULL to a strict function: the result is NULL or no rows, and an aggregate
    /// skips the row.
    pub is_strict: bool,
    /// Two calls with equal arguments may differ, even within one statement.
    pub is_volatile: bool,
    /// The result depends only on the arguments, and not on the session or the time.
    pub is_immutable: bool,
    /// A call takes time in proportion to its arguments, or counts its steps. Every other call is long work.
    pub is_cheap: bool,
    /// The last argument is an array, of whose elements the function gets each as an argument.
    pub spreads_last: bool,
    /// The named output columns of a set-returning function. Empty if its only column has no name.
    pub columns: Vec<(&'static str, SqlType)>,
    pub body: FunctionBody,
    /// The collation of the arguments, if it can change the result: see [`Collation::for_function`].
    pub collation: Collation,
}

impl ResolvedFunction {
    /// Returns the OID of the function, if a user has defined it.
    pub fn defined_oid(&self) -> Option<u32> {
        if let FunctionBody::Defined(oid) = self.body { Some(oid) } else { None }
    }
}

/// The arguments of one call, and the session that makes it.
pub struct FunctionCall<'a> {
    pub values: &'a [Datum],
    pub types: &'a [SqlType],
    pub result: SqlType,
    pub collation: Collation,
    pub environment: &'a dyn Environment,
}

pub(crate) type Rows = Box<dyn Iterator<Item = Vec<Datum>>>;
pub(crate) type ScalarBody = fn(&FunctionCall<'_>) -> SqlResult<Datum>;
pub(crate) type SetBody = fn(&FunctionCall<'_>) -> SqlResult<Rows>;

/// The code that computes a function's result.
#[derive(Clone, Copy, Debug)]
pub enum FunctionBody {
    Scalar(ScalarBody),
    Aggregate(fn() -> Box<dyn Accumulator>),
    Set(SetBody),
    /// The function with this OID, which a user has defined. The engine runs it.
    Defined(u32),
}

/// The state of an aggregate for one group of rows.
pub trait Accumulator {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()>;
    /// Returns the result for the rows added so far. The call has no values.
    /// Leaves the state as it is, so that a window can add more rows afterwards.
    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum>;
    fn memory_bytes(&self) -> usize {
        size_of_val(self)
    }
}

/// Defines a method that returns an argument as the Rust type of one variant of `Datum`.
macro_rules! accessor {
    ($name:ident -> $result:ty, $pattern:pat => $value:expr) => {
        pub(crate) fn $name(&self, index: usize) -> SqlResult<$result> {
            match self.value(index) {
                $pattern => Ok($value),
                _ => Err(wrong_argument(index)),
            }
        }
    };
}

impl<'a> FunctionCall<'a> {
    /// Returns an argument, or NULL if the overload has fewer arguments.
    pub(crate) fn value(&self, index: usize) -> &'a Datum {
        static NULL: Datum = Datum::Null;
        self.values.get(index).unwrap_or(&NULL)
    }

    pub(crate) fn argument_type(&self, index: usize) -> SqlResult<SqlType> {
        self.types.get(index).copied().ok_or_else(|| wrong_argument(index))
    }

    /// Returns the type of the elements of an argument that is an array.
    pub(crate) fn element_type(&self, index: usize) -> SqlResult<SqlType> {
        self.argument_type(index)?.element().ok_or_else(|| wrong_argument(index))
    }

    accessor!(int -> i64, Datum::Int(value) => *value);
    accessor!(float -> f64, Datum::Float(value) => *value);
    accessor!(text -> &'a str, Datum::Text(value) | Datum::Padded(value, _) | Datum::Caseless(value) => value);
    accessor!(range -> &'a SqlRange, Datum::Range(value) => value);
    accessor!(bytes -> &'a [u8], Datum::Bytes(value) => value);
    accessor!(numeric -> &'a Numeric, Datum::Numeric(value) => value);
    accessor!(date -> i32, Datum::Date(value) => *value);
    accessor!(time -> i64, Datum::Time(value) => *value);
    accessor!(timestamp -> i64, Datum::Timestamp(value) | Datum::PreciseTimestamp(value, _) => *value);
    accessor!(interval -> Interval, Datum::Interval(value) => *value);
    accessor!(uuid -> [u8; 16], Datum::Uuid(value) => *value);
    accessor!(jsonb -> &'a Jsonb, Datum::Jsonb(value) => value);

    pub(crate) fn inet(&self, index: usize) -> SqlResult<Inet> {
        Inet::from_datum(self.value(index)).ok_or_else(|| wrong_argument(index))
    }

    pub(crate) fn search_vector(&self, index: usize) -> SqlResult<SearchVector> {
        SearchVector::decode(self.bytes(index)?)
    }

    pub(crate) fn search_query(&self, index: usize) -> SqlResult<SearchQuery> {
        SearchQuery::decode(self.bytes(index)?)
    }

    pub(crate) fn zoned_time(&self, index: usize) -> SqlResult<ZonedTime> {
        ZonedTime::from_datum(self.value(index)).ok_or_else(|| wrong_argument(index))
    }

    pub(crate) fn case_rules(&self) -> CaseRules {
        let is_of_database = self.collation == Collation::default();
        if is_of_database && self.environment.has_c_locale() {
            CaseRules::Ascii
        } else {
            self.collation.case_rules()
        }
    }

    /// Calls another body with other arguments.
    pub(crate) fn pass_on<T>(
        &self,
        values: &[Datum],
        types: &[SqlType],
        body: impl FnOnce(&FunctionCall<'_>) -> T,
    ) -> T {
        body(&FunctionCall { values, types, ..*self })
    }

    /// Returns the session's zone if the argument is a timestamp with time zone.
    pub(crate) fn zone_of(&self, index: usize) -> Option<&'a SessionZone> {
        (self.types.get(index) == Some(&SqlType::TIMESTAMPTZ)).then(|| self.environment.time_zone())
    }

    /// Returns a timestamp argument. A `timestamptz` is converted to the session's local time.
    pub(crate) fn local_timestamp(&self, index: usize) -> SqlResult<i64> {
        let timestamp = self.timestamp(index)?;
        self.zone_of(index).map_or(Ok(timestamp), |zone| zone.to_local(timestamp))
    }

    pub(crate) fn array(&self, index: usize) -> SqlResult<&'a [Datum]> {
        self.value(index).as_array().ok_or_else(|| wrong_argument(index))
    }

    /// Returns the elements of an array that must not have several dimensions.
    pub(crate) fn list(&self, index: usize) -> SqlResult<&'a [Datum]> {
        if self.value(index).dimensions().len() > 1 {
            return Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, "wrong number of array subscripts"));
        }
        self.array(index)
    }

    pub(crate) fn optional_int(&self, index: usize) -> Option<i64> {
        self.value(index).as_int()
    }

    pub(crate) fn optional_text(&self, index: usize) -> Option<&'a str> {
        self.value(index).as_str()
    }

    /// Returns the bytes of an argument that is a text or a byte string.
    pub(crate) fn optional_string(&self, index: usize) -> Option<&'a [u8]> {
        string_bytes(self.value(index))
    }

    pub(crate) fn string(&self, index: usize) -> SqlResult<&'a [u8]> {
        self.optional_string(index).ok_or_else(|| wrong_argument(index))
    }

    /// Builds a text or a byte string, whichever the function returns alone or in an array.
    pub(crate) fn string_result(&self, bytes: &[u8]) -> Datum {
        if self.result.base == BaseType::Bytea {
            Datum::bytes(bytes)
        } else {
            Datum::text(String::from_utf8_lossy(bytes))
        }
    }

    /// Returns a timestamp argument as nanoseconds since 2000.
    pub(crate) fn nanos(&self, index: usize) -> SqlResult<i128> {
        let (micros, nanos) = self.value(index).as_timestamp().ok_or_else(|| wrong_argument(index))?;
        Ok(i128::from(micros) * 1000 + i128::from(nanos))
    }
}

/// Returns the bytes of a text or a byte string.
pub(crate) fn string_bytes(value: &Datum) -> Option<&[u8]> {
    match value {
        Datum::Bytes(bytes) => Some(bytes),
        other => other.as_str().map(str::as_bytes),
    }
}

#[cold]
fn wrong_argument(index: usize) -> SqlError {
    SqlError::internal(format!("argument {index} of a function has the wrong type"))
}

/// Turns values into the rows of a function with one column.
pub(crate) fn single_column(values: impl Iterator<Item = Datum> + 'static) -> Rows {
    Box::new(values.map(|value| vec![value]))
}
