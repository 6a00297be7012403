//! Edits and commits of the same fields, on every way that an edit can take to Git.
//!
//! A [`run`] performs [`step`]s, and its [`recorder`] keeps what the oracle needs. [`table`] scripts the steps for each
//! row of the rule, and [`random`] gets them from [`draw`]. [`shrink`] reduces a seed that fails, and [`stored`] keeps it.

mod chart_output;
mod draw;
mod notes;
mod parallel;
mod random;
mod recorder;
mod run;
mod saves;
mod scenarios;
mod shrink;
mod step;
mod stored;
mod table;
