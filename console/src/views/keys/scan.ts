// One pass of SCAN over a keyspace, in slices of bounded work.

import { type Bytes, display, fromPercent, toPercent } from "../../api/bytes";
import { isError, runCommand, type Target, tryCommands } from "../../api/commands";
import { ringKeyName } from "../../api/ring";
import { encodingOf, keyName } from "../../state/terms";
import { type Entry, entriesBelow, flatEntries, patternOf } from "./prefixes";

const STEP = 2000; // Keys that one SCAN looks at.
const SLICE_MS = 400;

export interface Query {
  text: string; // Percent-encoded.
  isPattern: boolean; // Otherwise it is a prefix.
  type: string;
}

export class Scan {
  /** What has been found, as it is shown. */
  entries: Entry[] = [];
  isDone = false;
  private keys = new Set<string>();
  private exact?: string;
  private cursor = "0";
  private queue: Promise<unknown> = Promise.resolve();

  constructor(private query: Query) {}

  get found(): number {
    return this.keys.size;
  }

  /** Makes the next `fill` begin a new pass, if this one has ended. */
  rewind(): void {
    if (!this.isDone) return;
    this.isDone = false;
    this.keys.clear();
  }

  /** Goes on until it has `wanted` keys, all keys, or has used a slice of time. */
  fill(target: Target, wanted: number): Promise<void> {
    const filled = this.queue.then(() => this.run(target, wanted));
    this.queue = filled.catch(() => {});
    return filled;
  }

  /** The key of exactly the typed name is found without a scan, and comes first. */
  private async findExact(target: Target): Promise<void> {
    const { text, type } = this.query;
    const [found] = await tryCommands(target, [["TYPE", fromPercent(text)]]);
    if (!isError(found) && (type === "" ? found !== "none" : found === type)) {
      this.exact = text;
      this.keys.add(text);
    }
  }

  private async run(target: Target, wanted: number): Promise<void> {
    const { isPattern, type } = this.query;
    // The server cannot match the ring's binary keys against digits.
    const isRing = encodingOf(target.keyspace) === "ring";
    const text = isRing ? "" : this.query.text;
    const matches = (key: Bytes) =>
      !isRing || display(ringKeyName(key)).startsWith(this.query.text);
    const wantsMore = () => !this.isDone && this.found < wanted;
    if (!wantsMore()) return;
    if (this.cursor === "0" && text !== "") await this.findExact(target);
    const filter = [
      ...(text === "" ? [] : ["MATCH", fromPercent(isPattern ? text : patternOf(text))]),
      ...(type === "" ? [] : ["TYPE", type]),
    ];
    for (const until = Date.now() + SLICE_MS; wantsMore() && Date.now() < until; ) {
      const words = ["SCAN", this.cursor, ...filter, "COUNT", STEP];
      const [cursor, keys] = await runCommand<[string, Bytes[]]>(target, ...words);
      for (const key of keys.filter(matches)) this.keys.add(toPercent(key));
      this.cursor = cursor;
      this.isDone = cursor === "0";
    }
    const others = [...this.keys].filter((key) => key !== this.exact);
    this.entries = [
      ...(this.exact === undefined ? [] : [{ name: this.exact }]),
      ...(isPattern || isRing
        ? flatEntries(others, (key) => keyName(target.keyspace, key))
        : entriesBelow(text, others, this.isDone)),
    ];
  }
}
