// Properties of the console's codecs. They need no browser.

import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import {
  type Bytes,
  display,
  fromEscaped,
  fromPercent,
  toEscaped,
  toPercent,
} from "../src/api/bytes";
import { countOf, parseMetrics, quantile, subtract } from "../src/api/metrics";

/** `samples` are random bytes, in base64. */
export function bytesRoundTrip(samples: string[]): void {
  for (const base64 of samples) {
    const buffer = Buffer.from(base64, "base64");
    const bytes: Bytes = isUtf8(buffer) ? buffer.toString() : { base64 };
    assert.deepEqual(fromEscaped(toEscaped(bytes)), bytes);
    assert.deepEqual(fromEscaped(toEscaped(bytes, true)), bytes);
    assert.deepEqual(fromPercent(toPercent(bytes)), bytes);
    assert.doesNotMatch(display(bytes), /[\p{Cc}\u202e\ufeff]/u);
  }
  assert.throws(() => fromEscaped("a\\q"), /backslash/);
}

export function percentiles(): void {
  const page = (fast: number, slow: number) =>
    ["get", "nothing"]
      .flatMap((op) =>
        Object.entries({ "0.001": fast, "0.01": fast + slow, "+Inf": fast + slow }).map(
          ([le, count]) =>
            `quorate_request_seconds_bucket{op="${op}",level="one",le="${le}"} ${count}`,
        ),
      )
      .join("\n");
  const before = parseMetrics(page(1000, 0)).requests;
  const since = subtract(parseMetrics(page(1050, 50)).requests, before);
  assert.equal(countOf(since), 100);
  assert.equal(quantile(since, 0.5), 0.001);
  assert.equal(quantile(since, 0.75)?.toFixed(4), "0.0055");
  assert.equal(quantile(subtract(before, before), 0.99), null);
}
