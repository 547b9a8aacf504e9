//! A simulated link with machines, their kernels, and one client.

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

use crate::election::{Election, SHORT_LIFETIME, TICK, heartbeat_interval};
use crate::heartbeat::{Entry, Sender};
use crate::neighbor::Mac;
use crate::plan::{Fitness, Purpose};

const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

pub(super) struct Link {
    pub(super) machines: Vec<Machine>,
    /// The machine whose MAC the client has learned.
    pub(super) client_cache: Option<usize>,
    /// The probability that a frame misses a receiver.
    pub(super) loss: f64,
    pub(super) random: StdRng,
    now: Instant,
}

pub(super) struct Machine {
    pub(super) election: Election,
    pub(super) is_running: bool,
    /// Frames stay within a partition. The client is in partition 0.
    pub(super) partition: u8,
    /// Stands for the key.
    pub(super) cluster: u8,
    /// When the kernel drops the address.
    expires: Option<Instant>,
    sent: Option<Entry>,
    next_heartbeat: Instant,
}

pub(super) fn mac(index: usize) -> Mac {
    Mac([u8::try_from(index).unwrap(); 6])
}

impl Link {
    /// Ready machines that have elected a holder.
    pub(super) fn new(seed: u64, count: usize) -> Self {
        let mut link = Self {
            machines: Vec::new(),
            client_cache: None,
            loss: 0.0,
            random: StdRng::seed_from_u64(seed),
            now: Instant::now(),
        };
        for _ in 0..count {
            link.add();
        }
        link.run(5_000);
        link
    }

    pub(super) fn add(&mut self) -> &mut Machine {
        let election = self.new_election();
        self.machines.push(Machine {
            election,
            is_running: true,
            partition: 0,
            cluster: 0,
            expires: None,
            sent: None,
            next_heartbeat: self.now,
        });
        self.machines.last_mut().unwrap()
    }

    pub(super) fn cut_power(&mut self, index: usize) {
        self.machines[index].is_running = false;
        self.machines[index].expires = None;
    }

    /// Takes the address out of a machine's plan.
    pub(super) fn withdraw(&mut self, index: usize) {
        self.machines[index].election.withdraw(self.now);
        self.broadcast(index, self.machines[index].election.entry());
        self.cut_power(index);
    }

    pub(super) fn restart(&mut self, index: usize) {
        let mut election = self.new_election();
        if self.holders().contains(&index) {
            election.hold(self.now);
        }
        self.machines[index].election = election;
        self.machines[index].is_running = true;
    }

    /// The machines whose kernels have the address.
    pub(super) fn holders(&self) -> Vec<usize> {
        let all = 0..self.machines.len();
        all.filter(|it| self.machines[*it].expires > Some(self.now))
            .collect()
    }

    /// The only holder, which the client must know.
    #[track_caller]
    pub(super) fn holder(&self) -> usize {
        let known = self.client_cache.unwrap();
        assert_eq!(self.holders(), [known]);
        known
    }

    /// Lets time pass, and returns the highest number of holders meanwhile.
    pub(super) fn run(&mut self, milliseconds: u64) -> usize {
        let end = self.now + Duration::from_millis(milliseconds);
        let mut order: Vec<usize> = (0..self.machines.len()).collect();
        order.retain(|it| self.machines[*it].is_running);
        let mut most = 0;
        while self.now < end {
            self.now += TICK;
            order.shuffle(&mut self.random);
            for index in &order {
                self.tick(*index);
            }
            most = most.max(self.holders().len());
        }
        most
    }

    fn new_election(&mut self) -> Election {
        let mut election = Election::new(self.random.random(), ADDRESS, Purpose::Gateway, self.now);
        election.fitness = Fitness::Ready;
        election
    }

    fn tick(&mut self, index: usize) {
        let now = self.now;
        let machine = &mut self.machines[index];
        if machine.election.is_holding() && machine.expires <= Some(now) {
            machine.election.release(now);
        }
        let due = machine.election.tick(now);
        machine.expires = machine
            .election
            .is_holding()
            .then_some(now + SHORT_LIFETIME);
        if due.announcement && machine.partition == 0 && !self.random.random_bool(self.loss) {
            self.client_cache = Some(index);
        }
        let entry = machine.election.entry();
        if machine.sent.replace(entry) != Some(entry) || now >= machine.next_heartbeat {
            machine.next_heartbeat = now + heartbeat_interval(entry.stance);
            self.broadcast(index, self.machines[index].election.heartbeat(now));
        }
        if due.probe {
            for holder in self.holders() {
                if self.arrives(index, holder) {
                    self.machines[index].election.on_answer(mac(holder), now);
                }
            }
        }
    }

    fn broadcast(&mut self, from: usize, entry: Entry) {
        let cluster = self.machines[from].cluster;
        let sender = Sender {
            id: self.machines[from].election.id,
            mac: mac(from),
        };
        for to in 0..self.machines.len() {
            if !self.arrives(from, to) || !self.machines[to].is_running {
                continue;
            }
            let receiver = &mut self.machines[to];
            if receiver.cluster == cluster {
                receiver.election.on_heartbeat(sender, entry, self.now);
            } else {
                receiver
                    .election
                    .on_foreign_heartbeat(sender.mac, entry, self.now);
            }
        }
    }

    fn arrives(&mut self, from: usize, to: usize) -> bool {
        from != to
            && self.machines[from].partition == self.machines[to].partition
            && !self.random.random_bool(self.loss)
    }
}
