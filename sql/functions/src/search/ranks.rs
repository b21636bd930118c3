//! `ts_rank` and `ts_rank_cd`, which compute PostgreSQL's numbers for how well a document matches a query.

use sql_types::search::{
    Lexeme, MAX_POSITION, Occurrence, QueryItem, SearchOperand, SearchQuery, SearchVector,
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_steps, sort_in_steps};

use super::matching::{accepts_weight, accepts_word, evaluate, lexemes_for};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;

/// The factors of the weights D to A.
const DEFAULT_FACTORS: [f32; 4] = [0.1, 0.2, 0.4, 1.0];
/// The sum of 1/n² for all n.
const INVERSE_SQUARES: f64 = 1.644_934_066_85;
/// Stands for the positions of a lexeme that has none.
const UNKNOWN: [Occurrence; 1] = [Occurrence { position: MAX_POSITION, weight: 0 }];

/// The flags that say by what a rank is divided.
const BY_LOG_LENGTH: i64 = 1;
const BY_LENGTH: i64 = 2;
const BY_COVER_DISTANCE: i64 = 4;
const BY_LEXEMES: i64 = 8;
const BY_LOG_LEXEMES: i64 = 16;
const BY_ITSELF_PLUS_ONE: i64 = 32;

struct Ranking {
    factors: [f32; 4],
    vector: SearchVector,
    query: SearchQuery,
    flags: i64,
}

impl Ranking {
    fn of(call: &FunctionCall<'_>) -> SqlResult<Self> {
        let (mut factors, first) = (DEFAULT_FACTORS, usize::from(call.value(0).as_array().is_some()));
        if first > 0 {
            let given = call.list(0)?.get(..4).ok_or_else(|| {
                SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, "array of weight is too short")
            })?;
            for (factor, given) in factors.iter_mut().zip(given) {
                match *given {
                    Datum::Float(..0.0) => {}
                    Datum::Float(given @ ..=1.0) => *factor = given as f32,
                    Datum::Float(_) => return Err(invalid_parameter("weight out of range")),
                    _ => {
                        return Err(SqlError::new(
                            SqlState::NULL_VALUE_NOT_ALLOWED,
                            "array of weight must not contain nulls",
                        ));
                    }
                }
            }
        }
        Ok(Self {
            factors,
            vector: call.search_vector(first)?,
            query: call.search_query(first + 1)?,
            flags: call.optional_int(first + 2).unwrap_or(0),
        })
    }

    fn factor(&self, occurrence: &Occurrence) -> f32 {
        self.factors[usize::from(occurrence.weight)]
    }

    /// Lists the operands with different words.
    fn operands(&self) -> Vec<&SearchOperand> {
        let mut operands = Vec::from_iter(self.query.operands());
        operands.sort_by_key(|operand| &operand.word);
        operands.dedup_by_key(|operand| &operand.word);
        operands
    }

    /// Divides a rank as the flags say. `log_of_length` differs between the two functions.
    fn normalize(&self, mut rank: f64, log_of_length: fn(f64) -> f64, round: fn(f64) -> f64) -> Datum {
        let length = self.vector.lexemes.iter().map(|lexeme| occurrences(lexeme).len()).sum::<usize>() as f64;
        let lexemes = self.vector.lexemes.len() as f64;
        let divisors = [
            (BY_LOG_LENGTH, log_of_length(length + 1.0)),
            (BY_LENGTH, length),
            (BY_LEXEMES, lexemes),
            (BY_LOG_LEXEMES, (lexemes + 1.0).log2()),
        ];
        for (_, divisor) in divisors.into_iter().filter(|(flag, _)| self.flags & flag != 0 && lexemes > 0.0) {
            rank = round(rank / divisor);
        }
        if self.flags & BY_ITSELF_PLUS_ONE != 0 {
            rank /= round(rank + 1.0);
        }
        Datum::Float((rank as f32).into())
    }

    /// Ranks by how often the words occur. Each further occurrence of a word counts less.
    fn of_single_words(&self, operands: &[&SearchOperand]) -> SqlResult<f32> {
        let mut rank = 0.0_f32;
        for lexeme in operands.iter().flat_map(|operand| lexemes_for(&self.vector, operand)) {
            count_steps(lexeme.occurrences.len())?;
            let (mut sum, mut best, mut best_share) = (0.0, -1.0, 0.0);
            for (count, factor) in
                (1..).zip(occurrences(lexeme).iter().map(|occurrence| self.factor(occurrence)))
            {
                let share = factor / (count * count) as f32;
                sum += share;
                if factor > best {
                    (best, best_share) = (factor, share);
                }
            }
            rank = (f64::from(rank) + f64::from(best + sum - best_share) / INVERSE_SQUARES) as f32;
        }
        Ok(rank / operands.len().max(1) as f32)
    }

    /// Ranks by how near to each other different words occur.
    fn of_pairs(&self, operands: &[&SearchOperand]) -> SqlResult<f32> {
        let (mut rank, mut earlier) = (None::<f32>, Vec::<&Lexeme>::new());
        for operand in operands {
            let lexemes = lexemes_for(&self.vector, operand);
            for (one, other) in lexemes.iter().flat_map(|one| earlier.iter().map(move |other| (one, *other)))
            {
                count_steps(4 * occurrences(one).len() * occurrences(other).len())?;
                for (here, there) in occurrences(one)
                    .iter()
                    .flat_map(|here| occurrences(other).iter().map(move |there| (here, there)))
                {
                    let nearness = match here.position.abs_diff(there.position) {
                        0 if !one.occurrences.is_empty() && !other.occurrences.is_empty() => continue,
                        distance @ 1..=100 => {
                            (1.0 / (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp())) as f32
                        }
                        _ => 1e-30,
                    };
                    let own = f64::from(self.factor(here) * self.factor(there) * nearness).sqrt() as f32;
                    rank =
                        Some(rank.map_or(own, |rank| {
                            (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(own))) as f32
                        }));
                }
            }
            earlier.extend(lexemes.last());
        }
        Ok(rank.unwrap_or(1e-20))
    }

    /// Lists the occurrences of the query's words by their positions.
    fn hits(&self) -> SqlResult<Vec<(Occurrence, &str)>> {
        let mut hits = Vec::new();
        for lexeme in &self.vector.lexemes {
            count_steps(self.query.items.len() * (1 + lexeme.occurrences.len()))?;
            let operands =
                Vec::from_iter(self.query.operands().filter(|operand| accepts_word(operand, &lexeme.word)));
            let accepted = lexeme
                .occurrences
                .iter()
                .filter(|at| operands.iter().any(|operand| accepts_weight(operand, at.weight)));
            hits.extend(accepted.map(|at| (*at, lexeme.word.as_str())));
        }
        sort_in_steps(&mut hits, |(left, _), (right, _)| {
            (left.position, left.weight).cmp(&(right.position, right.weight))
        })?;
        Ok(hits)
    }

    /// Returns the first of the runs of hits that matches the query.
    fn first_match<'a, 'b>(
        &self,
        runs: impl Iterator<Item = &'a [(Occurrence, &'b str)]>,
    ) -> SqlResult<Option<&'a [(Occurrence, &'b str)]>> {
        for run in runs {
            let positions = |operand: &SearchOperand| {
                let own = run
                    .iter()
                    .filter(|(at, word)| accepts_word(operand, word) && accepts_weight(operand, at.weight));
                count_steps(run.len()).map(|()| Some(own.map(|(at, _)| at.position).collect()))
            };
            if evaluate(&self.query, positions)? {
                return Ok(Some(run));
            }
        }
        Ok(None)
    }
}

fn occurrences(lexeme: &Lexeme) -> &[Occurrence] {
    if lexeme.occurrences.is_empty() { &UNKNOWN } else { &lexeme.occurrences }
}

pub(super) fn by_frequency(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let ranking = Ranking::of(call)?;
    let operands = ranking.operands();
    let needs_pairs = operands.len() > 1
        && matches!(ranking.query.items.last(), Some(QueryItem::And | QueryItem::Phrase(_)));
    let rank = if needs_pairs && !ranking.vector.lexemes.is_empty() {
        ranking.of_pairs(&operands)?
    } else {
        ranking.of_single_words(&operands)?
    };
    Ok(ranking.normalize(rank.into(), f64::log2, |rank| (rank as f32).into()))
}

/// Ranks by the covers: the shortest runs of words that match the query. Each counts more the fewer other words it has.
pub(super) fn by_cover_density(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let ranking = Ranking::of(call)?;
    let hits = ranking.hits()?;
    let (mut rest, mut rank, mut centers) = (&hits[..], 0.0, Vec::new());
    while let Some(long) = ranking.first_match((1..=rest.len()).map(|length| &rest[..length]))? {
        let cover = ranking.first_match((0..long.len()).rev().map(|start| &long[start..]))?.unwrap_or(long);
        let (first, last) =
            (usize::from(cover[0].0.position), usize::from(cover[cover.len() - 1].0.position));
        let other_words = (last - first).checked_sub(cover.len() - 1).unwrap_or((cover.len() - 1) / 2);
        let inverse_factors: f64 = cover.iter().map(|(at, _)| 1.0 / f64::from(ranking.factor(at))).sum();
        rank += cover.len() as f64 / inverse_factors / (1 + other_words) as f64;
        centers.push((first + last) as f64 / 2.0);
        rest = &rest[long.len() - cover.len() + 1..];
    }
    let nearness: f64 =
        centers.windows(2).filter(|pair| pair[1] > pair[0]).map(|pair| 1.0 / (pair[1] - pair[0])).sum();
    if ranking.flags & BY_COVER_DISTANCE != 0 && nearness > 0.0 {
        rank /= centers.len() as f64 / nearness;
    }
    Ok(ranking.normalize(rank, f64::ln, |rank| rank))
}
