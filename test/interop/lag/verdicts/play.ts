/** Runs a real application through a fault or a harmless event, and compares the diagnosis with its own reports. */

import {
  FATAL_FAULTS,
  isFaulty,
  isOneOf,
  LOSSES,
  ROOT_CAUSES,
  type VerdictCase,
  type VerdictEvent,
} from '../../../lag/verdict-cases.ts';
import type { Application } from '../application.ts';
import { COMPACTED } from '../lag-scenarios.ts';
import { playFatalFault } from './fatal-faults.ts';
import { playFault } from './faults.ts';
import { playHarmless } from './harmless-events.ts';
import { playLoss } from './losses.ts';
import { playRootCause } from './root-causes.ts';
import { FEED, PASSWORD, type Specifics, type VerdictResult, VerdictRun } from './verdict-run.ts';

const OLD_RECORDS = 5_000;
/** Enough for each of two tasks to need a warm-up. */
const STATE_KEYS = 24_000;
const INPUT_CONFIGS: Partial<Record<VerdictEvent, object>> = {
  compactedInput: COMPACTED,
  expiredRecords: { 'retention.ms': 60_000 },
};

/** Runs a case beside other applications. It cannot advance their server's clock or change their cluster. */
export async function playVerdictCase(
  verdictCase: VerdictCase & Specifics,
  app: Application,
): Promise<void> {
  const run = new VerdictRun(verdictCase, app);
  await play(run).finally(() => run.stopEvent());
}

export async function play(run: VerdictRun): Promise<VerdictResult> {
  const { app } = run;
  const { event } = run.case;
  const partitions = event === 'backlog' || event === 'rollingRestart' ? 4 : 2;
  await app.createTopics({ [app.input]: partitions }, INPUT_CONFIGS[event]);
  await app.createTopics({ [`${app.id}-side`]: partitions, [app.output]: 1 });
  // The application's first start is a part of this event.
  if (event === 'newGroupOnOldTopic') return playHarmless(run);
  if (event === 'rejectedPassword') await run.environment.setPassword(app.id, PASSWORD);
  if (event === 'unopenableStore') await app.produce(STATE_KEYS, { keys: STATE_KEYS });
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
  if (isOneOf(event, LOSSES)) return playLoss(run);
  if (isOneOf(event, ROOT_CAUSES)) return playRootCause(run);
  if (isOneOf(event, FATAL_FAULTS)) return playFatalFault(run);
  return isFaulty(run.case) ? playFault(run) : playHarmless(run);
}
