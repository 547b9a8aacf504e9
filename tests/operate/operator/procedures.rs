//! Procedures of several commands, as the manual describes them. Each begins with a healthy cluster and ends with a
//! repair. What they leave behind, such as an outdated backup or token, is a trap for the later steps.
//!
//! A release that lacks a command skips the part that needs it.

mod backups;
mod keys;
mod servers;
mod upgrades;
mod volumes;

use rand::Rng as _;
use rand::rngs::StdRng;

use super::cluster::Cluster;
use super::disks::Disk;
use super::features::Features;
use super::plan::{NAMES, SERVERS, Step, pick};
use backups::Damage;
use keys::AfterRotation;
use upgrades::Upgrade;
use volumes::{Loss, OldCopy};

/// Lists the procedures with which a plan begins.
const VARIABLE: &str = "PINTLE_OPERATOR_PROCEDURES";
const KINDS: [&str; 8] = [
    "move", "backup", "rotate", "token", "undo", "minority", "flags", "upgrade",
];
/// Those for a cluster with scheduled backups of volumes.
const BACKUP_KINDS: [&str; 4] = ["heir", "damage", "rehearse", "full"];

/// `app`, `server` and `machine` are indexes. `hops` counts from an application's machine to another.
#[derive(Clone, Copy, Debug)]
pub(super) enum Procedure {
    /// Moves a volume, and perhaps restores a snapshot from before that.
    Move {
        app: usize,
        hops: usize,
        old: OldCopy,
        restore_on: Option<usize>,
    },
    /// Backs up the volumes, and goes back to that.
    Backup {
        app: usize,
        server: usize,
        loss: Loss,
    },
    Rotate {
        server: usize,
        then: AfterRotation,
    },
    /// Replaces the key of the Secrets, and joins a server with a token from before that.
    OldToken {
        server: usize,
    },
    /// Restores the backup and undoes that, perhaps only after the other servers have joined again.
    Undo {
        server: usize,
        is_late: bool,
    },
    /// Recovers a server that is only cut off.
    Minority {
        server: usize,
    },
    /// Restarts a server without the flags that it remembers.
    OmitFlags {
        server: usize,
    },
    Upgrade {
        machine: usize,
        upgrade: Upgrade,
    },
    /// Loses the server that makes the backups, with all of them.
    Heir,
    Damage {
        app: usize,
        damage: Damage,
    },
    Rehearse,
    /// Tries a backup while a disk of a machine is full.
    Full {
        machine: usize,
        disk: Disk,
    },
}

impl Procedure {
    pub(super) fn any(random: &mut StdRng, features: Features) -> Self {
        let is_of_backups = features.backups && random.random_bool(0.6);
        let kinds: &[&str] = if is_of_backups { &BACKUP_KINDS } else { &KINDS };
        Self::of_kind(pick(random, kinds), random)
    }

    /// Those that the variable lists.
    pub(super) fn requested(random: &mut StdRng) -> Vec<Step> {
        let list = std::env::var(VARIABLE).unwrap_or_default();
        let step = |kind| Step::Procedure(Self::of_kind(kind, random));
        list.split_terminator(',').map(step).collect()
    }

    fn of_kind(kind: &str, random: &mut StdRng) -> Self {
        let app = random.random_range(0..NAMES.len());
        let server = random.random_range(0..SERVERS);
        let hops = random.random_range(1..NAMES.len());
        match kind {
            "move" => Self::Move {
                app,
                hops,
                old: pick(random, &[OldCopy::Kept, OldCopy::Trashed, OldCopy::Purged]),
                restore_on: random.random_bool(0.7).then_some(server),
            },
            "backup" => Self::Backup {
                app,
                server,
                loss: pick(
                    random,
                    &[
                        Loss::None,
                        Loss::Disk,
                        Loss::DiskAndMove(hops),
                        Loss::DiskAndRestore,
                    ],
                ),
            },
            "rotate" => Self::Rotate {
                server,
                then: pick(random, &AfterRotation::ALL),
            },
            "token" => Self::OldToken { server },
            "undo" => Self::Undo {
                server,
                is_late: random.random(),
            },
            "minority" => Self::Minority { server },
            "flags" => Self::OmitFlags { server },
            "upgrade" => Self::Upgrade {
                machine: app,
                upgrade: pick(random, &Upgrade::ALL),
            },
            "heir" => Self::Heir,
            "damage" => Self::Damage {
                app,
                damage: pick(random, &Damage::ALL),
            },
            "rehearse" => Self::Rehearse,
            "full" => Self::Full {
                machine: app,
                disk: pick(random, &[Disk::Root, Disk::Volumes]),
            },
            _ => panic!("{VARIABLE}: {kind} is none of {KINDS:?} and {BACKUP_KINDS:?}"),
        }
    }
}

impl Cluster {
    pub(super) fn follow(&mut self, procedure: Procedure) {
        match procedure {
            Procedure::Move {
                app,
                hops,
                old,
                restore_on,
            } => self.move_volume(app, hops, old, restore_on),
            Procedure::Backup { app, server, loss } => self.restore_volumes(app, server, loss),
            Procedure::Rotate { server, then } => self.rotate(server, then),
            Procedure::OldToken { server } => self.join_with_old_token(server),
            Procedure::Undo { server, is_late } => self.undo_restore(server, is_late),
            Procedure::Minority { server } => self.recover_minority(server),
            Procedure::OmitFlags { server } => self.omit_flags(server),
            Procedure::Upgrade { machine, upgrade } => self.upgrade(machine, upgrade),
            Procedure::Heir => self.lose_backup_server(),
            Procedure::Damage { app, damage } => self.damage_repository(app, damage),
            Procedure::Rehearse => self.check_restorable(),
            Procedure::Full { machine, disk } => self.back_up_without_room(machine, disk),
        }
        self.repair();
        if matches!(
            procedure,
            Procedure::Heir | Procedure::Damage { .. } | Procedure::Full { .. }
        ) {
            self.check_restorable();
        }
    }

    /// Stops all servers, restores the backup on one, and goes on as the output says.
    fn restore_backup(&mut self, server: usize, flags: &str) {
        self.stop_servers();
        let arguments = format!("{} {flags}", self.restoring(&self.backup));
        let output = self.hosts[server].succeed(arguments.trim_end());
        self.continue_alone(server, &output);
    }

    /// Whether the release under test has a command with a flag. It says so if not.
    fn offers(&self, command: &str, flag: &str) -> bool {
        let is_offered = self.hosts[0].offers(command, flag);
        if !is_offered {
            println!("      this release has no `pintle {command} {flag}`");
        }
        is_offered
    }
}
