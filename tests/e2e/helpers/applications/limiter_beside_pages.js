// A page cache and a rate limiter in one database: node limiter_beside_pages.js PORT DATABASE
//
// It starts with the commands that such an application sends to Redis. It then caches PAGES new
// pages, and after each fourth one CLIENTS clients make a request. At the end it prints how many
// requests of each client the limiter has allowed. Any error of a command ends the program.
const { randomBytes } = require('node:crypto');
const Redis = require('ioredis');
const { RateLimiterRedis } = require('rate-limiter-flexible');

const PAGES = 1000;
const PAGE_SIZE = 250_000;
const CLIENTS = 16;
const LIMIT = 50;

async function main() {
  const [port, db] = process.argv.slice(2).map(Number);
  const redis = new Redis({ host: '127.0.0.1', port, db });
  await redis.config('SET', 'maxmemory', '64mb');
  await redis.config('SET', 'maxmemory-policy', 'allkeys-lru');
  const limiter = new RateLimiterRedis({ storeClient: redis, points: LIMIT, duration: 3600 });
  const allowed = Array(CLIENTS).fill(0);
  const request = (client) =>
    limiter.consume(`client${client}`).then(
      () => allowed[client]++,
      (refusal) => {
        if (refusal instanceof Error) throw refusal;
      },
    );
  for (let page = 0; page < PAGES; page += 4) {
    await Promise.all(
      [0, 1, 2, 3].map((i) => redis.set(`page:${page + i}`, randomBytes(PAGE_SIZE), 'EX', 3600)),
    );
    await Promise.all(allowed.map((_, client) => request(client)));
  }
  console.log(JSON.stringify({ limit: LIMIT, allowed }));
  redis.disconnect();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
