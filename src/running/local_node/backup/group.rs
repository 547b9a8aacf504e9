//! The backup of volumes that share pods. All are saved as of one moment, since a database may span several.
//!
//! ```text
//! live passes ─▶ lock ─▶ pre hooks ─▶ restic starts ─▶ pause │ last pass │ thaw ─▶ post hooks ─▶ upload
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use futures::future::{join_all, try_join_all};
use kubelet::cri::Cri;

use super::hooks::{self, PAUSE, PRE_HOOK, User};
use super::known::Known;
use super::repository::{Gate, Pass, Repository};
use super::source::{DATA, Source};
use super::{Session, blocking};
use crate::operations::volume_backup::order::{Content, Parent, SaveTask, Saved};

/// Live passes are repeated until one is this short, since the last pass reads what has changed during it.
const SHORT_PASS: Duration = Duration::from_secs(10);
const LIVE_PASSES_MAX: usize = 3;

/// One volume of a group.
struct Member<'a> {
    task: &'a SaveTask,
    repository: Repository,
    source: Arc<Source>,
    parent: Option<Parent>,
}

/// The positions of the tasks, in groups that share no pod.
pub(super) fn partition(session: &Session<'_>, tasks: &[SaveTask]) -> Vec<Vec<usize>> {
    connected(tasks.iter().map(|task| session.users_of(&task.content)))
}

/// Backs up one group, all of it or none.
pub(super) async fn save(
    session: &Session<'_>,
    tasks: &[SaveTask],
    positions: &[usize],
) -> anyhow::Result<Vec<Saved>> {
    let mut members = Vec::new();
    for &position in positions {
        members.push(Member::open(session, position, &tasks[position]).await?);
    }
    for member in &mut members {
        session.while_connected(member.catch_up()).await?;
    }
    let mut locks = Vec::new();
    for member in &members {
        let source = member.source.clone();
        locks.push(blocking(move || source.lock()).await?);
    }
    let uids = || {
        BTreeSet::from_iter(
            members
                .iter()
                .flat_map(|it| session.users_of(&it.task.content)),
        )
    };
    let before = uids();
    let cri = Cri::new(&session.agent.endpoint)?;
    let users = describe(session, &cri, &before).await?;
    let (passes, paused) =
        with_hooks(session, &cri, &users, last_pass(session, &members, &users)).await?;
    ensure!(
        uids().is_subset(&before),
        "a pod has started on it meanwhile"
    );
    drop(locks);
    let mut saved = Vec::new();
    for (member, pass) in members.iter().zip(passes) {
        session
            .while_connected(member.repository.commit(&pass.id))
            .await?;
        saved.push(Saved {
            id: pass.id,
            paused_millis: paused.as_millis().try_into()?,
        });
    }
    Ok(saved)
}

impl<'a> Member<'a> {
    async fn open(
        session: &Session<'_>,
        position: usize,
        task: &'a SaveTask,
    ) -> anyhow::Result<Self> {
        let view = session.agent.work_dir.join("volumes");
        let volumes = session.agent.volumes();
        let (content, is_new) = (task.content.clone(), task.parent.is_none());
        let known = Known::of(&session.agent.kubelet_root);
        let open = move || match content {
            Content::Volume {
                directory,
                generation,
                ..
            } => {
                let disk = volumes.disk(super::restore::checked(&directory)?);
                let newest = generation.max(volumes.highest_generation(disk.name())?);
                Source::of_volume(disk, newest, view.join(directory))
            }
            Content::Directory { path, record } => {
                let name = super::restore::checked(&record.persistent_volume)?;
                // The first pod may be the one to create it.
                if is_new && !path.exists() {
                    let empty = view.with_file_name("empty");
                    super::create_dir(&empty)?;
                    return Source::of_directory(&empty, view.join(name));
                }
                known.note(name, &path)?;
                known.check_mounts(&path)?;
                Source::of_directory(&path, view.join(name))
            }
            Content::Images => bail!("it is no volume"),
        };
        let source = Arc::new(blocking(open).await?);
        let repository = Repository::open(session, position, source.view(), None).await?;
        Ok(Self {
            task,
            repository,
            source,
            parent: task.parent.clone(),
        })
    }

    async fn catch_up(&mut self) -> anyhow::Result<()> {
        for _ in 0..LIVE_PASSES_MAX {
            let began = Instant::now();
            self.parent = Some(self.pass(None, true).await?);
            if began.elapsed() < SHORT_PASS {
                break;
            }
        }
        Ok(())
    }

    async fn pass(&self, gate: Option<Gate>, is_live: bool) -> anyhow::Result<Parent> {
        let source = self.source.clone();
        let last = self.parent.as_ref().map(|it| it.synced);
        let synced = blocking(move || source.prepare(last)).await?;
        let targets: &[&str] = match self.task.content {
            Content::Directory { .. } => &["--exclude", super::directory::LEFTOVERS, DATA],
            _ => &[DATA],
        };
        let pass = Pass {
            targets,
            tags: &self.task.tags,
            parent: self.parent.as_ref(),
            synced,
            gate,
            is_live,
        };
        self.repository.pass(pass).await
    }
}

async fn describe(
    session: &Session<'_>,
    cri: &Cri,
    uids: &BTreeSet<String>,
) -> anyhow::Result<Vec<User>> {
    let pods = session.pods.all();
    let mut users = Vec::new();
    for uid in uids {
        let pod = pods.iter().find(|it| it.metadata.uid.as_ref() == Some(uid));
        let user = User::of(cri, uid.clone(), pod.map(|it| &**it)).await?;
        ensure!(
            !user.is_running || user.pause.is_none() || session.agent.pauses.has_processes(uid),
            "pod {} cannot be paused, since it is not in the kubelet's cgroup: give it the annotation {PRE_HOOK}",
            user.name
        );
        users.push(user);
    }
    Ok(users)
}

/// Runs `work` between the pods' hooks. The post hooks run whatever has happened before.
async fn with_hooks<T>(
    session: &Session<'_>,
    cri: &Cri,
    users: &[User],
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let post_hooks = Vec::from_iter(users.iter().filter_map(|it| it.post_hook.clone()));
    hooks::owe(&session.agent.work_dir, &post_hooks)?;
    let mut result = async {
        for hook in users.iter().filter_map(|it| it.pre_hook.as_ref()) {
            hook.run(cri).await?;
        }
        session.while_connected(work).await
    }
    .await;
    for hook in &post_hooks {
        let done = hook.run(cri).await;
        result = result.and_then(|value| done.map(|()| value));
    }
    hooks::owe(&session.agent.work_dir, &[])?;
    result
}

/// Runs the pass that becomes the backup. Also returns for how long pods were paused.
async fn last_pass(
    session: &Session<'_>,
    members: &[Member<'_>],
    users: &[User],
) -> anyhow::Result<(Vec<Parent>, Duration)> {
    let gates = Vec::from_iter(members.iter().map(|_| Gate::default()));
    let is_live = users.iter().any(|it| it.pause.is_none());
    let passes = try_join_all(members.iter().zip(&gates).map(|(member, gate)| async move {
        let pass = member.pass(Some(gate.clone()), is_live).await?;
        ensure!(
            gate.open.is_cancelled(),
            "this release of restic read the files before the pods were paused"
        );
        Ok(pass)
    }));
    let pausing = async {
        join_all(gates.iter().map(|it| it.waiting.cancelled())).await;
        let paused = Vec::from_iter(users.iter().filter(|it| it.pause.is_some()));
        let began = Instant::now();
        let _paused = session
            .agent
            .pauses
            .pause(paused.iter().map(|it| it.uid.clone()).collect())
            .await?;
        gates.iter().for_each(|it| it.open.cancel());
        let finished = join_all(gates.iter().map(|it| it.finished.cancelled()));
        let Some((limit, user)) = paused
            .iter()
            .filter_map(|it| Some((it.pause?, &it.name)))
            .min()
        else {
            return Ok(Duration::ZERO);
        };
        tokio::time::timeout(limit, finished).await.ok().with_context(|| {
            format!(
                "pod {user} was paused for {limit:?}, and its changed files were not read by then: raise its annotation \
                 {PAUSE}, or give it {PRE_HOOK}"
            )
        })?;
        Ok(began.elapsed())
    };
    tokio::try_join!(passes, pausing)
}

/// Groups the positions of sets that overlap, directly or through others.
fn connected(sets: impl Iterator<Item = BTreeSet<String>>) -> Vec<Vec<usize>> {
    let mut groups: Vec<(BTreeSet<String>, Vec<usize>)> = Vec::new();
    for (position, mut set) in sets.enumerate() {
        let mut positions = vec![position];
        for (other, members) in Vec::from_iter(groups.extract_if(.., |it| !it.0.is_disjoint(&set)))
        {
            set.extend(other);
            positions.extend(members);
        }
        groups.push((set, positions));
    }
    groups.into_iter().map(|it| it.1).collect()
}

#[test]
fn volumes_that_share_a_pod_are_one_group() {
    let users = ["a", "", "b", "c", "ab", ""].map(|pods| pods.chars().map(String::from).collect());
    assert_eq!(
        connected(users.into_iter()),
        [vec![1], vec![3], vec![4, 0, 2], vec![5]]
    );
}
