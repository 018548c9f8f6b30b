// A BullMQ queue that survives the loss of any one node.
//
//   node bullmq.js work          runs jobs and prints the number of each
//   node bullmq.js add COUNT     adds jobs and prints the number of each acknowledged one
//
// NODES lists the nodes. With only one, the client connects to it as to any Redis server.
const { Queue, Worker } = require('bullmq');

const nodes = (process.env.NODES || '127.0.0.1:7483,127.0.0.1:7493,127.0.0.1:7503')
  .split(',')
  .map((node) => ({ host: node.split(':')[0], port: Number(node.split(':')[1]) }));
const connection = nodes.length > 1 ? { sentinels: nodes, name: 'mymaster' } : nodes[0];
const report = (error) => console.error(error.message);

async function add(count) {
  const queue = new Queue('example', { connection }).on('error', report);
  for (let number = 0; number < count; number++) {
    await queue
      .add('print', { number }, { removeOnComplete: true })
      .then(() => console.log(number), report);
  }
  await queue.close();
}

if (process.argv[2] === 'add') {
  add(Number(process.argv[3]));
} else {
  new Worker('example', async (job) => console.log(job.data.number), {
    connection,
    concurrency: 10,
  }).on('error', report);
}
