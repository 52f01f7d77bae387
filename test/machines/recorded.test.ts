import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { RecordedTrace } from '../support/traces/recorded-trace.ts';
import { playRecorded, reasonToSkip } from '../support/traces/recorded-trace.ts';

const FOLDER = join(process.cwd(), 'test', 'recorded');

/** Replays exchanges recorded from Apache Kafka against the decision functions, without I/O. */
for (const part of ['coordination', 'topology']) {
  describe(`recorded responses, ${part} (profile kafka)`, () => {
    for (const file of readdirSync(join(FOLDER, part)).sort()) {
      const trace = JSON.parse(readFileSync(join(FOLDER, part, file), 'utf8')) as RecordedTrace;
      if (reasonToSkip(trace) !== undefined) continue;
      it(`${trace.name}: ${trace.title}`, async () => {
        expect(await playRecorded(trace)).to.deep.equal([]);
      });
    }
  });
}
