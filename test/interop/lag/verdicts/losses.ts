/** The faults in which waiting input is deleted from partition 1. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding } from '../../../../src/admin/api/types.ts';
import { becomesFirst, staysFirst } from './first-finding.ts';
import {
  HOLD_MS,
  POLL_MS,
  SAMPLE_MS,
  SETTLE_MAX_MS,
  type VerdictResult,
  type VerdictRun,
} from './verdict-run.ts';

const WAITING_RECORDS = 500;
/** 10 MB, of which a consumer holds only a part in memory. */
const BACKLOG = { records: 10_000, value: 'v'.repeat(1_000), slowMs: 20 };
const TEN_MINUTES_MS = 600_000;
const WARNING_LASTS_MS = 3_600_000;

const isLoss = ({ kind }: Finding) => kind === 'deletedRecords';

export async function playLoss(run: VerdictRun): Promise<VerdictResult> {
  const { app } = run;
  const isRunning = run.case.event === 'deletedWhileSlow';
  const closedAtOffsets = isRunning ? 0 : await run.closeAtEnd();
  const committed = await run.committed();
  if (isRunning) {
    await app.update('a', { slowMs: BACKLOG.slowMs });
    await app.produce(BACKLOG.records, { partition: 1, value: BACKLOG.value });
  } else await app.produce(WAITING_RECORDS, { partition: 1 });
  if (run.case.event !== 'expiredRecords') {
    await sleep(SAMPLE_MS);
    await run.call('deleteRecords', { partition: 1 });
  }
  await run.until('the deletion', async () => (await run.logStart()) > committed);
  const deletedAtMs = Date.now();
  const result = await becomesFirst(run, isLoss);

  await (isRunning ? app.update('a', { slowMs: 0 }) : run.start());
  await app.feed(0);
  await app.produce(10, { partition: 1 });
  const start = await run.logStart();
  while ((await run.committed()) <= start) {
    await staysFirst(run, isLoss, POLL_MS);
    expect(Date.now() - deletedAtMs, 'the time of the next commit').to.be.below(SETTLE_MAX_MS);
  }
  const { text } = (await staysFirst(run, isLoss, HOLD_MS)).findLast(isLoss) ?? expect.fail();
  const missed = (await run.unprocessed()) - closedAtOffsets;
  const plain = text.replace(/(?<=\d),(?=\d)/g, '');
  const reported = Number(/up to (\d+) records may have been deleted unprocessed/.exec(plain)?.[1]);
  expect(missed, 'the records that the application missed').to.be.at.least(WAITING_RECORDS);
  expect(reported, text).to.be.within(missed, start - committed);
  expect(plain).to.include(`partition 1 of ${app.input}`);
  expect(plain).to.include(`offsets ${start - reported} to ${start - 1}`);
  if (run.hasEnvironment) await lastsAnHour(run, deletedAtMs);
  return { ...result, note: `${missed} records missed, up to ${reported} reported` };
}

async function lastsAnHour(run: VerdictRun, deletedAtMs: number): Promise<void> {
  const repairedAtMs = Date.now();
  // Each step of the clock would end the sessions of a running application.
  await run.app.close('a');
  for (let shiftMs = 0; Date.now() + shiftMs < repairedAtMs + WARNING_LASTS_MS;) {
    await run.environment.passTenMinutes();
    shiftMs += TEN_MINUTES_MS;
    await sleep(POLL_MS);
    if (Date.now() + shiftMs + SAMPLE_MS < deletedAtMs + WARNING_LASTS_MS)
      await staysFirst(run, isLoss, POLL_MS);
  }
  await run.until('the end of the warning', async () => !(await run.warnings()).some(isLoss));
}
