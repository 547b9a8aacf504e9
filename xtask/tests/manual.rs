//! Every link in the repository's pages leads to a file, and to a heading if it names one.

#![cfg(test)]

use std::fs;
use std::path::Path;
use std::process::Command;

/// The text outside code blocks.
fn prose(page: &Path) -> String {
    let text = fs::read_to_string(page).unwrap();
    text.split("\n```").step_by(2).collect()
}

fn anchor(heading: &str) -> String {
    let mut anchor = heading.trim_start_matches(['#', ' ']).to_lowercase();
    anchor.retain(|it| it.is_alphanumeric() || " -_".contains(it));
    anchor.replace(' ', "-")
}

fn resolves(page: &Path, link: &str) -> bool {
    let (file, wanted) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() {
        page.to_owned()
    } else {
        page.with_file_name(file)
    };
    if wanted.is_empty() || !target.is_file() {
        return target.exists();
    }
    let text = prose(&target);
    text.lines()
        .any(|line| line.starts_with('#') && anchor(line) == wanted)
}

#[test]
fn all_links_resolve() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut git = Command::new("git");
    git.args(["ls-files", "*.md"]).current_dir(root);
    let names = String::from_utf8(git.output().unwrap().stdout).unwrap();
    assert!(names.contains("docs/README.md"), "{names}");
    let mut broken = Vec::new();
    for name in names.lines() {
        let page = root.join(name);
        for rest in prose(&page).split("](").skip(1) {
            let link = rest.split(')').next().unwrap();
            if !link.contains("://") && !resolves(&page, link) {
                broken.push(format!("{name}: {link}"));
            }
        }
    }
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}
