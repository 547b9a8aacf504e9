// Writes numbers and watches them, while one candidate leads an election and another waits.
const { once } = require("node:events");
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Etcd3 } = require("/opt/node_modules/etcd3");

const connect = () =>
  new Etcd3({
    hosts: process.argv[2].split(","),
    credentials: { rootCertificate: fs.readFileSync("ca.crt") },
    auth: { username: "app", password: "secret" },
  });

const note = (name, line) => fs.appendFileSync(`${name}.log`, `${line}\n`);

async function retry(action) {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      console.log(error.message);
      await sleep(100);
    }
  }
}

const campaign = (name) => connect().election("job").campaign(name).on("elected", () => note("holders", `${name} holds`));

async function main() {
  const client = connect();
  const watcher = await client.watch().prefix("numbers/").create();
  watcher.on("put", (it) => note("events", it.value));
  const first = campaign("first");
  await once(first, "elected");
  campaign("second");
  for (let number = 1; !fs.existsSync("stop"); number++) {
    const key = `numbers/${number}`;
    // The package skips events if it loses a second member while it catches up, so the next fault waits for this one.
    const seen = once(watcher, "put");
    await retry(() => client.if(key, "Create", "==", 0).then(client.put(key).value(number)).commit());
    await seen;
    note("acknowledged", number);
    await sleep(50);
  }
  note("holders", "first releases");
  await first.resign();
  fs.rmSync("stop");
}

main();
