//! The signatures of functions and operators, and the table in which each module declares its own.

use std::collections::BTreeMap;

use sql_types::SqlType;

use crate::call::{Accumulator, FunctionBody, ScalarBody, SetBody};

/// The declared type of an argument or a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Declared {
    Type(SqlType),
    /// Accepts every type, independently of the other arguments.
    Any,
    /// `anyelement`, `anynonarray`, `anyenum` and `anyarray` must all have exactly the same element type.
    AnyElement,
    AnyNonArray,
    AnyEnum,
    AnyArray,
    /// `anycompatible` and `anycompatiblearray` are cast to their common element type.
    Compatible,
    CompatibleArray,
}

macro_rules! declared_types {
    ($($name:ident)*) => { $(pub(crate) const $name: Declared = Declared::Type(SqlType::$name);)* };
}

declared_types!(BOOL INT2 INT4 INT8 OID FLOAT4 FLOAT8 NUMERIC TEXT BPCHAR NAME BYTEA);
declared_types!(DATE TIME TIMESTAMP TIMESTAMPTZ INTERVAL UUID INET JSON JSONB);
declared_types!(TIMETZ BIT VARBIT CIDR MACADDR CITEXT CHAR TSVECTOR TSQUERY REGCONFIG JSONPATH);
declared_types!(TID MACADDR8 LTREE LQUERY VECTOR);

pub(crate) const TEXT_ARRAY: Declared = Declared::Type(SqlType { is_array: true, ..SqlType::TEXT });

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Volatility {
    Immutable,
    Stable,
    Volatile,
}

/// One overload. It is strict and immutable unless its declaration says otherwise.
#[derive(Debug)]
pub(crate) struct Signature {
    pub(crate) name: &'static str,
    pub(crate) parameters: Vec<Declared>,
    pub(crate) result: Declared,
    pub(crate) is_variadic: bool,
    pub(crate) is_strict: bool,
    pub(crate) is_cheap: bool,
    pub(crate) volatility: Volatility,
    pub(crate) columns: Vec<(&'static str, SqlType)>,
    pub(crate) body: FunctionBody,
}

impl Signature {
    /// Lets the last parameter take one or more arguments.
    pub(crate) fn variadic(&mut self) -> &mut Self {
        self.is_variadic = true;
        self
    }

    pub(crate) fn accepts_null(&mut self) -> &mut Self {
        self.is_strict = false;
        self
    }

    pub(crate) fn stable(&mut self) -> &mut Self {
        self.volatility = Volatility::Stable;
        self
    }

    pub(crate) fn stable_if(&mut self, is_stable: bool) -> &mut Self {
        if is_stable { self.stable() } else { self }
    }

    /// Marks the overload as stable if one of its types depends on the session's time zone.
    pub(crate) fn stable_if_zoned(&mut self) -> &mut Self {
        self.stable_if(self.result == TIMESTAMPTZ || self.parameters.contains(&TIMESTAMPTZ))
    }

    pub(crate) fn volatile(&mut self) -> &mut Self {
        self.volatility = Volatility::Volatile;
        self
    }

    /// Names the output columns. The type `unknown` stands for the element type of the polymorphic arguments.
    pub(crate) fn columns(&mut self, columns: &[(&'static str, SqlType)]) -> &mut Self {
        self.columns = columns.to_vec();
        self
    }

    pub(crate) fn takes(&self, count: usize) -> bool {
        count == self.parameters.len() || (self.is_variadic && count > self.parameters.len())
    }

    /// Returns the declared type of an argument. The last parameter repeats.
    pub(crate) fn parameter(&self, index: usize) -> Declared {
        self.parameters.get(index).or(self.parameters.last()).copied().unwrap_or(Declared::Any)
    }
}

/// The overloads of all functions by name, and of all operators by symbol.
#[derive(Default)]
pub(crate) struct Signatures {
    pub(crate) functions: BTreeMap<&'static str, Vec<Signature>>,
    pub(crate) operators: BTreeMap<&'static str, Vec<Signature>>,
    /// The extension that PostgreSQL needs for each function whose name only an extension has.
    pub(crate) extensions: BTreeMap<&'static str, &'static str>,
}

impl Signatures {
    /// Marks the overloads that were declared so far as [cheap](crate::ResolvedFunction::is_cheap).
    pub(crate) fn mark_all_cheap(&mut self) {
        let overloads = self.functions.values_mut().chain(self.operators.values_mut()).flatten();
        overloads.for_each(|overload| overload.is_cheap = true);
    }

    /// Calls `declare`, and records that the new names of functions belong to an extension.
    pub(crate) fn extension(&mut self, extension: &'static str, declare: fn(&mut Self)) {
        let known = Vec::from_iter(self.functions.keys().copied());
        declare(self);
        let names = self.functions.keys().filter(|name| known.binary_search(name).is_err());
        self.extensions.extend(names.map(|name| (*name, extension)));
    }

    /// Declares a function, or an operator if the name does not begin with a letter or an underscore.
    pub(crate) fn scalar(
        &mut self,
        name: &'static str,
        parameters: &[Declared],
        result: Declared,
        body: ScalarBody,
    ) -> &mut Signature {
        self.add(name, parameters, result, FunctionBody::Scalar(body))
    }

    pub(crate) fn set(
        &mut self,
        name: &'static str,
        parameters: &[Declared],
        result: Declared,
        body: SetBody,
    ) -> &mut Signature {
        self.add(name, parameters, result, FunctionBody::Set(body))
    }

    pub(crate) fn aggregate<A: Accumulator + Default + 'static>(
        &mut self,
        name: &'static str,
        parameters: &[Declared],
        result: Declared,
    ) -> &mut Signature {
        self.add(name, parameters, result, FunctionBody::Aggregate(|| Box::new(A::default())))
    }

    fn add(
        &mut self,
        name: &'static str,
        parameters: &[Declared],
        result: Declared,
        body: FunctionBody,
    ) -> &mut Signature {
        let is_function = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
        let by_name = if is_function { &mut self.functions } else { &mut self.operators };
        let overloads = by_name.entry(name).or_default();
        let index = overloads.len();
        overloads.push(Signature {
            name,
            parameters: parameters.to_vec(),
            result,
            is_variadic: false,
            is_strict: true,
            is_cheap: false,
            volatility: Volatility::Immutable,
            columns: Vec::new(),
            body,
        });
        &mut overloads[index]
    }
}
