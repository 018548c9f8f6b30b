// Sends 20 rounds of three requests that change nothing to the port in the first argument.
const assert = require('node:assert/strict');
const Redis = require('ioredis');

async function main() {
  const client = new Redis(Number(process.argv[2]), '127.0.0.1');
  const lua = "return redis.call('hget', KEYS[1], 'f')";
  client.defineCommand('lookup', { numberOfKeys: 1, lua });
  const replies = async (multi) => (await multi.exec()).map(([error, reply]) => error ?? reply);
  await client.hset('results', 'f', 'v');
  for (let round = 0; round < 20; round++) {
    assert.deepEqual(await replies(client.multi().hget('results', 'f').hlen('results')), ['v', 1]);
    const poll = client.multi().hexists('results', 'g').hget('results', 'g').hdel('results', 'g');
    assert.deepEqual(await replies(poll), [0, null, 0]);
    assert.equal(await client.lookup('results'), 'v');
  }
  client.disconnect();
}

main();
