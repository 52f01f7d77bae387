/** Reads the pauses of single tasks that a stored journal holds, as the timeline shows them. */

import { expect } from 'chai';
import type { Timeline } from '../../src/history/timeline/types.ts';
import type { Server } from './build.ts';
import { shapeOf } from './snapshot.ts';
import { readJournal } from './stored-journal.ts';

/** The period is that of the journal, so that the result does not depend on the store's age. */
export async function readPauses({ get }: Server, groupId: string) {
  const { entries } = await readJournal(get, groupId);
  expect(JSON.stringify(entries)).to.include('"longestPauses"');
  const times = entries.map(({ atMs }) => atMs);
  const period = `from=${Math.min(...times)}&to=${Math.max(...times)}`;
  const timeline = await get<Timeline>(`/api/timeline?group=${groupId}&${period}`);
  const pauses = timeline.rows.flatMap(({ task, parts }) =>
    parts
      .filter(({ kind }) => kind === 'pause')
      .map(({ startMs, endMs, accuracy }) => ({ task, startMs, endMs, accuracy })),
  );
  expect(pauses).not.to.deep.equal([]);
  return { shape: shapeOf(timeline), pauses };
}
