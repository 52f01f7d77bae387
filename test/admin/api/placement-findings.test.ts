import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { tasksView } from '../../../src/admin/api/views/tasks.ts';
import { handoverView } from '../../../src/admin/dependencies.ts';
import { requireGroup } from '../../../src/admin/route.ts';
import { stateView } from '../../../src/admin/views.ts';
import { RecordedGroup } from '../../history/recorded-group.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';

async function withStandbys(): Promise<RecordedGroup> {
  const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
  for (const n of [1, 2]) await group.join(n);
  await group.run(30, { lag: 0 });
  return group;
}

/** Lets the members heartbeat. Only the replicas of orders-3 are behind. */
async function run(group: RecordedGroup, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await group.harness.clock.advance(1_000);
    for (const [n, member] of group.members)
      await group.send(n, member.offsetReport(n === 3 ? 50_000 : 0));
  }
}

function findings(group: RecordedGroup, wanted: string): string[] {
  return overviewOf(group)
    .diagnosis.findings.filter(({ kind }) => kind === wanted)
    .map(({ severity, text }) => `[${severity}] ${text}`);
}

describe('the views of placement decisions', () => {
  it('show kept standbys, and warn when a replacement stalls', async () => {
    const group = await withStandbys();
    await group.join(3);
    await run(group, 10);
    const view = requireGroup('g', dependenciesOf(group));
    const { keptStandbys } = runToCompletion(
      stateView(handoverView(view, dependenciesOf(group))),
    ).pending;
    const { tasks } = runToCompletion(tasksView(view, group.harness.settings));
    expect(keptStandbys).not.to.be.empty;
    expect(
      tasks.flatMap(({ task, keptStandby }) => (keptStandby ? [[task, keptStandby.lag]] : [])),
    ).to.deep.equal(keptStandbys.map(({ task }) => [task, 50_000]));
    expect(findings(group, 'keptStandby').join()).to.match(
      /^\[info\] \d standbys are kept on orders-.* until their replacements have caught up \(\d+,000 records behind\)$/,
    );
    await run(group, 180);
    expect(findings(group, 'keptStandby').join()).to.match(
      /^\[warning\] .* no progress for 3 min$/,
    );
    await group.run(30, { lag: 0 });
    expect(overviewOf(group).severity).to.equal('ok');
  });

  it('say why a task goes to another member than its target owner', async () => {
    const group = await withStandbys();
    await group.join(3);
    await run(group, 10);
    await group.stop(1);
    await group.send(3, {});
    expect(findings(group, 'interimOwner').join()).to.match(
      /^\[info\] \d tasks? go(es)? to orders-2-t1 for now, where a caught-up replica could resume processing at once$/,
    );
  });
});
