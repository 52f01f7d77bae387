import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { examineTasks } from '../../../machines/takeover/task-protection.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';

const CHANGELOG = 'app-store-changelog';
const LARGE = 20_000n;
const SMALL = 10_000n;
const FAR_BEHIND = 19_000;

/** A group whose hung members send heartbeats, but report nothing and confirm no revocation. */
class HangingGroup extends DrainFixture {
  hung = ['A'];
  readonly #sizes: readonly (bigint | 'unknown')[];

  constructor(sizes: readonly (bigint | 'unknown')[], names = ['A'], numStandbyReplicas = 0) {
    const settings = { numWarmupReplicas: 2, numStandbyReplicas };
    super({ topology: 'T', in: sizes.length, settings });
    this.#sizes = sizes;
    this.start(...names);
    this.coordinator.changelogSizes = NOT_MEASURED;
  }

  /** Runs for 30 s, which outlasts a measurement. Returns the last answer to each hung member. */
  answersAfter(lag: number, ...healthy: readonly string[]): readonly boolean[] {
    let answers: readonly boolean[] = [];
    for (let second = 0; second < 30; second++) {
      this.coordinator.advance(1_000);
      for (const name of healthy)
        this.heartbeat(name, 'told', { with: this.member(name).offsetReport(lag) });
      answers = this.hung.map((name) => {
        this.heartbeat(name);
        const answer = isProtected(this, `p${name}`);
        this.#measure();
        return answer;
      });
    }
    return answers;
  }

  get revoking(): string {
    return writeTasks(this.group.members.get('A')?.pendingRevocation.active ?? []);
  }

  #measure(): void {
    const { coordinator } = this;
    const sizes = coordinator.changelogQuery?.partitions.map(
      ({ partition }) => [partition, this.#sizes[partition] ?? 0n] as const,
    );
    if (sizes === undefined) return;
    coordinator.changelogQuery = undefined;
    coordinator.changelogSizes = {
      measuredAtMs: coordinator.nowMs,
      byTopic: new Map([[CHANGELOG, new Map(sizes)]]),
      endOffsets: new Map([[CHANGELOG, new Map(sizes.map(([partition]) => [partition, LARGE]))]]),
    };
  }
}

function isProtected({ coordinator }: DrainFixture, value: string): boolean {
  const selectors = [{ kind: 'processId', value }] as const;
  const request = { groupId: GROUP_ID, selectors, checksProtection: true };
  const decision = decideDrain(coordinator.existingEntry, request, coordinator.context());
  coordinator.execute(decision);
  const { reply } = decision;
  if (reply.kind !== 'response' || reply.value.kind !== 'accepted') expect.fail('Not accepted');
  return reply.value.isProtected === true;
}

describe('the remaining tasks of a hung process', () => {
  it('are protected at once if they are stateless', () => {
    expect(isProtected(new DrainFixture().start('A', 'B'), 'pA')).to.equal(true);
  });

  it('are protected once a large task has warmed up behind the revocation of a small one', () => {
    const group = new HangingGroup([SMALL, LARGE]);
    group.join('B');
    expect(group.answersAfter(FAR_BEHIND, 'B')).to.deep.equal([false]);
    expect(group.revoking).to.equal('0:[0]');
    expect(group.answersAfter(0, 'B')).to.deep.equal([true]);
  });

  it('include a task that is being revoked, whose replica must stay caught up', () => {
    const group = new HangingGroup([LARGE]);
    group.join('B');
    expect([group.answersAfter(0, 'B'), group.revoking]).to.deep.equal([[true], '0:[0]']);
    expect(group.answersAfter(FAR_BEHIND, 'B')).to.deep.equal([false]);
  });

  it('are not protected by the replica of a silent process', () => {
    const group = new HangingGroup([LARGE]);
    group.join('B');
    expect([group.answersAfter(0, 'B'), group.answersAfter(0)]).to.deep.equal([[true], [false]]);
  });

  it('are not protected by the standby of another draining process', () => {
    const group = new HangingGroup([LARGE, LARGE], ['A', 'B'], 1);
    group.join('C');
    group.hung = ['A', 'B'];
    group.drain('pA', 'pB');
    expect(group.answersAfter(FAR_BEHIND, 'C')).to.deep.equal([false, false]);
    expect(group.answersAfter(0, 'C')).to.deep.equal([true, true]);
  });

  it('are not taken for small if they cannot be measured', () => {
    const group = new HangingGroup(['unknown']);
    group.join('B');
    expect(group.answersAfter(FAR_BEHIND, 'B')).to.deep.equal([false]);
    expect(group.answersAfter(0, 'B')).to.deep.equal([true]);
  });

  it('are measured by a takeover too, or the two checks would keep replacing their results', () => {
    const group = new HangingGroup([LARGE, LARGE, LARGE], ['A', 'B', 'C'], 1);
    group.drain('pA');
    const { entry } = group.coordinator;
    // A task is missing from the warm-up plan while it is being revoked.
    const transient = { ...entry.transient, cachedRefinement: undefined };
    const builder = new DecisionBuilder({ ...entry, transient }, group.coordinator.context());
    examineTasks(builder, [builder.member('B')], (processId) => processId !== 'pB');
    const { effects } = builder.build({ kind: 'response', value: undefined });
    const measured = effects.flatMap((effect) =>
      effect.type === 'measureChangelogs' ? effect.query.partitions : [],
    );
    expect(measured.map(({ partition }) => partition)).to.have.members(
      ['A', 'B'].flatMap((id) => builder.member(id).assigned.active[0]?.partitions),
    );
  });

  it('are measured together with those of another hung process', () => {
    const group = new HangingGroup([SMALL, SMALL], ['A', 'B']);
    group.join('C');
    group.hung = ['A', 'B'];
    expect(group.answersAfter(FAR_BEHIND, 'C')).to.deep.equal([true, true]);
  });
});
