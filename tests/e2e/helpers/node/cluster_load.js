// A client that lives through what a test does to the cluster.
// usage: node cluster_load.js KIND PORT
// Reads lines "COUNT PREFIX" from stdin. For each it writes and reads back COUNT keys, 8 at a time,
// and prints "RESULT " and JSON: {done, wrong, errors}; `errors` are texts of rejected commands.
// The line "refreshed" waits until ioredis has fetched the slots anew by itself.
'use strict';
const {once} = require('node:events');
const readline = require('node:readline');

const [kind, portText] = process.argv.slice(2);
const port = Number(portText);
const host = '127.0.0.1';

// Each makes {set, get}.
const kinds = {
    'ioredis': async () => {
        const Redis = require('ioredis');
        return new Redis({host, port});
    },
    'ioredis cluster': async () => {
        const {Cluster} = require('ioredis');
        return new Cluster([{host, port}]);
    },
    'ioredis cluster, refreshing': async () => {
        const {Cluster} = require('ioredis');
        return new Cluster([{host, port}], {slotsRefreshInterval: 1000});
    },
    'node-redis': async () => {
        const client = require('redis').createClient({url: `redis://${host}:${port}`});
        client.on('error', () => {});
        await client.connect();
        return client;
    },
    'node-redis cluster': async () => {
        const rootNodes = [{url: `redis://${host}:${port}`}];
        const client = require('redis').createCluster({rootNodes});
        client.on('error', () => {});
        await client.connect();
        return client;
    },
    'valkey-glide': async () => {
        const {GlideClient} = require('@valkey/valkey-glide');
        return GlideClient.createClient({addresses: [{host, port}], requestTimeout: 10000});
    },
    'valkey-glide cluster': async () => {
        const {GlideClusterClient} = require('@valkey/valkey-glide');
        return GlideClusterClient.createClient({addresses: [{host, port}], requestTimeout: 10000});
    },
};

async function run(client, count, prefix) {
    const result = {done: 0, wrong: 0, errors: []};
    let next = 0;
    async function worker() {
        while (next < count) {
            const key = `${prefix}${next++}`;
            try {
                await client.set(key, key);
                result.wrong += String(await client.get(key)) === key ? 0 : 1;
                result.done++;
            } catch (error) {
                result.errors.push(String(error.message));
            }
        }
    }
    await Promise.all(Array.from({length: 8}, worker));
    return result;
}

async function main() {
    const client = await kinds[kind]();
    for await (const line of readline.createInterface({input: process.stdin})) {
        if (line === 'refreshed') {
            await once(client, 'refresh'); // This one may have begun before the line came.
            await once(client, 'refresh');
            console.log('RESULT {}');
            continue;
        }
        const [count, prefix] = line.split(' ');
        console.log(`RESULT ${JSON.stringify(await run(client, Number(count), prefix))}`);
    }
    process.exit(0);
}

main().catch((error) => {
    console.error(error);
    process.exit(1);
});
