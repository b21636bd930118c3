//! The four-letter word `dump`: lists ephemeral znodes, and when sessions and connections will expire if their clients
//! stay silent.
//!
//! ZooKeeper expires sessions and connections in groups, at the next tick. On this server, each session has its own
//! deadline. The response groups sessions and connections by second, because its dates have no milliseconds.

use std::{
    collections::BTreeMap,
    fmt::{self, Display, Write},
};

use crate::client_connection::{ClientConnection, ConnectionPhase, Service};

pub(super) fn dump(service: &Service, text: &mut String) -> fmt::Result {
    let server = &service.server;
    let (wall_ms, now_ms) = (server.wall_ms(), server.now_ms());
    let end_of = |in_ms: u64| wall_ms.saturating_add_unsigned(in_ms);
    // Read the session of each connection before locking the state, because the locks of connections must be taken
    // first.
    let all_connections: Vec<_> = service
        .connections
        .all()
        .into_iter()
        .map(|connection| (session_of(&connection), connection))
        .collect();
    let (mut sessions, mut connections) = (Ends::default(), Ends::default());
    let state = server.lock();
    let ends: BTreeMap<i64, i64> = state
        .sessions
        .all_deadlines()
        .map(|(id, at_ms)| (id, end_of(at_ms.saturating_sub(now_ms))))
        .collect();
    for (id, end_ms) in &ends {
        sessions.add(*end_ms, format!("0x{id:x}"));
    }
    for (session, connection) in &all_connections {
        let handshake_until_ms =
            connection.since_ms.saturating_add_unsigned(server.settings.connections.login_timeout_ms);
        let end_ms = session.and_then(|session| ends.get(&session)).copied().unwrap_or(handshake_until_ms);
        let shown = format!("ip: /{} sessionId: 0x{:x}", connection.context.peer, session.unwrap_or(0));
        connections.add(end_ms, shown);
    }
    let tree = &state.replica.tree;
    write!(text, "SessionTracker dump:\nSession {sessions}ephemeral nodes dump:\n")?;
    writeln!(text, "Sessions with Ephemerals ({}):", tree.owners().len())?;
    for session in tree.owners() {
        writeln!(text, "0x{session:x}:")?;
        tree.ephemerals(session).try_for_each(|path| writeln!(text, "\t{path}"))?;
    }
    write!(text, "Connections dump:\nConnections {connections}")
}

fn session_of(connection: &ClientConnection) -> Option<i64> {
    match connection.phase() {
        ConnectionPhase::Live(live) => Some(live.session),
        ConnectionPhase::Connecting | ConnectionPhase::Over => None,
    }
}

/// Sessions or connections, by the time at which they expire. The time is in seconds since 1970, rounded up.
#[derive(Default)]
struct Ends(BTreeMap<i64, Vec<String>>);

impl Ends {
    fn add(&mut self, end_ms: i64, what: String) {
        let second = end_ms.div_euclid(1000) + i64::from(end_ms.rem_euclid(1000) > 0);
        self.0.entry(second).or_default().push(what);
    }
}

impl Display for Ends {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "Sets ({})/({}):", self.0.len(), self.0.values().map(Vec::len).sum::<usize>())?;
        for (second, all) in &self.0 {
            writeln!(out, "{} expire at {}:", all.len(), Date(*second))?;
            all.iter().try_for_each(|one| writeln!(out, "\t{one}"))?;
        }
        Ok(())
    }
}

/// A time in seconds since 1970, formatted like a Java date in UTC.
struct Date(i64);

impl Display for Date {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = jiff::Timestamp::from_second(self.0).unwrap_or(jiff::Timestamp::MAX);
        time.strftime("%a %b %d %H:%M:%S UTC %Y").fmt(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_formatted_as_in_java() {
        for (second, shown) in [
            (0, "Thu Jan 01 00:00:00 UTC 1970"),
            (-1, "Wed Dec 31 23:59:59 UTC 1969"),
            (951_782_400, "Tue Feb 29 00:00:00 UTC 2000"),
            (1_709_251_199, "Thu Feb 29 23:59:59 UTC 2024"),
            (1_709_251_200, "Fri Mar 01 00:00:00 UTC 2024"),
            (1_795_501_436, "Tue Nov 24 06:23:56 UTC 2026"),
            (4_107_542_399, "Sun Feb 28 23:59:59 UTC 2100"),
            (4_107_542_400, "Mon Mar 01 00:00:00 UTC 2100"),
        ] {
            assert_eq!(Date(second).to_string(), shown, "{second}");
        }
    }

    #[test]
    fn sessions_that_expire_within_a_second_are_listed_together() {
        let mut ends = Ends::default();
        for (end_ms, what) in [(1_001, "a"), (2_001, "b"), (2_000, "c"), (1_000, "d")] {
            ends.add(end_ms, what.to_owned());
        }
        let shown = ends.to_string();
        let lines: Vec<&str> = shown.lines().filter(|line| !line.contains("expire")).collect();
        assert_eq!(lines, ["Sets (3)/(4):", "\td", "\ta", "\tc", "\tb"]);
        assert!(shown.contains("2 expire at Thu Jan 01 00:00:02 UTC 1970:\n\ta\n\tc\n"), "{shown}");
    }
}
