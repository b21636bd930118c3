//! Implements the receiver's side of flow control: it limits how much each peer may send.
//!
//! A sender uses up credit with each message. The message occupies a part of the receiver's window until the receiver
//! drops the message. Freed space is returned as credit when it reaches a quarter of the window, so that small messages
//! do not cause a credit frame each. The window belongs to the peer, not to a connection, so a peer that reconnects
//! gets no additional credit.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering::SeqCst},
};

use tokio::sync::Notify;

use crate::{MessageClass, Settings};

/// Freed space is returned as credit when it reaches the size of the window divided by this number.
const MIN_CREDIT_DIVISOR: i64 = 4;

/// Flow-control windows for the messages of one peer over one type of connection.
#[derive(Debug, Default)]
pub(crate) struct ReceiveWindows {
    /// Bytes of received messages, complete or partial, that were not dropped yet.
    held: [AtomicI64; MessageClass::ALL.len()],
    /// Value of `held` at which enough space is free to send credit. The connection is woken when `held` falls to this
    /// value.
    wake_at: [AtomicI64; MessageClass::ALL.len()],
    wake: Notify,
}

/// Space that a message occupies in a window. Dropping the reservation frees the space.
#[derive(Debug)]
pub(crate) struct WindowReservation {
    receive_windows: Arc<ReceiveWindows>,
    class: MessageClass,
    bytes: i64,
}

impl WindowReservation {
    /// Reserves `bytes` in the window of `class`.
    pub(crate) fn take(
        receive_windows: &Arc<ReceiveWindows>,
        class: MessageClass,
        bytes: usize,
    ) -> WindowReservation {
        let mut window_reservation =
            WindowReservation { receive_windows: receive_windows.clone(), class, bytes: 0 };
        window_reservation.grow(bytes);
        window_reservation
    }

    pub(crate) fn grow(&mut self, bytes: usize) {
        self.bytes += bytes as i64;
        self.receive_windows.held[self.class as usize].fetch_add(bytes as i64, SeqCst);
    }
}

impl Drop for WindowReservation {
    fn drop(&mut self) {
        let at = self.class as usize;
        let held = self.receive_windows.held[at].fetch_sub(self.bytes, SeqCst) - self.bytes;
        if held <= self.receive_windows.wake_at[at].load(SeqCst) {
            self.receive_windows.wake.notify_one();
        }
    }
}

impl ReceiveWindows {
    /// Waits until there may be credit to send.
    pub(crate) async fn credit_available(&self) {
        self.wake.notified().await;
    }
}

/// Credit that a connection has granted to its sender.
#[derive(Debug)]
pub(crate) struct CreditGrants {
    receive_windows: Arc<ReceiveWindows>,
    windows: [i64; MessageClass::ALL.len()],
    /// Bytes that the sender may still send.
    granted: [i64; MessageClass::ALL.len()],
}

/// Error: the sender has begun a message without credit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CreditExceeded;

impl CreditGrants {
    /// Grants the free space of the windows.
    pub(crate) fn new(receive_windows: Arc<ReceiveWindows>, settings: &Settings) -> CreditGrants {
        let windows = MessageClass::ALL.map(|class| settings.limits_of(class).window_bytes as i64);
        let granted = MessageClass::ALL
            .map(|class| windows[class as usize] - receive_windows.held[class as usize].load(SeqCst));
        CreditGrants { receive_windows, windows, granted }
    }

    /// Returns the initial credit for the sender.
    pub(crate) fn first(&self) -> [i64; MessageClass::ALL.len()] {
        self.granted
    }

    /// Deducts `bytes` from the sender's credit. `begins` is true for the first part of a message.
    pub(crate) fn spend(
        &mut self,
        class: MessageClass,
        bytes: usize,
        begins: bool,
    ) -> Result<(), CreditExceeded> {
        let granted = &mut self.granted[class as usize];
        if begins && *granted <= 0 {
            return Err(CreditExceeded);
        }
        *granted -= bytes as i64;
        Ok(())
    }

    /// Returns the credit to send now, or `None` if it is less than a quarter of the window.
    pub(crate) fn next_credit(&mut self, class: MessageClass) -> Option<i64> {
        let at = class as usize;
        let free = self.windows[at] - self.granted[at];
        // `wake_at` must be set before `held` is read. With this order, a message that is dropped later wakes this
        // connection, and a message that was dropped earlier no longer counts in `held`.
        self.receive_windows.wake_at[at].store(free - self.windows[at] / MIN_CREDIT_DIVISOR, SeqCst);
        let credit = free - self.receive_windows.held[at].load(SeqCst);
        if credit < self.windows[at] / MIN_CREDIT_DIVISOR {
            return None;
        }
        self.granted[at] += credit;
        Some(credit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grants(receive_windows: &Arc<ReceiveWindows>) -> CreditGrants {
        let mut settings = Settings::default();
        settings.log.window_bytes = 1000;
        CreditGrants::new(receive_windows.clone(), &settings)
    }

    #[test]
    fn credit_is_returned_in_quarters_of_the_window() {
        let receive_windows = Arc::new(ReceiveWindows::default());
        let mut grants = grants(&receive_windows);
        assert_eq!(grants.first()[MessageClass::Log as usize], 1000);
        let mut reservations = Vec::new();
        for _ in 0..10 {
            assert_eq!(grants.spend(MessageClass::Log, 100, true), Ok(()));
            reservations.push(WindowReservation::take(&receive_windows, MessageClass::Log, 100));
        }
        assert_eq!(grants.spend(MessageClass::Log, 100, true), Err(CreditExceeded));
        assert_eq!(grants.spend(MessageClass::Control, 100, true), Ok(()), "each class has its own credit");
        reservations.truncate(8);
        assert_eq!(grants.next_credit(MessageClass::Log), None, "less than a quarter is free");
        reservations.truncate(7);
        assert_eq!(grants.next_credit(MessageClass::Log), Some(300));
        assert_eq!(grants.next_credit(MessageClass::Log), None);
        assert_eq!(grants.spend(MessageClass::Log, 300, true), Ok(()));
    }

    #[test]
    fn a_message_longer_than_the_window_is_accepted_and_delays_new_credit() {
        let receive_windows = Arc::new(ReceiveWindows::default());
        let mut grants = grants(&receive_windows);
        let mut window_reservation = WindowReservation::take(&receive_windows, MessageClass::Log, 700);
        assert_eq!(grants.spend(MessageClass::Log, 700, true), Ok(()));
        window_reservation.grow(4000);
        assert_eq!(grants.spend(MessageClass::Log, 4000, false), Ok(()));
        assert_eq!(grants.next_credit(MessageClass::Log), None);
        drop(window_reservation);
        assert_eq!(grants.next_credit(MessageClass::Log), Some(4700));
    }

    #[test]
    fn a_new_connection_gets_only_the_credit_that_the_old_one_left() {
        let receive_windows = Arc::new(ReceiveWindows::default());
        let window_reservation = WindowReservation::take(&receive_windows, MessageClass::Log, 1200);
        let mut grants = grants(&receive_windows);
        assert_eq!(grants.first()[MessageClass::Log as usize], -200);
        assert_eq!(grants.spend(MessageClass::Log, 1, true), Err(CreditExceeded));
        drop(window_reservation);
        assert_eq!(grants.next_credit(MessageClass::Log), Some(1200));
    }
}
