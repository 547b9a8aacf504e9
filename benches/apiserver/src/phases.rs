//! Phases of the API server benchmark. They run in sequence on the same servers, and each yields one row.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use http::Method;
use load::drive::{Budget, Outcome};
use load::metric::{Metric, Row};
use load::window::Window;

use crate::client::{Call, Connection};
use crate::drive::closed_loop;
use crate::side::Side;
use crate::{goals, objects, watchers};

/// Clients of the phases that write or read one object.
const WORKERS: usize = 50;
/// Connections these share.
const CONNECTIONS: usize = 5;
/// Clients of the phases that list a part.
const LISTERS: usize = 4;
/// Objects on a page.
const PAGE: u64 = 500;
/// How long the new kind may take until it is served.
const SERVED_WITHIN: Duration = Duration::from_secs(30);

/// How much.
#[derive(Debug, Clone, Copy)]
pub struct Amount {
    /// Objects, each of which is created, replaced and patched once; reads are as many at most.
    pub objects: u64,
    /// The longest that reads go on.
    pub reads: Duration,
    /// Watchers of the collection.
    pub watchers: usize,
    /// Patches that these are told of.
    pub events: u64,
    /// The rest before and after each window.
    pub settle: Duration,
}

/// Runs all phases. What fails ends it; `rows` holds what was measured until then.
///
/// # Errors
/// The servers answer what they should not.
pub async fn run(side: &Side, amount: Amount, rows: &mut Vec<Row>) -> anyhow::Result<()> {
    let pool = side.pool(CONNECTIONS).await?;
    let stage = Stage {
        side,
        pool: &pool,
        amount,
    };
    rows.push(stage.idle().await?);
    stage.serve_kind().await?;
    rows.push(stage.create().await?);
    rows.push(stage.get(goals::GET, "").await?);
    rows.push(stage.get(goals::GET_CACHED, "?resourceVersion=0").await?);
    rows.push(stage.update().await?);
    rows.push(stage.patch().await?);
    rows.push(stage.list(goals::LIST, "", 1, amount.objects).await?);
    let selected = amount.objects.div_ceil(objects::GROUPS);
    let by_label = "?labelSelector=group%3Dg0";
    rows.push(
        stage
            .list(goals::LIST_LABEL, by_label, LISTERS, selected)
            .await?,
    );
    rows.push(stage.pages().await?);
    rows.push(stage.watch().await?);
    Ok(())
}

struct Stage<'a> {
    side: &'a Side,
    pool: &'a [Connection],
    amount: Amount,
}

impl<'a> Stage<'a> {
    async fn window(&self) -> anyhow::Result<Window<'a, Side>> {
        Window::open(self.side, self.amount.settle).await
    }

    /// A row of a failed loop is none.
    async fn close(
        &self,
        window: Window<'a, Side>,
        name: &str,
        outcome: Outcome,
    ) -> anyhow::Result<Row> {
        if let Some(error) = &outcome.error {
            bail!("{name}: {error}");
        }
        window.close(name, outcome).await
    }

    fn all(&self) -> Budget {
        Budget::total(self.amount.objects)
    }

    fn reads(&self) -> Budget {
        Budget {
            total: Some(self.amount.objects),
            time: Some(self.amount.reads),
        }
    }

    async fn idle(&self) -> anyhow::Result<Row> {
        let window = self.window().await?;
        let mut outcome = Outcome::empty();
        outcome.done = self.amount.reads.as_secs().max(1);
        tokio::time::sleep(Duration::from_secs(outcome.done)).await;
        let mut row = window.close(goals::IDLE, outcome).await?;
        row.figures.remove(&Metric::OpsPerSecond);
        let ready = self.side.ready().as_secs_f64() * 1e3;
        row.figures.insert(Metric::ReadyMs, ready);
        Ok(row)
    }

    /// Defines the kind and waits until it can be listed.
    async fn serve_kind(&self) -> anyhow::Result<()> {
        let mut connection = self.pool[0].clone();
        connection.call(&objects::definition()).await?;
        let list = Call::get(objects::COLLECTION);
        let served = async {
            while connection.call(&list).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(SERVED_WITHIN, served)
            .await
            .context("CRD is not served")
    }

    async fn create(&self) -> anyhow::Result<Row> {
        let window = self.window().await?;
        let work = |mut connection: Connection, number, (): ()| async move {
            let body = objects::body(number, None, 0);
            let call = Call::json(Method::POST, objects::COLLECTION, body);
            Ok((connection.call(&call).await?.took, ()))
        };
        let outcome = closed_loop(self.pool, WORKERS, self.all(), work).await;
        self.close(window, goals::CREATE, outcome).await
    }

    async fn get(&self, row: &str, query: &'static str) -> anyhow::Result<Row> {
        let window = self.window().await?;
        let work = move |mut connection: Connection, number, (): ()| async move {
            let call = Call::get(format!("{}{query}", objects::path(number)));
            let reply = connection.call(&call).await?;
            let found = objects::number_in(&reply.body);
            ensure!(found == Some(number), "{found:?} instead of {number}");
            Ok((reply.took, ()))
        };
        let outcome = closed_loop(self.pool, WORKERS, self.reads(), work).await;
        self.close(window, row, outcome).await
    }

    async fn versions(&self) -> anyhow::Result<(String, Vec<String>)> {
        let list = Call::get(objects::COLLECTION);
        objects::versions(&self.pool[0].clone().call(&list).await?.body)
    }

    async fn update(&self) -> anyhow::Result<Row> {
        let versions = Arc::new(self.versions().await?.1);
        let window = self.window().await?;
        let work = move |mut connection: Connection, number: u64, (): ()| {
            let version = versions.get(number as usize).cloned();
            async move {
                let body = objects::body(number, version.as_deref(), 1);
                let call = Call::json(Method::PUT, objects::path(number), body);
                Ok((connection.call(&call).await?.took, ()))
            }
        };
        let outcome = closed_loop(self.pool, WORKERS, self.all(), work).await;
        self.close(window, goals::UPDATE, outcome).await
    }

    async fn patch(&self) -> anyhow::Result<Row> {
        let window = self.window().await?;
        let work = |mut connection: Connection, number, (): ()| async move {
            Ok((connection.call(&objects::patch(number, 2)).await?.took, ()))
        };
        let outcome = closed_loop(self.pool, WORKERS, self.all(), work).await;
        self.close(window, goals::PATCH, outcome).await
    }

    async fn list(
        &self,
        row: &str,
        query: &'static str,
        clients: usize,
        expected: u64,
    ) -> anyhow::Result<Row> {
        let window = self.window().await?;
        let work = move |mut connection: Connection, _, (): ()| async move {
            let call = Call::get(format!("{}{query}", objects::COLLECTION));
            let reply = connection.call(&call).await?;
            let found = objects::count(&reply.body) as u64;
            ensure!(found == expected, "{found} objects instead of {expected}");
            Ok((reply.took, ()))
        };
        let outcome = closed_loop(self.pool, clients, self.reads(), work).await;
        self.close(window, row, outcome).await
    }

    /// Each client goes through all pages, again and again; an operation is a page.
    async fn pages(&self) -> anyhow::Result<Row> {
        let full = PAGE.min(self.amount.objects);
        let window = self.window().await?;
        let work = move |mut connection: Connection, _, next: String| async move {
            let mut path = format!("{}?limit={PAGE}", objects::COLLECTION);
            if !next.is_empty() {
                path = format!("{path}&continue={next}");
            }
            let reply = connection.call(&Call::get(path)).await?;
            let next = objects::text_after(&reply.body, r#""continue":""#).unwrap_or_default();
            let found = objects::count(&reply.body) as u64;
            ensure!(
                found == full || next.is_empty(),
                "{found} objects on a page"
            );
            Ok((reply.took, next.to_owned()))
        };
        let outcome = closed_loop(self.pool, LISTERS, self.reads(), work).await;
        self.close(window, goals::LIST_PAGE, outcome).await
    }

    async fn watch(&self) -> anyhow::Result<Row> {
        let (version, _) = self.versions().await?;
        let watching = watchers::open(self.side, &version, self.amount).await?;
        let window = self.window().await?;
        let outcome = watching.told(self.pool).await?;
        self.close(window, goals::WATCH, outcome).await
    }
}
