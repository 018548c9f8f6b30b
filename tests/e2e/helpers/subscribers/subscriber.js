// valkey-glide or ioredis for subscribers_test.py, which describes the arguments and the output.
'use strict';
const fs = require('node:fs');
const {setTimeout: sleep} = require('node:timers/promises');

const {library, port, ca, username, password, keys} = JSON.parse(process.argv[2]);
const host = '127.0.0.1';
const onMessage = (message) => console.log(`message ${message}`);

// Each subscribes, and returns the client for commands.
const libraries = {
    'valkey-glide': () => {
        const {GlideClient, GlideClientConfiguration} = require('@valkey/valkey-glide');
        const {Exact} = GlideClientConfiguration.PubSubChannelModes;
        return GlideClient.createClient({
            addresses: [{host, port}],
            requestTimeout: 20000,
            connectionBackoff: {numberOfRetries: 2, factor: 100, exponentBase: 2},
            useTLS: Boolean(ca),
            credentials: username && {username, password},
            advancedConfiguration: {
                connectionTimeout: 20000,
                tlsAdvancedConfiguration: ca && {rootCertificates: fs.readFileSync(ca)},
            },
            pubsubSubscriptions: {
                channelsAndPatterns: {[Exact]: new Set(['news'])},
                callback: ({message}) => onMessage(message),
            },
        });
    },
    'ioredis': async () => {
        const Redis = require('ioredis');
        const connect = () => new Redis({
            host, port, username, password, tls: ca && {ca: fs.readFileSync(ca)},
            retryStrategy: () => 200, maxRetriesPerRequest: null,
        }).on('error', (error) => {
            // Socket errors have a code, and a refused command is named.
            if (!error.code && !error.command) {
                console.log(`fault ${error.message}`);
            }
        });
        const subscriber = connect().on('message', (_, message) => onMessage(message));
        await subscriber.subscribe('news');
        return subscriber.options.protocol === 3 ? subscriber : connect();
    },
};

async function readForever(client, key) {
    for (;;) {
        try {
            console.log(`read ${key} ${await client.getex(key)}`);
        } catch (error) {
            console.log(`error ${error.message}`);
            await sleep(100);
        }
    }
}

libraries[library]().then((client) => keys.forEach((key) => readForever(client, key)));
