// Runs browser steps for tests/e2e/helpers/console_driver.py. It reads a JSON request on each line,
// and writes an answer.

import { createInterface } from "node:readline";
import { close, kill, launch, takeErrors } from "./browser";
import * as codecs from "./codec_steps";
import * as commands from "./command_steps";
import * as keys from "./key_steps";
import * as lab from "./lab_steps";
import * as logic from "./logic_steps";
import * as measures from "./measure_steps";
import * as profiles from "./profile_steps";
import * as raft from "./raft_steps";
import * as safety from "./safety_steps";
import * as users from "./user_steps";
import * as views from "./view_steps";

type Step = (argument: never) => unknown;

const steps: Record<string, Step> = {
  launch,
  kill,
  ...codecs,
  ...commands,
  ...keys,
  ...lab,
  ...logic,
  ...measures,
  ...profiles,
  ...raft,
  ...safety,
  ...users,
  ...views,
};

async function serve(): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const { name, argument, faults } = JSON.parse(line) as {
      name: string;
      argument: never;
      faults: boolean;
    };
    const answer: { result?: unknown; failure?: string } = {};
    try {
      const step = steps[name];
      if (!step) throw new Error(`there is no step ${name}`);
      answer.result = await step(argument);
    } catch (error) {
      answer.failure = error instanceof Error ? error.stack : String(error);
    }
    console.log(JSON.stringify({ ...answer, errors: takeErrors(faults) }));
  }
  await close();
}

void serve();
