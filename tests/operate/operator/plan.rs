//! What a seed stands for: the machines' disks, and the steps. A step is chosen without regard to the cluster's state,
//! so many are mistakes.

use std::fmt;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

use super::clock::Clock;
use super::disks::Disk;
use super::features::Features;
use super::procedures::Procedure;

/// The names of the machines, servers first.
pub(super) const NAMES: [&str; 4] = ["s1", "s2", "s3", "worker"];
pub(super) const SERVERS: usize = 3;
/// The first steps, which are all that run by default, are of the kinds that take little time.
const QUICK_STEPS: usize = 4;

pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) features: Features,
    /// The disks of each machine.
    pub(super) layouts: Vec<Vec<Disk>>,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy)]
pub(super) enum Step {
    /// Something happens on the machine with this index.
    On(usize, Action),
    /// Only a healthy cluster gets this, and is healthy again afterwards.
    Procedure(Procedure),
    /// All machines lose power.
    Blackout,
    /// The operator follows the printed advice until the cluster is healthy.
    Repair,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Kill,
    /// It stays off.
    PowerCut,
    /// After a power cut, with all of its disks.
    Reboot,
    RebootWithout(Disk),
    /// It reboots with a wrong clock, which is set at the next repair.
    RebootIn(Clock),
    /// It reboots with an empty store directory.
    LoseStore,
    Fill(Disk),
    NewAddress,
    DeleteNode,
    /// Restarts `pintle`, and perhaps kills it after a while.
    Start(Start, Option<Duration>),
    /// A command on the machine, for which `pintle` is stopped first unless that is forgotten.
    Run(Command, Manner),
    /// `pintle server remove` of this machine, on another.
    Remove(Manner),
    SaveSnapshot,
    /// `pintle upgrade --rollback`.
    RollBack,
    /// Deletes the application with its claim, and brings both back. Only a healthy cluster gets this.
    DeleteClaim(Undo),
}

/// A command line that starts `pintle`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Start {
    /// That of its first start, as a service keeps it.
    Service,
    Up,
    /// With a new token for its role.
    Join,
    JoinAsNode,
    /// Without a token, and without the flags that a machine remembers.
    Bare,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Down,
    Purge,
    Reset,
    Recover,
    Restore,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    Once,
    Twice,
    WithoutStopping,
    KilledAfter(Duration),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Undo {
    VolumeRestore,
    SnapshotRestore,
}

impl Plan {
    /// `count` steps, and a repair unless the last one ends in health. A longer plan begins like a shorter one.
    pub(super) fn new(seed: u64, count: u64) -> Self {
        let random = &mut StdRng::seed_from_u64(seed);
        let layouts = Vec::from_iter((0..NAMES.len()).map(|index| layout(random, index)));
        let slow = &mut StdRng::seed_from_u64(!seed);
        let features = Features::of(seed);
        let mut steps = Procedure::requested(slow);
        while (steps.len() as u64) < count {
            while steps.len() >= QUICK_STEPS && slow.random_bool(0.5) {
                steps.push(Step::Procedure(Procedure::any(slow, features)));
            }
            if random.random_bool(0.2) {
                let undo = pick(random, &[Undo::VolumeRestore, Undo::SnapshotRestore]);
                let index = random.random_range(0..NAMES.len());
                steps.push(Step::On(index, Action::DeleteClaim(undo)));
            }
            let mut index = 0;
            for position in 0..random.random_range(2..=5) {
                // Trouble tends to stay with one machine.
                if position == 0 || random.random_bool(0.5) {
                    index = random.random_range(0..NAMES.len());
                }
                steps.push(match random.random_bool(0.04) {
                    true => Step::Blackout,
                    false if steps.len() >= QUICK_STEPS && slow.random_bool(0.2) => {
                        Step::On(index, slow_action(slow))
                    }
                    false => Step::On(index, action(random, index, &layouts[index])),
                });
            }
            steps.push(Step::Repair);
        }
        steps.truncate(count.try_into().unwrap());
        if !matches!(steps.last(), Some(Step::Repair | Step::Procedure(_))) {
            steps.push(Step::Repair);
        }
        Self {
            seed,
            features,
            layouts,
            steps,
        }
    }
}

fn layout(random: &mut StdRng, index: usize) -> Vec<Disk> {
    let mut disks = vec![Disk::Root];
    disks.extend((index < SERVERS && random.random_bool(0.6)).then_some(Disk::Store));
    disks.extend(random.random_bool(0.6).then_some(Disk::Volumes));
    disks
}

fn action(random: &mut StdRng, index: usize, disks: &[Disk]) -> Action {
    let delay = Duration::from_millis(10 << random.random_range(0..8));
    let interrupted = Manner::KilledAfter(delay / 2);
    let manners = [Manner::Once, Manner::Twice, interrupted];
    let manner = match random.random_bool(0.1) {
        true => Manner::WithoutStopping,
        false => pick(random, &manners),
    };
    let kill = random.random_bool(0.3).then_some(delay * 2);
    let mut actions = vec![
        Action::Kill,
        Action::PowerCut,
        Action::Reboot,
        Action::Fill(pick(random, disks)),
        Action::Fill(pick(random, disks)),
        Action::NewAddress,
        Action::DeleteNode,
        Action::Start(Start::Service, kill),
        Action::Start(Start::Up, kill),
        Action::Start(Start::Join, kill),
        Action::Run(Command::Down, manner),
        Action::Run(Command::Purge, manner),
        Action::Run(Command::Reset, manner),
    ];
    actions.extend(disks[1..].iter().map(|disk| Action::RebootWithout(*disk)));
    if index < SERVERS {
        actions.extend([
            Action::LoseStore,
            Action::Start(Start::JoinAsNode, kill),
            Action::Run(Command::Recover, manner),
            Action::Run(Command::Restore, manner),
            Action::Remove(manner),
            Action::SaveSnapshot,
        ]);
    }
    pick(random, &actions)
}

fn slow_action(random: &mut StdRng) -> Action {
    let actions = [
        Action::RebootIn(Clock::Unset),
        Action::RebootIn(Clock::DaysAhead(pick(random, &[1, 300, 400]))),
        Action::RebootIn(Clock::DaysAhead(pick(random, &[3000, 4000]))),
        Action::Start(Start::Bare, None),
        Action::RollBack,
    ];
    pick(random, &actions)
}

pub(super) fn pick<T: Copy>(random: &mut StdRng, all: &[T]) -> T {
    all[random.random_range(0..all.len())]
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let layouts = Vec::from_iter(NAMES.iter().zip(&self.layouts));
        writeln!(f, "seed {}: {:?}, {layouts:?}", self.seed, self.features)?;
        let mut steps = self.steps.iter().zip(1..);
        steps.try_for_each(|(step, number)| writeln!(f, "{number:>4}. {step}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::On(index, action) => write!(f, "{}: {action:?}", NAMES[*index]),
            Self::Procedure(procedure) => write!(f, "{procedure:?}"),
            Self::Blackout => f.write_str("Blackout"),
            Self::Repair => f.write_str("Repair"),
        }
    }
}
