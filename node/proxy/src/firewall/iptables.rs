//! The iptables backend, for Docker, ufw and hand-written rules.
//!
//! The filter table is changed by the host's own `iptables-restore`: rules written over netlink would make older
//! versions of iptables reject the whole table as incompatible.

use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;

use nftables::Family;

use super::placement::{Action, Chains};
use super::policy::{Direction, Match, Owner, Policy};
use crate::command;

/// iptables or ip6tables, in one of two implementations; a host can have rules in all four.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Iptables {
    pub(super) family: Family,
    pub(super) is_legacy: bool,
}

/// The filter table.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) chains: Chains,
    /// The built-in chains whose policy is `DROP`.
    pub(super) dropping: Vec<String>,
}

impl Iptables {
    pub(super) fn name(self) -> &'static str {
        match self.family {
            Family::Ip6 => "ip6tables",
            _ => "iptables",
        }
    }

    /// The program that lists this implementation's rules.
    pub(super) fn program(self) -> Option<PathBuf> {
        let (own, other) = match self.is_legacy {
            false => ("nft", "xtables-legacy-multi"),
            true => ("legacy", "xtables-nft-multi"),
        };
        // Some distributions ship one implementation, under the plain name only.
        let is_ours = |plain: &PathBuf| {
            plain
                .canonicalize()
                .is_ok_and(|real| !real.ends_with(other))
        };
        let name = self.name();
        command::find(&format!("{name}-{own}")).or_else(|| command::find(name).filter(is_ours))
    }

    /// Adds or repairs our chains; `rewrite` replaces their rules even if their number is right.
    pub(super) async fn reconcile(self, policy: &Policy, rewrite: bool) -> io::Result<()> {
        let Listing { chains, dropping } = self.list().await?;
        let (mut declarations, mut commands) = (String::new(), String::new());
        for direction in Direction::ALL {
            let (builtin, ours) = (direction.builtin(), policy.owner().chain(direction));
            let rules = policy.rules(direction, self.family);
            let current = !rewrite && chains.rules(ours).len() == rules.len();
            let drops = dropping.iter().any(|chain| chain == builtin);
            let Some(change) = chains.plan(policy.owner(), builtin, drops, current) else {
                continue;
            };
            // Declaring a chain creates or flushes it. Writing to a string cannot fail.
            let _ = writeln!(declarations, ":{ours} - [0:0]");
            for rule in rules {
                let matches: Vec<String> = rule.iter().map(argument).collect();
                let _ = writeln!(commands, "-A {ours} {} -j ACCEPT", matches.join(" "));
            }
            commands += &format!("-D {builtin} -j {ours}\n").repeat(change.delete.len());
            let _ = writeln!(commands, "-I {builtin} {} -j {ours}", change.insert + 1);
        }
        self.restore(&(declarations + &commands)).await
    }

    /// Removes an owner's chains and the jumps to them.
    pub(super) async fn clear(self, owner: Owner) -> io::Result<()> {
        let chains = self.list().await?.chains;
        let mut commands = String::new();
        for direction in Direction::ALL {
            let (builtin, ours) = (direction.builtin(), owner.chain(direction));
            commands +=
                &format!("-D {builtin} -j {ours}\n").repeat(chains.jumps(owner, builtin).len());
            if chains.0.contains_key(ours) {
                commands += &format!("-F {ours}\n-X {ours}\n");
            }
        }
        self.restore(&commands).await
    }

    fn require(self) -> io::Result<PathBuf> {
        let missing = || {
            io::Error::new(
                io::ErrorKind::NotFound,
                format!("{} is not installed", self.name()),
            )
        };
        self.program().ok_or_else(missing)
    }

    async fn list(self) -> io::Result<Listing> {
        let text = command::run(&self.require()?, &["--wait", "-S"], "").await?;
        Ok(parse(&text))
    }

    /// Applies commands as one transaction.
    async fn restore(self, commands: &str) -> io::Result<()> {
        if commands.is_empty() {
            return Ok(());
        }
        let mut program = self.require()?.into_os_string();
        program.push("-restore");
        let input = format!("*filter\n{commands}COMMIT\n");
        command::run(program.as_ref(), &["--wait", "--noflush"], &input).await?;
        Ok(())
    }
}

fn argument(condition: &Match) -> String {
    match condition {
        Match::InputInterface(name) => format!("-i {name}"),
        Match::OutputInterface(name) => format!("-o {name}"),
        Match::Source(address) => format!("-s {address}"),
        Match::Destination(address) => format!("-d {address}"),
        Match::UdpSource(port) => format!("-p udp --sport {port}"),
        Match::UdpDestination(port) => format!("-p udp --dport {port}"),
        Match::Established => "-m conntrack --ctstate RELATED,ESTABLISHED".to_owned(),
        Match::Dnat => "-m conntrack --ctstate DNAT".to_owned(),
    }
}

/// Parses the output of `iptables -S`.
pub(super) fn parse(text: &str) -> Listing {
    let mut listing = Listing::default();
    for line in text.lines() {
        match words(line).as_slice() {
            ["-P", chain, "DROP"] => listing.dropping.push((*chain).to_owned()),
            ["-N", chain] => drop(listing.chains.0.entry((*chain).to_owned()).or_default()),
            ["-A", chain, rule @ ..] => {
                let rules = listing.chains.0.entry((*chain).to_owned()).or_default();
                rules.push(action(rule));
            }
            _ => {}
        }
    }
    listing
}

fn action(mut rule: &[&str]) -> Action {
    // A catch-all deny may be split by protocol or limited in rate; an accept or a jump counts only without conditions.
    let (mut unconditional, mut catch_all) = (true, true);
    loop {
        let consumed = match rule {
            [] | ["-j", "LOG" | "NFLOG", ..] => return Action::Log,
            ["-j", "DROP" | "REJECT", ..] if catch_all => return Action::Deny,
            ["-j", "ACCEPT" | "RETURN"] if unconditional => return Action::Pass,
            ["-j", "RETURN"] => return Action::Return,
            ["-j" | "-g", chain] if unconditional => return Action::Jump((*chain).to_owned()),
            ["-j" | "-g", ..] => return Action::Explicit,
            ["-m" | "--comment", _, ..] => 2,
            ["-p", "tcp" | "udp", ..] | ["--limit" | "--limit-burst", _, ..] => {
                unconditional = false;
                2
            }
            ["--state" | "--ctstate", states, ..] if states.contains("NEW") => {
                unconditional = false;
                2
            }
            _ => {
                (unconditional, catch_all) = (false, false);
                1
            }
        };
        rule = &rule[consumed..];
    }
}

/// Splits at spaces outside double quotes, which stay part of their word.
fn words(line: &str) -> Vec<&str> {
    let (mut quoted, mut escaped) = (false, false);
    let is_separator = |character: char| {
        quoted ^= character == '"' && !escaped;
        escaped = character == '\\' && !escaped;
        character == ' ' && !quoted
    };
    let words = line.split(is_separator);
    words.filter(|word| !word.is_empty()).collect()
}
