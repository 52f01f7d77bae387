/** Compares the waits in the journal with the causes that a real application reports. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { JournalResponse, JournalStep } from '../../../src/admin/views.ts';
import { formatJournal } from '../../../src/cli/output/journal.ts';
import type { Coordinator, DirectApplication } from '../../support/direct/direct-application.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Rollout, WAIT } from './rollout.ts';
import type { Scenario } from './scenarios.ts';

const TASKS = 6;
const OPTIONS = { tasks: TASKS };
/** Each task exceeds the default acceptable recovery lag. */
const STATE = { count: TASKS * 15_000, keys: 6_000, keyPrefix: 'state', now: true };
const OBSERVED_MS = 5_000;

function readSteps(
  { id }: DirectApplication,
  { admin }: Coordinator,
  description: string,
  accepts: (steps: readonly JournalStep[]) => boolean = () => true,
): Promise<readonly JournalStep[]> {
  const url = `http://${admin}/groups/${id}/journal?limit=1000&include=waits`;
  return waitForResponse<JournalResponse>(description, url, ({ entries }) => accepts(entries)).then(
    ({ entries }) => entries,
  );
}

/** Expects the group to wait first of all for this instance, and to go on doing so. */
async function expectCause(
  app: DirectApplication,
  coordinator: Coordinator,
  name: string,
  reason: RegExp,
): Promise<void> {
  const isCause = (step: JournalStep | undefined) => {
    const [first = ''] = step?.waits ?? [];
    const named = first.match(new RegExp(`${app.id}-i\\d`, 'g')) ?? [];
    return reason.test(first) && named.join() === `${app.id}-${name}`;
  };
  const before = await readSteps(app, coordinator, `${reason}`, (steps) => isCause(steps.at(-1)));
  await sleep(OBSERVED_MS);
  const later = (await readSteps(app, coordinator, 'the steps')).slice(before.length - 1);
  for (const { waits = [] } of later)
    expect(waits.filter((wait) => reason.test(wait)).join()).to.include(`${app.id}-${name}`);
}

/** An instance says so when one of its threads has stopped at its option `blocked`. */
const isBlocked = (host: DirectApplication) =>
  waitFor('a blocked thread', () => host.events('blocked')[0], WAIT);

async function drainToBusyReceiver(app: DirectApplication, gateway: Coordinator, rollout: Rollout) {
  await app.update('i3', { blocked: 'processor' });
  await isBlocked(app);
  // The first drain gives the receiver an assignment that it cannot apply.
  const drains = [rollout.drain(['i1'])];
  await app.group('a task for the busy instance', ({ members }) =>
    rollout
      .membersOf('i3', members)
      .some(({ assigned }) => assigned.active.length + assigned.warmup.length > TASKS / 3),
  );
  drains.push(rollout.drain(['i2']));
  const drained = Promise.all(drains);
  try {
    await expectCause(app, gateway, 'i3', /is busy or silent|not acknowledged/);
  } finally {
    await app.update('i3', { blocked: '' });
    await drained;
  }
  await Promise.all(['i1', 'i2'].map((name) => rollout.close(name)));
  await app.settled(1);
}

async function scaleOut(app: DirectApplication, gateway: Coordinator, rollout: Rollout) {
  // The digest waits for the output to end.
  await app.feed(0);
  await app.cluster.client.call('produce', { topic: app.input, ...STATE });
  await app.digest(STATE.count);
  await rollout.start({ epoch: 0, isKillable: true, options: { blocked: 'standbys' } });
  await isBlocked(rollout.hostOf('i4'));
  await expectCause(app, gateway, 'i4', /warming up/);
  await rollout.hostOf('i4').update('i4', { blocked: '' });
  await app.settled(2);
}

async function killAndReplace(app: DirectApplication, gateway: Coordinator, rollout: Rollout) {
  await rollout.kill('i4');
  await rollout.start({ epoch: 0 });
  await expectCause(app, gateway, 'i4', /closed its connections|missed a heartbeat/);
  await app.group('the removal', ({ members }) => rollout.membersOf('i4', members).length === 0);
  await app.settled(2);
}

export const REPLAY_WAITS: Scenario = {
  id: 'waits',
  title: 'names the cause of each wait in a drain to a busy receiver, a scale-out and a kill',
  options: OPTIONS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway, { options: OPTIONS });
    try {
      await app.createTopics();
      await app.feed(2 * TASKS);
      await Promise.all([1, 2, 3].map(() => rollout.start({ epoch: 0 })));
      await app.settled(3);
      await app.progresses();
      for (const phase of [drainToBusyReceiver, scaleOut, killAndReplace])
        await phase(app, gateway, rollout);
      // A step's waits last until the next step, so the steps cover every second.
      const steps = await readSteps(app, gateway, 'the steps');
      // Several processes whose tasks stay the same are not named.
      const explained = new RegExp(`${app.id}-i\\d|yet to reach the new epoch`);
      const unexplained = steps.filter(
        ({ state, waits = [] }) => state === 'Reconciling' && !explained.test(waits.join()),
      );
      expect(formatJournal(unexplained)).to.equal('');
    } finally {
      await rollout.stop();
      console.log(formatJournal(await readSteps(app, gateway, 'the steps')));
    }
  },
};
