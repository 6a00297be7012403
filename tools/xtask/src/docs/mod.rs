//! `cargo xtask docs`: the manual as a site with navigation and search, built by mdBook.
//!
//! `markdown` reads a page, `sources` follows the links from the README, and `navigation` orders the pages as the
//! manual's index does. Files keep the paths that they have in the repository, so their relative links still work.

mod markdown;
mod navigation;
mod sources;

use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use toolchain::RustProgram;
use toolchain::repository::root;

use self::sources::Sources;
use crate::build::{self, succeeds};

pub(crate) fn run() -> Result<ExitCode> {
    let sources = Sources::collect(&root())?;
    build::with_scratch("book", |book| {
        write_book(&sources, book)?;
        render(book)
    })?;
    let front_page = build::target_directory()?.join("site/index.html");
    println!("open {}", front_page.display());

    ensure!(
        sources.broken_links.is_empty(),
        "these links lead to no file of the repository:\n{}",
        sources.broken_links.join("\n")
    );
    Ok(ExitCode::SUCCESS)
}

fn write_book(sources: &Sources, book: &Path) -> Result<()> {
    let write = |path: &Path, content: &[u8]| {
        let path = book.join("src").join(path);
        let failed = || format!("cannot write {}", path.display());
        fs::create_dir_all(path.parent().with_context(failed)?).with_context(failed)?;
        fs::write(&path, content).with_context(failed)
    };
    for (path, text) in &sources.pages {
        write(path, text.as_bytes())?;
    }
    for (path, content) in &sources.attachments {
        write(path, content)?;
    }
    let summary = navigation::summary(&sources.pages);
    write(Path::new("SUMMARY.md"), summary.as_bytes())?;
    fs::write(book.join("wide.css"), include_str!("wide.css")).context("cannot write wide.css")?;
    fs::write(book.join("book.toml"), include_str!("book.toml")).context("cannot write book.toml")
}

fn render(book: &Path) -> Result<()> {
    let mdbook = RustProgram::MDBOOK.ensure()?;
    let mermaid = RustProgram::MDBOOK_MERMAID.ensure()?;
    // This adds Mermaid's script to the book, so that the site loads nothing from elsewhere.
    let mut install = Command::new(&mermaid);
    succeeds(install.arg("install").arg(book).env("RUST_LOG", "warn"))?;

    // mdBook looks for its preprocessors on `PATH`.
    let inherited = env::var_os("PATH").unwrap_or_default();
    let directories = mermaid.parent().map(Path::to_owned).into_iter();
    let path = env::join_paths(directories.chain(env::split_paths(&inherited)))?;
    let mut build = Command::new(mdbook);
    succeeds(build.arg("build").arg(book).env("PATH", path))
}
