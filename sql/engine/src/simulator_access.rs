//! Lets the simulator create an engine with tiny limits or an injected bug, for which operators have no settings.

use runtime::Env;

use crate::{
    engine::{Settings, SqlEngine},
    injected_bugs::InjectedSqlBug,
};

/// Works like [`SqlEngine::new`]. Steps spill beyond `step_bytes`, and `tune_store` changes the settings of `kv`.
pub fn tuned_engine(
    env: Env,
    settings: Settings,
    step_bytes: usize,
    injected_bug: Option<InjectedSqlBug>,
    tune_store: impl FnOnce(&mut kv::Settings),
) -> SqlEngine {
    let mut engine = SqlEngine::with_tuned_store(env.clock, env.entropy, env.disk, settings, tune_store);
    engine.step_bytes = step_bytes;
    engine.injected_bug = injected_bug;
    engine
}
