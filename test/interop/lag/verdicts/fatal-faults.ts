/** The faults that end a thread or an instance, and must still be named ten minutes later. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding } from '../../../../src/admin/api/types.ts';
import { WARNING_DUE_MS } from '../../../lag/verdict-cases.ts';
import { waitFor } from '../../../support/wait-for.ts';
import {
  HOLD_MS,
  POLL_MS,
  SETTLE_MAX_MS,
  type VerdictResult,
  type VerdictRun,
} from './verdict-run.ts';

export async function playFatalFault(run: VerdictRun): Promise<VerdictResult> {
  const { namesCause, repair } = await beginFatalFault(run);
  const startMs = Date.now();
  let warnings: readonly Finding[] = [];
  const waitUntil = (description: string, timeoutMs: number, isDone: () => Promise<boolean>) =>
    waitFor(description, isDone, {
      timeoutMs,
      pause: () => sleep(POLL_MS),
      details: () => warnings.map(({ text, advice }) => `${text}. ${advice}`).join('\n'),
    });
  const isNamed = async () => {
    warnings = await run.warnings();
    return warnings.some(namesCause);
  };
  await waitUntil('the cause', WARNING_DUE_MS, isNamed);
  const warnedAfterMs = Date.now() - startMs;
  const { event } = run.case;
  const isEmpty = async () => (await run.overview())?.state === 'Empty';
  if (event !== 'badRecordAndNewThreads')
    await waitUntil('the application to die', SETTLE_MAX_MS, isEmpty);
  expect(run.exceptions(), 'uncaught exceptions').to.be.above(0);
  await run.environment.passTenMinutes();
  await sleep(HOLD_MS);
  const texts = async () => (await run.warnings()).map(({ text }) => text).join('; ');
  expect(await isNamed(), `the cause after ten minutes, in "${await texts()}"`).to.equal(true);
  await run.recover(repair);
  return { warnedAfterMs, kinds: warnings.map(({ kind }) => kind) };
}

async function beginFatalFault(run: VerdictRun) {
  const { app } = run;
  const { event } = run.case;
  const restart = async (...names: string[]) => {
    for (const name of names) await app.close(name);
    await run.start({ poison: 'none' });
  };
  if (event === 'deletedOutput') {
    // A transactional producer that knows the topic never gives a batch up.
    const { isExactlyOnce } = run.case;
    if (isExactlyOnce) await app.close('a');
    await run.call('deleteTopics', { topics: [app.output] });
    if (isExactlyOnce) await run.start();
    return {
      namesCause: ({ text }: Finding) => text.includes(`output topic ${app.output} does not`),
      repair: () => app.createTopics({ [app.output]: 1 }).then(() => restart('a')),
    };
  }
  if (event === 'refusedDeployment') {
    await run.start({ shape: 'windowjoin' }, 'b');
    await waitFor('the refusal', () => run.exceptions() > 0, {
      timeoutMs: SETTLE_MAX_MS,
      pause: () => sleep(POLL_MS),
    });
    // A platform without a readiness check goes on to stop the old instance.
    await app.close('a');
    return {
      namesCause: ({ text }: Finding) =>
        /-b-StreamThread.* got STREAMS_INVALID_TOPOLOGY/.test(text),
      repair: () => restart('b'),
    };
  }
  await run.start({}, 'b');
  await sleep(HOLD_MS);
  await app.produce(1, { value: 'poison', partition: 1 });
  const [, endOffset = 0] = (await run.call('endOffsets', {})) as number[];
  const offsetOfRecord = new RegExp(
    `0_1 at offset (\\d+) in partition 1 of ${app.input}|^0_1 .* partition 1 of ${app.input}, from offset (\\d+)`,
  );
  return {
    namesCause: ({ text, advice }: Finding) => {
      const [, inAdvice, inText] = offsetOfRecord.exec(`${text}. ${advice}`) ?? [];
      return Number(inAdvice ?? inText) < endOffset && /\blog\b/.test(advice ?? '');
    },
    repair: () =>
      event === 'badRecord'
        ? restart('a', 'b')
        : Promise.all(['a', 'b'].map((name) => app.update(name, { poison: 'none' }))),
  };
}
