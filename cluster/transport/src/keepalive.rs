//! Detects dead connections. The side that opened a connection sends a ping when it has received nothing for a while,
//! and the other side answers. Both sides therefore receive data regularly, and each closes the connection if nothing
//! arrives for too long. The answers also show the round-trip time.

use std::{future::Future, time::Duration};

use crate::Settings;

/// Tracks when data last arrived from the other side, and whether a ping was sent since then.
pub(crate) struct Keepalive {
    last_received: Duration,
    ping_sent: bool,
    /// Time of the last ping.
    pinged_at: Duration,
    /// Number of pings without an answer.
    unanswered_pings: u32,
    keepalive: Duration,
    idle_timeout: Duration,
}

/// Action to take on a connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum KeepaliveAction {
    /// Do nothing.
    Wait,
    SendPing,
    /// Close the connection.
    Disconnect,
}

impl Keepalive {
    pub(crate) fn new(now: Duration, settings: &Settings) -> Keepalive {
        let keepalive = Duration::from_millis(settings.keepalive_ms);
        Keepalive {
            last_received: now,
            ping_sent: false,
            pinged_at: now,
            unanswered_pings: 0,
            keepalive,
            idle_timeout: Duration::from_millis(settings.idle_timeout_ms),
        }
    }

    /// Records that something was received.
    pub(crate) fn on_received(&mut self, now: Duration) {
        self.last_received = now;
        self.ping_sent = false;
    }

    /// Records the answer to a ping. Returns the round-trip time if this is the answer to the last ping. Answers arrive
    /// in the order of the pings.
    pub(crate) fn on_pong(&mut self, now: Duration) -> Option<Duration> {
        self.unanswered_pings = self.unanswered_pings.checked_sub(1)?;
        (self.unanswered_pings == 0).then(|| now.saturating_sub(self.pinged_at))
    }

    /// Waits until the next call of [`Keepalive::check`] is due.
    pub(crate) fn next(&self, now: Duration) -> impl Future<Output = ()> + Send + use<> {
        runtime::time::sleep(self.wait(now))
    }

    /// Returns the time until the next check. While a ping is unanswered, this time is at most `keepalive`. If the pong
    /// arrives in the meantime, the next ping may be due by then.
    fn wait(&self, now: Duration) -> Duration {
        if self.ping_sent {
            self.keepalive.min((self.last_received + self.idle_timeout).saturating_sub(now))
        } else {
            (self.last_received + self.keepalive).saturating_sub(now)
        }
    }

    /// Returns the action to take at the time `now`.
    pub(crate) fn check(&mut self, now: Duration) -> KeepaliveAction {
        let quiet = now.saturating_sub(self.last_received);
        if quiet >= self.idle_timeout {
            KeepaliveAction::Disconnect
        } else if quiet >= self.keepalive && !self.ping_sent {
            self.ping_sent = true;
            self.pinged_at = now;
            self.unanswered_pings += 1;
            KeepaliveAction::SendPing
        } else {
            KeepaliveAction::Wait
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_connection_gets_one_ping_and_is_then_closed() {
        let settings = Settings { keepalive_ms: 10, idle_timeout_ms: 40, ..Settings::default() };
        let at = Duration::from_millis;
        let mut keepalive = Keepalive::new(at(100), &settings);
        assert_eq!(
            [109, 110, 111, 139].map(|ms| keepalive.check(at(ms))),
            [KeepaliveAction::Wait, KeepaliveAction::SendPing, KeepaliveAction::Wait, KeepaliveAction::Wait]
        );
        assert_eq!([111, 135].map(|ms| keepalive.wait(at(ms))), [at(10), at(5)]);
        keepalive.on_received(at(139));
        assert_eq!(keepalive.wait(at(141)), at(8));
        assert_eq!(
            [140, 149, 179].map(|ms| keepalive.check(at(ms))),
            [KeepaliveAction::Wait, KeepaliveAction::SendPing, KeepaliveAction::Disconnect]
        );
    }

    #[test]
    fn the_answer_to_the_last_ping_gives_the_round_trip_time() {
        let settings = Settings { keepalive_ms: 10, idle_timeout_ms: 40, ..Settings::default() };
        let at = Duration::from_millis;
        let mut keepalive = Keepalive::new(at(0), &settings);
        assert_eq!(keepalive.on_pong(at(1)), None, "there was no ping");
        assert_eq!(keepalive.check(at(10)), KeepaliveAction::SendPing);
        // Something else arrives before the answer, and then nothing for a while.
        keepalive.on_received(at(12));
        assert_eq!(keepalive.check(at(22)), KeepaliveAction::SendPing);
        assert_eq!([25, 29].map(|ms| keepalive.on_pong(at(ms))), [None, Some(at(7))]);
    }
}
