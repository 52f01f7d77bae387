/** Compares the waits in the journal with the causes that a real application reports. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { JournalResponse, JournalStep, MemberView } from '../../../src/admin/views.ts';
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
/** A receiver counts as silent 2.5 s after its heartbeat was due. */
const LATE_MS = 4_000;
/** A member on the handover interval of 300 ms sends a heartbeat in this time, also on a busy machine. */
const HURRIED_MS = 3_000;
/** The heartbeat that begins a step shows in the group's state within this time. */
const COMMIT_MS = 500;

/** The group's members at some time between `fromMs` and `toMs`. */
type Sample = {
  readonly fromMs: number;
  readonly toMs: number;
  readonly members: readonly MemberView[];
};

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

/** Whether consecutive samples show that an instance's only member has sent a heartbeat between them. */
function showHeartbeat(samples: readonly Sample[], name: string, rollout: Rollout): boolean {
  const members = samples.map((sample) => rollout.membersOf(name, sample.members)[0]);
  const states = members.map((member) => JSON.stringify([member?.memberEpoch, member?.hurried]));
  const spanMs = (samples.at(-1)?.fromMs ?? 0) - (samples[0]?.toMs ?? 0);
  return new Set(states).size > 1 || (members[0]?.hurried === true && spanMs > HURRIED_MS);
}

/** Adds an instance whose JVM keeps pausing, and compares the steps with the others' heartbeats. */
async function scaleOutToLateReceiver(
  app: DirectApplication,
  gateway: Coordinator,
  rollout: Rollout,
) {
  const name = await rollout.start({ epoch: 0, isKillable: true }, 'i9');
  const { client } = rollout.hostOf(name).cluster;
  await app.group('the join', ({ members }) => rollout.membersOf(name, members).length > 0);
  const samples: Sample[] = [];
  for (let pauses = 0; pauses < 6; pauses++)
    for (const [signal, durationMs] of [
      ['SIGSTOP', LATE_MS],
      ['SIGCONT', 500],
    ] as const) {
      client.signal(signal);
      for (const endMs = Date.now() + durationMs; Date.now() < endMs; await sleep(50)) {
        const fromMs = Date.now();
        const { members } = await app.group('its state', () => true);
        samples.push({ fromMs, toMs: Date.now(), members });
      }
    }
  await app.settled(4);
  const steps = await readSteps(app, gateway, 'the steps');
  let checked = 0;
  for (const [index, step] of steps.entries()) {
    const endMs = steps[index + 1]?.atMs ?? step.atMs;
    const during = samples.filter(
      ({ fromMs, toMs }) => fromMs > step.atMs + COMMIT_MS && toMs < endMs,
    );
    const awaited = step.waits?.find((wait) => wait.includes('next heartbeat of')) ?? '';
    for (const punctual of ['i1', 'i2', 'i3']) {
      if (during.length === 0 || !awaited.includes(`${app.id}-${punctual}`)) continue;
      checked++;
      expect(showHeartbeat(during, punctual, rollout), formatJournal([step])).to.equal(false);
    }
  }
  expect(checked, 'the steps that await a heartbeat').to.be.above(0);
  await rollout.retire(name);
  await app.settled(3);
}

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
  title:
    'names the cause of each wait with a late receiver and a busy one, in a scale-out and after a kill',
  options: OPTIONS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway, { options: OPTIONS });
    try {
      await app.createTopics();
      await app.feed(2 * TASKS);
      await Promise.all([1, 2, 3].map(() => rollout.start({ epoch: 0 })));
      await app.settled(3);
      await app.progresses();
      for (const phase of [scaleOutToLateReceiver, drainToBusyReceiver, scaleOut, killAndReplace])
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
