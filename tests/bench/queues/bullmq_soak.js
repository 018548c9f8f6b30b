// The BullMQ producer and worker of soak.py. usage: node bullmq_soak.js
//
// SOAK in the environment has the settings as JSON. Prints "added N" for each acknowledged job, and
// "done N" for each that has run. After SIGUSR2 it prints "stopped", and adds no more.
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');

const { ports, username, password, ca, interval_s } = JSON.parse(process.env.SOAK);
const at = (port) => ({
  connection: { host: '127.0.0.1', port, username, password, tls: { ca: readFileSync(ca) } },
});
const report = (error) => console.error(error.message);
let isStopping = false;
process.on('SIGUSR2', () => {
  isStopping = true;
});

async function run({ data, attemptsMade }) {
  if (data.number % 10 === 0 && attemptsMade === 0) {
    throw new Error('every tenth job needs a retry');
  }
  console.log(`done ${data.number}`);
}

async function produce() {
  const streams = { events: { maxLen: 1000 } };
  const queue = new Queue('soak', { ...at(ports[1]), streams }).on('error', report);
  for (let number = 0; !isStopping; number++) {
    const options = { removeOnComplete: 100, attempts: 3, delay: number % 7 ? 0 : 2000 };
    const added = queue
      .add('job', { number }, options)
      .then(() => console.log(`added ${number}`), report);
    await Promise.all([added, sleep(interval_s * 1000)]);
  }
  console.log('stopped');
}

new Worker('soak', run, { ...at(ports[2]), concurrency: 4 }).on('error', report);
produce();
