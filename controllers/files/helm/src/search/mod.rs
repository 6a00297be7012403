//! Finds the values that give the edits of one release.
