//! Conformance tests of the CRD schemas and the extension API, with a real API server and real clients.
