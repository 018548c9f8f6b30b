"""Compares a cluster with what the clients of a stored one had been told (old_clusters.py)."""
from harness import Error, Resp, encode, equal, wait_until
from helpers.old_clusters import LIMIT_S, summary


def ask(port, database, commands):
    """Repeats all commands while one fails, as it may during an election."""
    def attempt():
        with Resp(port, LIMIT_S) as client:
            client.send(b"".join(encode(*words) for words in [("SELECT", database), *commands]))
            replies = [client.read() for _ in range(len(commands) + 1)]
        for reply in replies:
            if isinstance(reply, Error):
                raise ValueError(reply)
        return replies
    return summary(wait_until(attempt, LIMIT_S, "all commands are answered")[1:])


def read_all(port, facts):
    """Checks every noted read, that there is no other key, and the balances. Returns the replies,
    which tell what became of the writes in doubt."""
    found = {}
    for database in sorted({database for database, _, _ in facts["reads"]}):
        reads = {tuple(words): right for number, words, right in facts["reads"]
                 if number == database}
        *replies, keys = ask(port, database, [*reads, ("KEYS", "*")])
        equal([(words, reply, right) for (words, right), reply in zip(reads.items(), replies)
               if reply not in right][:5], [], f"wrong replies in database {database}")
        present = {words[1] for words, reply in zip(reads, replies) if reply}
        equal(set(keys) ^ present, set(facts["balances"] if database == 0 else ()), "other keys")
        found.update({(database, *words): reply for words, reply in zip(reads, replies)})
    balances = dict(facts["balances"])
    for source, target, amount, counter in facts["transfers"]:
        moved = amount * int(found[0, "GET", counter] or 0)
        balances[source] -= moved
        balances[target] += moved
    equal(ask(port, 0, [("GET", account) for account in balances]),
          [str(balance) for balance in balances.values()], "the balances")
    return found
