#!/usr/bin/env node
import { EventEmitter, on, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { PassThrough } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import * as k8s from '@kubernetes/client-node';

const pod = process.env.POD;
const configs = [];
for (const path of process.argv.slice(2)) {
  const config = new k8s.KubeConfig();
  config.loadFromFile(path);
  const nodes = await config.makeApiClient(k8s.CoreV1Api).listNode();
  console.log('nodes', ...nodes.items.map((it) => it.metadata.name));
  configs.push(config);
}

const [config] = configs;
const maps = await config.makeApiClient(k8s.CoreV1Api).listNamespacedConfigMap({ namespace: 'default' });
const emitter = new EventEmitter();
const events = on(emitter, 'event');
await new k8s.Watch(config).watch(
  '/api/v1/namespaces/default/configmaps',
  { resourceVersion: maps.metadata.resourceVersion },
  (type, object) => emitter.emit('event', type, object.data.value),
  (error) => emitter.emit('error', error),
);
for (const value of '12') {
  const note = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'note', namespace: 'default' }, data: { value } };
  await k8s.KubernetesObjectApi.makeApiClient(config)
    .patch(note, undefined, undefined, 'client', false, k8s.PatchStrategy.ServerSideApply);
  console.log(...(await events.next()).value);
}

async function execute(script, stdin = null) {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const printed = Promise.all([buffer(stdout), text(stderr)]);
  const status = await new Promise((resolve, reject) => {
    new k8s.Exec(config).exec('default', pod, 'web', ['sh', '-c', script], stdout, stderr, stdin, false, resolve).catch(reject);
  });
  return [...(await printed), status.details?.causes[0].message];
}

console.log('exec', (await execute('printf out; printf err >&2; exit 3')).join(' '));
const [sent, stdin] = [readFileSync('sent'), new PassThrough()];
stdin.write(sent);
await execute(`head -c ${sent.length} > copy`, stdin);
writeFileSync('received', (await execute('cat copy'))[0]);

const [request, response] = [new PassThrough(), new PassThrough()];
const page = text(response);
const socket = await new k8s.PortForward(config).portForward('default', pod, [8080], response, null, request);
request.write('GET / HTTP/1.0\r\n\r\n');
await once(socket, 'close');
response.end();
console.log('forward', (await page).trim().split('\n').at(-1));
process.exit();
