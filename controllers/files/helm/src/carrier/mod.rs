//! The documents and files that hold the values of a release.
