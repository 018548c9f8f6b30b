// Two BullMQ queues: node queues_beside_cache.js CONNECTION_JSON
//
// The jobs of `busy` run at once. Those of `backlog` lie untouched, so a global LRU policy would
// evict them first. After SIGTERM they run too. The program then waits for all acknowledged jobs,
// and prints their number, those that never ran, and the errors that it has seen.
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');

const { ca, ...connection } = JSON.parse(process.argv[2]);
if (ca) connection.tls = { ca: readFileSync(ca) };
const errors = new Set();
const report = (error) => errors.add(error.message);
const acknowledged = [];
const done = new Set();
let isStopping = false;
process.on('SIGTERM', () => {
  isStopping = true;
});

// A job whose worker got no answer in a failover runs again once it counts as stalled.
const work = (name) =>
  new Worker(name, async (job) => done.add(job.data.id), {
    connection,
    concurrency: 10,
    lockDuration: 4000,
    stalledInterval: 1000,
    maxStalledCount: 100,
    runRetryDelay: 200,
  }).on('error', report);

async function main() {
  const queues = ['busy', 'backlog'].map((name) =>
    new Queue(name, { connection }).on('error', report),
  );
  await Promise.all(queues.map((queue) => queue.waitUntilReady()));
  work('busy');
  console.log('ready');
  for (let id = 0; !isStopping; id++) {
    await queues[id % 2]
      .add('job', { id }, { removeOnComplete: true })
      .then(() => acknowledged.push(id), report);
    await sleep(20);
  }
  work('backlog');
  const lost = () => acknowledged.filter((id) => !done.has(id));
  for (let tries = 0; tries < 600 && lost().length > 0; tries++) await sleep(100);
  console.log(JSON.stringify({ count: acknowledged.length, lost: lost(), errors: [...errors] }));
  process.exit(0);
}

main();
