use super::*;

fn help(line: &str) -> String {
    let parsed = arrange(crate::command()).try_get_matches_from(line.split(' '));
    parsed.unwrap_err().to_string()
}

#[test]
fn the_overview_is_short_and_has_every_command() {
    let text = help("pintle --help");
    assert!(text.lines().count() <= 60, "{text}");
    assert!(text.lines().all(|line| line.len() <= WIDTH), "{text}");
    for command in crate::command().get_subcommands() {
        let row = format!("\n  {} ", command.get_name());
        assert_eq!(text.contains(&row), !command.is_hide_set(), "{row}");
    }
    assert!(roles::ALL.iter().all(|role| text.contains(role.name())));
}

#[test]
fn only_the_long_help_has_the_rare_flags() {
    let (short, long) = (help("pintle up -h"), help("pintle up --help"));
    assert!(short.contains("--node-name") && !short.contains("--s3-bucket"));
    assert!(
        long.contains("\nBackup:\n      --snapshot-interval"),
        "{long}"
    );
}

#[test]
fn the_examples_parse() {
    let root = crate::command();
    let lines = EXAMPLES.iter().flat_map(|(_, lines)| lines.lines());
    let error = |line: &str| {
        let (_, command) = line.split_once("pintle ").unwrap();
        let command = command.split(['#', ')', '>']).next().unwrap();
        let words = ["pintle"].into_iter().chain(command.split_whitespace());
        let error = root.clone().try_get_matches_from(words).err()?;
        Some(format!("{line}: {error}"))
    };
    assert_eq!(Vec::from_iter(lines.filter_map(error)), [""; 0]);
}
