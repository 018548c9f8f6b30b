// BullMQ jobs per second. usage: node bullmq.js PORT WARM_UP_SECONDS SECONDS JOBS CONCURRENCY
//
// JOBS jobs circulate: each one adds its successor, so no backlog grows and the queue ends empty.
// Prints one line of JSON. TAG in the environment is the prefix of all keys.
const { Queue, Worker } = require('bullmq');

const [port, warmUp, seconds, jobs, concurrency] = process.argv.slice(2).map(Number);
const { QUORATE_USER: username, QUORATE_PASSWORD: password } = process.env;
const connection = { host: '127.0.0.1', port, username, password };
const prefix = process.env.TAG || 'bull';
const counts = { operations: 0, all_operations: 0 };
let from = Infinity;
let circulating = jobs;

function fail(error) {
  console.error(error.message);
  process.exit(1);
}

const queue = new Queue('bench', { connection, prefix }).on('error', fail);
const add = (number) => queue.add('job', { number }, { removeOnComplete: true });
const isOver = () => performance.now() >= from + seconds * 1000;

async function run(job) {
  if (isOver()) {
    return 'last';
  }
  await add(job.data.number + 1);
}

function count(_job, result) {
  counts.all_operations++;
  counts.operations += performance.now() >= from && !isOver();
  if (result === 'last' && --circulating === 0) {
    console.log(JSON.stringify(counts));
    process.exit(0);
  }
}

new Worker('bench', run, { connection, prefix, concurrency })
  .on('completed', count)
  .on('failed', (_job, error) => fail(error))
  .on('error', fail)
  .waitUntilReady()
  .then(() => {
    from = performance.now() + warmUp * 1000;
    return Promise.all(Array.from({ length: jobs }, () => add(0)));
  })
  .catch(fail);
