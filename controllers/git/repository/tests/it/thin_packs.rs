//! Fetching packs whose deltas build on objects that the store has.

use repository::Remote;

use crate::fast_import::{Import, file};

/// Every other version of the file is a delta of the stored one, and the base of the next. At one of the sizes, the
/// stored version is exactly as long as what offsets would save over its id.
#[test]
fn many_versions_of_a_small_file_are_fetched_whatever_its_size() {
    let letters = String::from_iter((b'!'..=b'~').map(char::from));
    for size in 60..80 {
        let mut import = Import::default();
        let mut last = None;
        // Few enough to stay loose on the server, which then computes the deltas anew.
        for round in 0..30 {
            let value = letters[round / 2..][..1].repeat(8);
            let text = format!("{}: {value}{}", &letters[..size], round % 2);
            last = Some(import.commit(last.as_slice(), &file("a.yaml", &text)));
        }
        let (fixture, ids) = import.serve();
        let (mut remote, mut store) = (fixture.remote(), fixture.store());
        remote.fetch(&mut store, &ids[0], None).unwrap();
        let fetched = remote.fetch(&mut store, &ids[29], None);
        fetched.unwrap_or_else(|error| panic!("size {size}: {error}"));
        fixture.check_objects();
    }
}
