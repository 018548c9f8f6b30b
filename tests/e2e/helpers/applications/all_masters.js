// Asks all masters as each cluster library does, and prints "RESULT " and JSON by library.
// usage: node all_masters.js '{"port": ..., "ca": ..., "username": ..., "password": ...}'
'use strict';
const fs = require('node:fs');

const {port, ca: caPath, username, password} = JSON.parse(process.argv[2]);
const ca = caPath && fs.readFileSync(caPath);
const host = '127.0.0.1';
const LIBRARY = "#!lua name=demo\nredis.register_function('one', function() return 1 end)";

// For libraries that leave the loop over the masters to the application.
async function joinMasters(masters, scan) {
    const result = {size: 0, keys: [], scanned: []};
    for (const master of masters) {
        result.size += await (master.dbSize ? master.dbSize() : master.dbsize());
        result.keys.push(...await master.keys('*'));
        for await (const page of scan(master)) {
            result.scanned.push(...page);
        }
    }
    return result;
}

const libraries = {
    'ioredis': async () => {
        const {Cluster} = require('ioredis');
        const client = new Cluster([{host, port}], {
            slotsRefreshTimeout: 20000, redisOptions: {username, password, tls: ca && {ca}},
        });
        await client.get('key:1');
        return joinMasters(client.nodes('master'), (master) => master.scanStream());
    },
    'node-redis': async () => {
        const client = require('redis').createCluster({
            rootNodes: [{socket: {host, port}}],
            defaults: {username, password, socket: {tls: Boolean(ca), ca, connectTimeout: 20000}},
        });
        await client.connect();
        const masters = await Promise.all(client.masters.map((node) => client.nodeClient(node)));
        return joinMasters(masters, (master) => master.scanIterator());
    },
    'valkey-glide': async () => {
        const {ClusterScanCursor, GlideClusterClient} = require('@valkey/valkey-glide');
        const client = await GlideClusterClient.createClient({
            addresses: [{host, port}], requestTimeout: 20000, useTLS: Boolean(ca),
            credentials: username && {username, password},
            advancedConfiguration: {
                connectionTimeout: 20000, tlsAdvancedConfiguration: ca && {rootCertificates: ca},
            },
        });
        await client.functionLoad(LIBRARY);
        await client.fcall('one', ['key:1'], []);
        await client.functionDelete('demo');
        const scanned = [];
        for (let cursor = new ClusterScanCursor(), page; !cursor.isFinished();) {
            [cursor, page] = await client.scan(cursor);
            scanned.push(...page);
        }
        const keys = await client.customCommand(['KEYS', '*']);
        return {size: await client.dbsize(), keys, scanned};
    },
};

async function main() {
    const results = {};
    for (const [name, ask] of Object.entries(libraries)) {
        results[name] = await ask();
    }
    process.stdout.write(`RESULT ${JSON.stringify(results)}\n`, () => process.exit(0));
}

main();
