/** The faults that need a warning until they are repaired. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding } from '../../../../src/admin/api/types.ts';
import { WARNING_DUE_MS } from '../../../lag/verdict-cases.ts';
import { HOLD_MS, POLL_MS, type VerdictResult, type VerdictRun } from './verdict-run.ts';

export async function playFault(run: VerdictRun): Promise<VerdictResult> {
  const repair = await beginFault(run);
  const [result] = await Promise.all([watchFault(run), run.case.duringFault?.(run.app)]);
  await run.recover(repair);
  return result;
}

async function watchFault(run: VerdictRun): Promise<VerdictResult> {
  const { event, mode, threads } = run.case;
  const startMs = Date.now();
  const cause = expectedCause(run);
  const namesCause = ({ tasks, text }: Finding) =>
    cause?.test(text) ?? tasks.some((task) => task.startsWith('0_'));
  let warnings = await run.warnings();
  while (!warnings.some(namesCause)) {
    const description = `the time with only [${warnings.map(({ text }) => text)}]`;
    expect(Date.now() - startMs, description).to.be.below(WARNING_DUE_MS);
    await sleep(POLL_MS);
    warnings = await run.warnings();
  }
  const warnedAfterMs = Date.now() - startMs;
  const isCounted = event !== 'stop' && cause === undefined;
  const waiting = isCounted ? await run.unprocessed() : 0;
  // The cause must outlast the session of a thread that has failed.
  const holdMs = event === 'deletedInput' || event === 'addedPartitions' ? 3 * HOLD_MS : HOLD_MS;
  const kinds = new Set<string>();
  for (const endMs = Date.now() + holdMs; Date.now() < endMs; await sleep(POLL_MS)) {
    warnings = await run.warnings();
    expect(warnings, 'the warnings while the fault lasts').not.to.be.empty;
    for (const { kind } of warnings) kinds.add(kind);
  }
  if (cause !== undefined) expect(warnings.map(({ text }) => text).join('; ')).to.match(cause);
  // A replaced thread processes records again, so its count shows nothing.
  if (event === 'poison') expect(run.exceptions(), 'uncaught exceptions').to.be.above(1);
  else if (isCounted)
    expect(await run.unprocessed(), 'the records that wait').to.be.at.least(Math.max(1, waiting));
  // With several threads, a replacement may commit other tasks before it fails.
  if (event === 'poison' && mode !== 'classic' && threads === 1)
    expect(kinds).to.include('repeatedRejoin');
  if (event === 'longTransaction') {
    expect(warnings.map(({ kind, tasks }) => `${kind} ${tasks}`)).to.deep.equal([
      'blockedTask 0_1',
    ]);
    expect(await run.scaling()).to.include({ lag: null });
  }
  return { warnedAfterMs, kinds: [...kinds] };
}

/** Returns what a warning must say, unless it only has to name the task. */
function expectedCause(run: VerdictRun): RegExp | undefined {
  const { event, mode } = run.case;
  const isClassic = mode === 'classic';
  switch (event) {
    case 'blockedRestoration':
      return isClassic ? /restor/ : /counts-changelog/;
    case 'deletedInput':
      return /-side\b/;
    case 'addedPartitions':
      return /partitions/;
    case 'pollTimeout':
      return /poll/;
    case 'crashLoop':
      return isClassic ? /has caused \d+ rebalances/ : /assigned \d+ times|rejoin/;
    default:
      return undefined;
  }
}

/** Returns the repair. */
async function beginFault(run: VerdictRun): Promise<() => Promise<unknown>> {
  const { app } = run;
  const update = (options: Record<string, unknown>) => () => app.update('a', options);
  switch (run.case.event) {
    case 'poison':
      // A thread that commits other input between its failures does not count as rejoining.
      await app.feed(0);
      await app.produce(1, { value: 'poison', partition: 1 });
      return update({ poison: 'none' });
    case 'slow':
      await app.update('a', { slowMs: run.case.slowMs ?? 200 });
      await run.feed(20);
      return update({ slowMs: 0 });
    case 'pause':
      await app.update('a', { paused: true });
      return update({ paused: false });
    case 'stop':
      await app.feed(0);
      await app.close('a');
      await app.produce(100);
      return () => run.start();
    case 'longTransaction':
      return openTransaction(run);
    case 'blockedRestoration': {
      await app.close('a');
      const topic = `${app.id}-counts-changelog`;
      // The store reads the value as a count of eight bytes.
      const record = { topic, partition: 0, key: 'other', value: '00000000' };
      await app.produce(1, { ...record, transaction: app.id, open: true });
      await run.start();
      return () => run.call('commitTransaction', { transaction: app.id });
    }
    case 'deletedInput':
      await app.close('a');
      await run.call('deleteTopics', { topics: [`${app.id}-side`] });
      await run.start({ onError: 'client' });
      return () => restartAfter(run, () => app.createTopics({ [`${app.id}-side`]: 2 }));
    case 'addedPartitions': {
      await app.close('a');
      await run.call('addPartitions', { count: 4 });
      await run.start({ onError: 'client' });
      const topic = `${app.id}-${run.case.shape === 'keyed' ? 'counts' : 'windows'}-changelog`;
      return () => restartAfter(run, () => run.call('addPartitions', { topic, count: 4 }));
    }
    case 'crashLoop':
      return crashRepeatedly(run);
    default:
      await app.update('a', { blocked: 'processor' });
      return update({ blocked: null });
  }
}

async function restartAfter(run: VerdictRun, repair: () => Promise<unknown>): Promise<void> {
  await run.app.close('a');
  await repair();
  await run.start();
}

/** Each run has an empty disk, and so a new process id, and fails on a record. Returns the repair. */
async function crashRepeatedly(run: VerdictRun): Promise<() => Promise<unknown>> {
  const { app } = run;
  let isBroken = true;
  await app.close('a');
  await app.produce(1, { value: 'poison', partition: 1 });
  const loop = (async () => {
    for (let attempt = 0; isBroken; attempt++) {
      const failures = run.exceptions();
      const stateDir = join(app.rig.stateDir, `${app.id}-run${attempt}`);
      await run.start({ onError: 'client', stateDir });
      while (isBroken && run.exceptions() === failures) await sleep(POLL_MS);
      await app.close('a');
      await sleep(10_000);
    }
  })();
  run.stopEvent = () => {
    isBroken = false;
    return loop;
  };
  loop.catch(() => {});
  return () => run.stopEvent().then(() => run.start({ poison: 'none' }));
}

/** Leaves only partition 1 with input, all of it behind the transaction. Returns the commit. */
export async function openTransaction(run: VerdictRun): Promise<() => Promise<unknown>> {
  const { app } = run;
  await app.feed(0);
  await app.produce(1, { partition: 1, transaction: app.id, open: true });
  await app.produce(100, { partition: 1 });
  return () => run.call('commitTransaction', { transaction: app.id });
}
