import { expect } from 'chai';
import type { AssignorPort, RuntimeMetrics } from '../../../actors/ports.ts';
import { Jobs, type RunCallback } from '../../../actors/shard/jobs.ts';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import type { RunProblem } from '../../../machines/model/assignment.ts';
import { newGroup, newMember } from '../../../machines/model/empty.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { readRoles } from '../../support/warmup/refiner.ts';

const ids = Array.from({ length: 450 }, (_, index) => `m${index}`);
const group = {
  ...newGroup('G'),
  members: PersistentMap.from(ids.map((id) => [id, newMember(id)] as const)),
};
const result = {
  memberIds: ids,
  installed: ids.map(() => undefined),
  targets: ids.map((_, index) => readRoles(`0:[${index}]|[]|[]`)),
  unassigned: [],
};

/** A clock that counts yields to the event loop. */
class CountingClock extends ManualClock {
  yields = 0;

  override soon(callback: () => void): void {
    this.yields++;
    super.soon(callback);
  }
}

/** Executes one run and returns its outcomes, its metric labels and the number of yields. */
async function run(assign: AssignorPort['assign']) {
  const clock = new CountingClock();
  const counted: string[] = [];
  const metrics = {
    assignmentRun: (outcome: string) => void counted.push(outcome),
  } as unknown as RuntimeMetrics;
  const assignor = { assign, prepare() {}, forget() {} };
  const jobs = new Jobs({ assignor, clock, deadlineMs: 1_000, metrics });
  const outcomes: Parameters<RunCallback>[0][] = [];
  const problem = { group } as RunProblem;
  jobs.start(
    { incarnation: 1, run: 7, groupEpoch: 2, problem },
    (outcome) => void outcomes.push(outcome),
  );
  expect(jobs.inFlight).to.equal(1);
  await clock.settle();
  expect(jobs.inFlight).to.equal(0);
  return { outcomes, counted, yields: clock.yields };
}

describe('Jobs', () => {
  it('returns a result with a prepared target, yielding while it prepares it', async () => {
    const { outcomes, counted, yields } = await run(() => Promise.resolve(result));
    expect(counted).to.deep.equal(['assigned']);
    expect(outcomes).to.have.length(1);
    const [outcome] = outcomes;
    expect(outcome?.kind === 'assigned' && outcome.prepared?.records.length).to.equal(ids.length);
    expect(yields).to.be.greaterThan(2);
  });

  it('reports one failure when the assignor or the target preparation fails', async () => {
    const reject = () => Promise.reject(new Error('too late'));
    const broken = { ...result, targets: undefined as unknown as typeof result.targets };
    for (const assign of [reject, () => Promise.resolve(broken)]) {
      const { outcomes, counted } = await run(assign);
      expect(counted).to.deep.equal(['failed']);
      expect(outcomes.map(({ kind, run: number }) => [kind, number])).to.deep.equal([
        ['failed', 7],
      ]);
    }
  });
});
