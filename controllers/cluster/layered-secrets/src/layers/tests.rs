use super::*;
use crate::Text;

type Secrets = [Option<Vec<u8>>; COUNT];

/// A writer and its Secrets.
#[derive(Default)]
struct Store {
    layers: Layers,
    secrets: Secrets,
    now: Millis,
    written_bytes: usize,
}

impl Store {
    /// Returns the Secrets after each write.
    fn save(&mut self, texts: &Texts) -> Vec<Secrets> {
        self.now += 1_000;
        let Some(Save { writes, after }) = self.layers.plan(texts.clone(), self.now) else {
            return Vec::new();
        };
        self.layers = after;
        let write = |(position, bytes): (usize, Vec<u8>)| {
            self.written_bytes += bytes.len();
            self.secrets[position] = Some(bytes);
            self.secrets.clone()
        };
        writes.into_iter().map(write).collect()
    }
}

/// Returns a text that has the size of a record, and about as much in common with the others.
fn record(number: usize, state: &str) -> Text {
    let unique = [0, 1, 2].map(|part| digest(format!("{number}-{part}").as_bytes()));
    let unique = unique.map(|part| format!("{:x}", u64::from_le_bytes(part)));
    let common = String::from_iter((0..50).map(|key| format!(r#""key{key}":null,"#)));
    format!("{number:06} {} {common} {state}", unique.concat())
        .into_bytes()
        .into()
}

fn records(numbers: impl Iterator<Item = usize>) -> Texts {
    numbers.map(|number| record(number, "deployed")).collect()
}

fn read(secrets: &Secrets) -> Texts {
    let merged = merge(secrets);
    assert_eq!(merged.damaged, None);
    merged.texts.unwrap_or_default()
}

#[test]
fn a_save_is_whole_after_each_of_its_writes() {
    let (mut store, mut counts) = (Store::default(), BTreeSet::new());
    for last in 0..300 {
        let texts = records(last / 3..=last);
        let states = store.save(&texts);
        counts.insert((last > 0, states.len()));
        assert!(states.iter().all(|secrets| read(secrets) == texts));
        assert!(store.save(&texts).is_empty());
    }
    // The first save writes all layers, and later ones have begun at each.
    assert_eq!(counts, [(false, 3), (true, 1), (true, 2), (true, 3)].into());
}

#[test]
fn a_reader_between_writes_gets_a_saved_set_that_is_no_older_than_its_start() {
    let (mut store, mut moments) = (Store::default(), Vec::new());
    for step in 0..24 {
        // Small steps fill the top layer, and large ones the others.
        let texts = records(step..step * 3 + step / 4 * 40 + 1);
        moments.extend(store.save(&texts).into_iter().map(|it| (it, texts.clone())));
    }
    for window in moments.windows(5) {
        for (middle, base) in [(0, 1), (1, 1), (0, 4), (2, 3), (4, 4)] {
            let found = read(&[
                window[base].0[0].clone(),
                window[middle].0[1].clone(),
                window[0].0[2].clone(),
            ]);
            assert!(window.iter().any(|(_, texts)| *texts == found));
        }
    }
}

#[test]
fn an_edit_writes_about_as_much_among_3000_records_as_among_30() {
    const EDITS: usize = 240;
    // The name, the labels and the field managers of a Secret.
    const METADATA_BYTES: usize = 500;
    let [few, many] = [30, 3_000].map(|count| {
        let (mut store, mut texts) = (Store::default(), records(0..count));
        store.save(&texts);
        let (before, mut writes) = (store.written_bytes, 0);
        for number in count..count + EDITS {
            texts.pop_first();
            for state in ["pending", "committed", "deployed"] {
                if state != "pending" {
                    texts.pop_last();
                }
                texts.insert(record(number, state));
                writes += store.save(&texts).len();
            }
        }
        (store.written_bytes - before + writes * METADATA_BYTES) / EDITS
    });
    assert!(2 * many <= 3 * few, "{many} against {few} bytes");
}

#[test]
fn a_removed_text_leaves_the_base_within_a_day() {
    let mut store = Store::default();
    store.save(&records(0..2));
    assert_eq!(store.save(&records(1..2)).len(), 1);

    store.now += MAX_BASE_AGE;
    store.save(&records(1..3));
    assert!(read(&[store.secrets[0].clone(), None, None]) == records(1..3));
}

#[test]
fn a_removed_text_leaves_the_base_without_another_change() {
    let mut store = Store::default();
    store.save(&records(0..2));
    store.save(&records(1..2));

    store.now += MAX_BASE_AGE;
    assert_eq!(store.save(&records(1..2)).len(), COUNT);
    assert!(read(&[store.secrets[0].clone(), None, None]) == records(1..2));

    store.now += MAX_BASE_AGE;
    assert!(store.save(&records(1..2)).is_empty());
}

#[test]
fn damage_is_reported_and_the_layers_below_it_are_read() {
    let mut store = Store::default();
    store.save(&records(0..1));
    store.save(&records(0..2));
    for (position, content, count) in [
        (2, Some(b"no gzip".to_vec()), Some(1)),
        (1, None, Some(1)),
        (0, Some(Vec::new()), None),
        (0, None, None),
    ] {
        let mut secrets = store.secrets.clone();
        secrets[position] = content;
        let Merged { texts, damaged } = merge(&secrets);
        assert_eq!((texts.map(|it| it.len()), damaged), (count, Some(position)));
    }
}

/// The base has `one` and `two`, the next layer adds `three`, and the top removes `one`. Never edit them.
#[test]
fn the_first_format_is_read() {
    let stored: [&[u8]; COUNT] = [
        include_bytes!("../../tests/fixtures/layer-1-base.gz"),
        include_bytes!("../../tests/fixtures/layer-1-middle.gz"),
        include_bytes!("../../tests/fixtures/layer-1-top.gz"),
    ];
    let expected = ["two", "three"].map(|text| Text::from(text.as_bytes()));
    assert_eq!(read(&stored.map(|it| Some(it.to_vec()))), expected.into());
}
