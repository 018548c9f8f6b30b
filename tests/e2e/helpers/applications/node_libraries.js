// Scenarios for Node.js libraries with default settings: node node_libraries.js NAME PORT PORT
const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { promisify } = require('node:util');

const ports = process.argv.slice(3).map(Number);
const at = (index) => ({ host: '127.0.0.1', port: ports[index] });
const nodeRedis = (index) =>
  require('redis')
    .createClient({ socket: at(index) })
    .connect();

async function bullmq() {
  const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
  const queue = new Queue('mail', { connection: at(0) });
  const events = new QueueEvents('mail', { connection: at(1), lastEventId: '0-0' });
  await events.waitUntilReady();
  await queue.add('low', { n: 0 }, { priority: 9 });
  const first = await queue.add('high', { n: 1 }, { priority: 1 });
  const order = [];
  new Worker(
    'mail',
    async (job) => {
      order.push(job.name);
      if (job.name === 'flaky' && job.attemptsMade === 0) throw new Error('once');
      if (job.name === 'parent') return Object.values(await job.getChildrenValues());
      return job.data.n * 2;
    },
    { connection: at(1) },
  );
  assert.equal(await first.waitUntilFinished(events), 2);
  const delayed = await queue.add('delayed', { n: 2 }, { delay: 100 });
  const flaky = await queue.add('flaky', { n: 3 }, { attempts: 2, backoff: 50 });
  const flow = await new FlowProducer({ connection: at(0) }).add({
    name: 'parent',
    queueName: 'mail',
    children: [{ name: 'child', queueName: 'mail', data: { n: 4 } }],
  });
  assert.equal(await delayed.waitUntilFinished(events), 4);
  assert.equal(await flaky.waitUntilFinished(events), 6);
  assert.deepEqual(await flow.job.waitUntilFinished(events), [8]);
  assert.deepEqual(order.slice(0, 2), ['high', 'low']);
  assert.deepEqual(await queue.getJobCounts('completed', 'failed'), { completed: 6, failed: 0 });
  await queue.obliterate({ force: true });
  assert.equal(await queue.getJob(first.id), undefined);
}

async function connectRedis() {
  const { RedisStore } = require('connect-redis');
  const [one, two] = [
    new RedisStore({ client: await nodeRedis(0) }),
    new RedisStore({ client: await nodeRedis(1) }),
  ];
  const call = (store, name, ...args) => promisify(store[name].bind(store))(...args);
  const session = { cookie: { expires: new Date(Date.now() + 600000).toISOString() }, user: 'ada' };
  await call(one, 'set', 'a', session);
  await call(one, 'set', 'b', session);
  await call(two, 'touch', 'a', session);
  assert.deepEqual(await call(two, 'get', 'a'), session);
  assert.equal(await call(two, 'length'), 2);
  await call(two, 'clear');
  assert.equal(await call(one, 'get', 'b'), null);
}

async function rateLimiter() {
  const { RateLimiterRedis } = require('rate-limiter-flexible');
  const Redis = require('ioredis');
  const limiters = [0, 1].map(
    (i) => new RateLimiterRedis({ storeClient: new Redis(at(i)), points: 5, duration: 600 }),
  );
  const tries = await Promise.allSettled(
    [...Array(12).keys()].map((i) => limiters[i % 2].consume('ada')),
  );
  assert.equal(tries.filter((each) => each.status === 'fulfilled').length, 5);
  assert.equal((await limiters[0].get('ada')).consumedPoints, 12);
  assert.equal(await limiters[1].delete('ada'), true);
}

async function socketIo() {
  const { createAdapter } = require('@socket.io/redis-adapter');
  const Redis = require('ioredis');
  const servers = [];
  for (const index of [0, 1]) {
    const web = http.createServer().listen(0, '127.0.0.1');
    await once(web, 'listening');
    const subscriber = new Redis(at(index));
    const io = new (require('socket.io').Server)(web, {
      adapter: createAdapter(new Redis(at(index)), subscriber),
    });
    await subscriber.ping(); // Its subscriptions came first.
    servers.push({ io, port: web.address().port });
  }
  const client = require('socket.io-client').io(`http://127.0.0.1:${servers[1].port}`);
  await once(servers[1].io, 'connection');
  const heard = new Promise((resolve) => client.on('news', resolve));
  servers[0].io.emit('news', { from: 0 });
  assert.deepEqual(await heard, { from: 0 });
  assert.equal((await servers[0].io.fetchSockets()).length, 1);
}

({ bullmq, connectRedis, rateLimiter, socketIo })[process.argv[2]]().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
