import { readFileSync, writeFileSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { ApplicationCase } from './application-case.ts';
import type { Observation } from './observation.ts';

/** Everything that the judge needs, stored as compressed JSON. */
export type StoredCase = {
  readonly spec: ApplicationCase;
  readonly observations: readonly Observation[];
  /** Why the run itself has failed, which no observation shows. */
  readonly failures?: readonly string[];
  readonly voidReason?: string | undefined;
};

export function writeCase(file: string, stored: StoredCase): void {
  writeFileSync(file, gzipSync(JSON.stringify(stored)));
}

export function readCase(file: string): StoredCase {
  return JSON.parse(gunzipSync(readFileSync(file)).toString());
}
