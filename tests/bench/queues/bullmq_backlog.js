// Builds or removes a BullMQ backlog. usage: node bullmq_backlog.js PORT STEP JOBS
//
// STEP is add, drain, clean or obliterate. Each removal is one script, and must leave no job.
const { Queue } = require('bullmq');

const [port, step, jobs] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(port) };
const queue = new Queue('transactional-email-notifications', { connection });
const BATCH = 1000;

const steps = {
  async add() {
    for (let first = 0; first < Number(jobs); first += BATCH) {
      const job = (_, i) => ({ name: 'mail', data: { to: first + i } });
      await queue.addBulk(Array.from({ length: BATCH }, job));
    }
  },
  drain: () => queue.drain(),
  clean: () => queue.clean(0, 0, 'wait'),
  obliterate: () => queue.obliterate({ count: Number(jobs) + 1 }),
};

async function main() {
  await steps[step]();
  const left = await queue.getWaitingCount();
  if (left !== (step === 'add' ? Number(jobs) : 0)) {
    throw new Error(`${left} jobs are waiting after ${step}`);
  }
  await queue.close();
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
