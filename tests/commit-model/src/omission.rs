//! Lists the parts of the rules that a run can leave out. The search must find a counterexample for each.

macro_rules! omissions {
    ($($name:ident = $text:literal),+ $(,)?) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Omission {
            $(#[doc = $text] $name,)+
        }

        impl Omission {
            pub(crate) const ALL: &[Omission] = &[$(Omission::$name,)+];

            pub(crate) fn text(self) -> &'static str {
                match self { $(Omission::$name => $text,)+ }
            }
        }
    };
}

omissions! {
    Lease = "timestamps: a deposed leader gives no snapshot",
    Bound = "timestamps: a new leader starts above the bound",
    ForeignTimestamps = "timestamps: a snapshot covers all timestamps that other ranges have got",
    PrepareCheck = "1: a prepare checks the history",
    ReadLocks = "1: a prepare locks what was read",
    FinishedAttempts = "1: a prepare finds its own finish in the history",
    DecisionUntilFinished = "2: a decision stays until all ranges have finished",
    DecisionAfterFinished = "2: it then stays as long as the history",
    FreshRelease = "2: that time counts from a timestamp taken after the last finish",
    MarkFirst = "3: the leader marks a commit before it takes the timestamp",
    OneTerm = "3: it marks and proposes in one term",
    RisingDecisions = "3: a decision's timestamp exceeds all earlier ones in its log",
    FinishesCount = "3: these include the timestamps of finishes",
    AskLeader = "4: a reader asks the leader for an index",
    CurrentLeader = "4: a deposed leader does not answer",
    AwaitCommits = "4: a reader waits for the commits under way that write its keys",
    AskDecider = "5: a reader asks about a prepared write",
    AwaitDecision = "5: the deciding leader waits if that decision is under way",
    RefuseOldReads = "5: the deciding range refuses a reader that is older than its history",
    ValidatePrepared = "5: a validation asks about prepared writes too",
    ValidateWrites = "5: a validation covers the written keys",
    RespectLocks = "6: an entry that meets prepared locks changes no key",
    RecordRefusal = "6: such a decision records its attempt as aborted",
    ConfirmAbort = "6: a coordinator that has asked for a decision withdraws only after an answer",
    EndOrphans = "7: a prepared range asks for the outcome",
    RecordOutcome = "7: an undecided attempt is then recorded as aborted",
    KeepAborts = "7: that record stays until the history has passed the attempt's snapshot",
    UnknownWhenForgotten = "7: a coordinator that asks after the history has ended reports an unknown outcome",
    OutboxWaits = "outbox: delivery waits for prepared transactions",
}

/// The rules of a run: all of them, or all but one.
#[derive(Clone, Copy)]
pub(crate) struct Rules(pub(crate) Option<Omission>);

impl Rules {
    pub(crate) fn have(self, rule: Omission) -> bool {
        self.0 != Some(rule)
    }
}
