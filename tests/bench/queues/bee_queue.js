// Bee-Queue jobs per second, with the arguments and the output of bullmq.js.
const Queue = require('bee-queue');

const [port, warmUp, seconds, jobs, concurrency] = process.argv.slice(2).map(Number);
const counts = { operations: 0, all_operations: 0 };
let from = Infinity;
let circulating = jobs;

function fail(error) {
  console.error(error.message);
  process.exit(1);
}

const queue = new Queue('bench', { redis: { host: '127.0.0.1', port }, removeOnSuccess: true });
const add = (number) => queue.createJob({ number }).save();
const isOver = () => performance.now() >= from + seconds * 1000;

queue.process(concurrency, async (job) => {
  if (isOver()) {
    return 'last';
  }
  await add(job.data.number + 1);
});

queue
  .on('succeeded', (_job, result) => {
    counts.all_operations++;
    counts.operations += performance.now() >= from && !isOver();
    if (result === 'last' && --circulating === 0) {
      console.log(JSON.stringify(counts));
      process.exit(0);
    }
  })
  .on('failed', (_job, error) => fail(error))
  .on('error', fail)
  .ready()
  .then(() => {
    from = performance.now() + warmUp * 1000;
    return Promise.all(Array.from({ length: jobs }, () => add(0)));
  })
  .catch(fail);
