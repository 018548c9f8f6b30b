<?php
// phpredis, as any program would use it. usage: client.php alone|cluster PORT RESP PREFIX
// Speaks as tests/e2e/client_programs.py wants it.
[, $mode, $port, $resp, $prefix] = $argv;

function connect($mode, $port)
{
    if ($mode === 'cluster') {
        return new RedisCluster(null, ["127.0.0.1:$port"], 10, 10);
    }
    $client = new Redis();
    $client->connect('127.0.0.1', (int)$port, 10);
    return $client;
}

function check($name, $holds)
{
    try {
        $result = $holds() ? 'ok' : 'wrong';
    } catch (Throwable $problem) {
        $result = get_class($problem) . ': ' . $problem->getMessage();
    }
    echo "check $name " . str_replace("\n", ' ', $result) . "\n";
}

$client = connect($mode, $port);
echo 'version phpredis ' . phpversion('redis') . "\n";
$tag = '{' . $prefix . '}';
check('values', fn() => $client->set("{$tag}a", 'one') && $client->get("{$tag}a") === 'one'
    && $client->get("{$tag}none") === false);
check('binary', function () use ($client, $tag) {
    $bytes = implode('', array_map('chr', range(0, 255)));
    $client->set("{$tag}bytes", $bytes);
    return $client->get("{$tag}bytes") === $bytes;
});
check('pipeline', function () use ($client, $tag, $mode) {
    $pipeline = $mode === 'cluster' ? $client->multi() : $client->multi(Redis::PIPELINE);
    $wanted = [];
    for ($i = 0; $i < 100; $i++) {
        $pipeline->set("{$tag}p$i", $i);
        $pipeline->get("{$tag}p$i");
        array_push($wanted, true, (string)$i);
    }
    return $pipeline->exec() === $wanted;
});
check('transaction', function () use ($client, $tag) {
    $client->del("{$tag}t");
    return $client->multi()->set("{$tag}t", 1)->incr("{$tag}t")->exec() === [true, 2];
});
check('scan', function () use ($client, $tag, $mode) {
    $found = [];
    foreach ($mode === 'cluster' ? $client->_masters() : [null] as $node) {
        $cursor = null;
        do {
            $keys = $node === null ? $client->scan($cursor, "{$tag}p*", 50)
                : $client->scan($cursor, $node, "{$tag}p*", 50);
            $found = array_merge($found, $keys ?: []);
        } while ($cursor != 0);
    }
    return count(array_unique($found)) === 100;
});
check('errors', function () use ($client, $tag) {
    $client->set("{$tag}text", 'abc');
    $client->clearLastError();
    return $client->incr("{$tag}text") === false
        && str_starts_with($client->getLastError(), 'ERR value is not an integer');
});

for ($number = 1; ; $number++) {
    try {
        $client ??= connect($mode, $port);
        $client->clearLastError();
        $done = $client->set("$prefix:$number", $number);
        $why = $client->getLastError();
    } catch (RedisException | RedisClusterException $problem) {
        $done = false;
        $why = get_class($problem) . ': ' . $problem->getMessage();
        if ($mode === 'alone') {
            $client = null; // After a failed reconnection, a Redis object never tries again.
        }
    }
    echo $done ? "acked $number\n" : "failed $number " . str_replace("\n", ' ', (string)$why) . "\n";
    usleep(5000);
}
