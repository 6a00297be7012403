//! The syntax tree of a template.

use super::functions::Function;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Node {
    /// Literal text.
    Text(String),
    /// A pipeline whose value is printed, or kept in a variable.
    Action(Pipeline),
    /// An `if`, `with` or `range`.
    Control(Control, Box<Branch>),
}

/// The keyword of a control structure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Control {
    If,
    With,
    Range,
}

/// A control structure with its body and `else` branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Branch {
    pub(super) pipeline: Pipeline,
    pub(super) then: Vec<Node>,
    pub(super) otherwise: Vec<Node>,
}

/// Commands, each of which receives the result of the previous one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pipeline {
    pub(super) at: usize,
    pub(super) target: Target,
    pub(super) commands: Vec<Command>,
}

/// The destination of a pipeline's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Target {
    /// Printed, or used as the condition.
    Value,
    /// Stored in new variables; a `range` may declare two.
    Declare(Vec<String>),
    /// Assigned to an existing variable.
    Assign(String),
}

/// An operand with its arguments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Command {
    pub(super) at: usize,
    pub(super) first: Operand,
    pub(super) arguments: Vec<(Operand, usize)>,
}

/// An operand of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Operand {
    /// `.`
    Dot,
    /// `.A.B`
    Field(Vec<String>),
    /// `$x.A.B`
    Variable(String, Vec<String>),
    /// The name of a function.
    Function(Function),
    /// A string literal.
    Text(String),
    /// An integer literal.
    Integer(i64),
    /// `true` or `false`
    Truth(bool),
    /// `(…).A.B`
    Nested(Box<Pipeline>, Vec<String>),
}
