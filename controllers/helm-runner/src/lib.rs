//! Prepares charts and runs the `helm` program, for [`helm::Program`].
