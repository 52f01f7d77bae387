/**
 * Compares the journal of three failures with the files in `timelines/`, which show how the takeover rules
 * work together. `TRACE_UPDATE=1` rewrites those files.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { freeze } from '../../support/actors/takeover-group.ts';
import { uuidOf } from '../../support/actors/threaded-group.ts';
import { startWriting } from '../../support/actors/writing-group.ts';

const FOLDER = join(process.cwd(), 'test/actors/takeover/timelines');
const HEADER = `# Processes a, b and c have one member each, and share 12 tasks with one standby.
# The takeover timeout is 4 s, and the heartbeat interval is 1 s.
# Below each step are the journal's lines about membership and the moves of active tasks.`;
const MEMBERSHIP = /but stays|was removed|returned after| joined/;

type Group = Awaited<ReturnType<typeof startWriting>>;
type Step = readonly [comment: string, durationMs: number, act?: (group: Group) => unknown];

const freezeA = (group: Group) => freeze(group, 'a1');

const TIMELINES: Record<string, readonly Step[]> = {
  'frozen-host': [
    [
      'The host of a freezes, and closes no connection. Nothing happens before the timeout.',
      3_900,
      freezeA,
    ],
    [
      'The others are heard and nothing else explains the silence, so the standbys take over.',
      2_100,
    ],
  ],
  'lost-zone': [
    [
      'A zone fails with a and a broker. A live client could be silent too, so a stays.',
      8_000,
      async (group) => {
        await freezeA(group);
        group.cluster.isBrokerDown = true;
      },
    ],
    [
      'The cluster has replaced the broker. Clients get one timeout to reconnect.',
      3_000,
      ({ cluster }) => (cluster.isBrokerDown = false),
    ],
    ['The changelogs of b and c have grown meanwhile, and those of a have not.', 3_000],
  ],
  'false-removal': [
    ['Process a begins a garbage collection of 6 s, which looks like a failure.', 6_000, freezeA],
    [
      'It rejoins with the same member id, so it was alive. Its timeout doubles.',
      10_000,
      (group) => group.add('a1'),
    ],
    [
      'The next garbage collection of 6 s costs it no task.',
      10_000,
      async (group) => group.clock.after(6_000, await freezeA(group)),
    ],
    [
      'It then fails for good, and is removed after 8 s instead of its session of 45 s.',
      10_000,
      freezeA,
    ],
  ],
};

async function play(steps: readonly Step[]): Promise<string> {
  const group = await startWriting({ settings: { numStandbyReplicas: 1 } });
  const startMs = group.clock.nowMs();
  const time = (atMs: number) => `${((atMs - startMs) / 1_000).toFixed(1)} s`;
  const blocks = [HEADER];
  for (const [comment, durationMs, act] of steps) {
    const [fromMs, { length }] = [group.clock.nowMs(), group.entries];
    await act?.(group);
    await group.run(durationMs);
    const lines = group.entries
      .slice(length)
      .flatMap(({ atMs, because, events = [] }) =>
        [
          ...because.filter((line) => MEMBERSHIP.test(line)),
          ...events
            .filter((event) => event.type === 'tasksMoved')
            .map(
              ({ tasks, from, to }) => `${tasks.join(', ')}: ${from?.memberId} -> ${to.memberId}`,
            ),
        ].map((line) => `${time(atMs).padStart(6)}  ${line.replaceAll(uuidOf('a'), 'a')}`),
      );
    const period = `from ${time(fromMs)} to ${time(fromMs + durationMs)}`;
    blocks.push([`# ${comment}`, period, '----', lines.join('\n') || 'nothing'].join('\n'));
  }
  return `${blocks.join('\n\n')}\n`;
}

describe('the journal of a takeover', () => {
  for (const [name, steps] of Object.entries(TIMELINES)) {
    it(`follows the timeline ${name}`, async () => {
      const [path, played] = [join(FOLDER, `${name}.txt`), await play(steps)];
      if (process.env['TRACE_UPDATE'] === '1') writeFileSync(path, played);
      else expect(played).to.equal(readFileSync(path, 'utf8'));
    });
  }
});
