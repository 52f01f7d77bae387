/** Runs a real application through a fault or a harmless event, and compares the diagnosis with its own reports. */

import { expect } from 'chai';
import { FATAL_FAULTS, isFaulty, type VerdictCase } from '../../../lag/verdict-cases.ts';
import type { Application } from '../application.ts';
import { playFatalFault } from './fatal-faults.ts';
import { playFault } from './faults.ts';
import { playHarmless } from './harmless-events.ts';
import { FEED, type Specifics, type VerdictResult, VerdictRun } from './verdict-run.ts';

const OLD_RECORDS = 5_000;

/** Runs a case beside other applications. A fatal fault would have to advance their server's clock. */
export async function playVerdictCase(
  verdictCase: VerdictCase & Specifics,
  app: Application,
): Promise<void> {
  const run = new VerdictRun(verdictCase, app, () => expect.fail('The clock is shared'));
  await play(run).finally(() => run.stopEvent());
}

export async function play(run: VerdictRun): Promise<VerdictResult> {
  const { app } = run;
  const { event } = run.case;
  const partitions = event === 'backlog' || event === 'rollingRestart' ? 4 : 2;
  await app.createTopics({
    [app.input]: partitions,
    [`${app.id}-side`]: partitions,
    [app.output]: 1,
  });
  if (event === 'quietInput') await app.produce(OLD_RECORDS, { topic: `${app.id}-side` });
  if (event === 'hangOnFirstRecord') {
    await app.produce(200);
    await run.start({ blocked: 'processor' });
    await app.isBlocked();
  } else if (run.case.fedPartitions === 0) {
    await run.start();
    await app.running();
  } else {
    if (event === 'deletedInput') await app.produce(10, { topic: `${app.id}-side` });
    await run.start();
    await run.feed(FEED.perSecond);
    await run.healthyUntil('the first commit', async () => {
      const lag = await run.get<{ total: { committedAtMs: unknown } }>(`api/lag?group=${app.id}`);
      return typeof lag?.total.committedAtMs === 'number' && (await run.processed()) > 0;
    });
  }
  if (FATAL_FAULTS.some((fault) => fault === event)) return playFatalFault(run);
  return isFaulty(run.case) ? playFault(run) : playHarmless(run);
}
