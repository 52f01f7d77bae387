import { expect } from 'chai';
import { subtopology, topology } from '../../support/machines/topology-samples.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

const WAIT = "control has no partition 2, for which Kafka's client waits forever by default";

/** The fixture's samples list only the partitions of `in`, as those of the tasks from 0_1 on would. */
async function start(isDirect: boolean): Promise<ObservedGroup> {
  const observed = await ObservedGroup.start([]);
  observed.group.isDirect = isDirect;
  observed.group.harness.topics.set('control', 1);
  const merged = topology(subtopology('0', { sourceTopics: ['control', 'in'] }));
  await observed.group.join(1, { topology: merged });
  await pass(observed, 75);
  return observed;
}

describe('diagnosis of inputs with different partition counts', () => {
  it('names the missing partition of a stalled task, and the remedies', async () => {
    const observed = await start(false);
    observed.setLag({ 1: ['stalled', 5], 2: ['stalled', 150], 3: ['keepingUp', 1] });
    expect(observed.findings).to.deep.equal([
      `warning stalledTask: 0_2 on orders-1-t1 has left records uncommitted for at least 90 s and is 150 records behind in partition 2 of in, from offset 0; ${WAIT}; 1 other task is stalled too`,
    ]);
    expect(observed.advice[0]).to.match(/direct mode.* same partition count.* max.task.idle.ms=-1/);
    expect(observed.advice[0]).to.include('auto.offset.reset must be earliest or latest');
    expect(observed.advice[0]).not.to.include('kill');
  });

  it('reports a stalled task that has all its partitions separately', async () => {
    const observed = await start(false);
    observed.setLag({ 0: ['stalled', 5], 2: ['stalled', 150] });
    const partitions = observed.lag.sample('g')?.tasks[0]?.partitions ?? [];
    Object.assign(partitions, { 1: { ...partitions[0], topic: 'control' } });
    const causes = observed.findings.map((text) => [/0_\d/.exec(text)?.[0], text.includes(WAIT)]);
    expect(causes).to.have.deep.members([
      ['0_0', false],
      ['0_2', true],
    ]);
  });

  it("does not take a task for idle because its owner commits the other tasks' records", async () => {
    const observed = await start(false);
    const nowMs = observed.group.harness.clock.nowMs();
    observed.setLag({ 0: ['idle', 0], 2: ['neverCommitted', 150] }, {}, nowMs);
    await pass(observed, 35);
    expect(observed.findings.join())
      .to.match(/^warning neverCommitted: 0_2/)
      .and.include(WAIT);
    expect(observed.advice[0]).to.include('max.task.idle.ms=-1');
  });

  it('names the unread partition of an input that has grown, and not the one with a commit', async () => {
    const observed = await start(false);
    observed.setLag({ 2: ['neverCommitted', 20] });
    const partitions = observed.lag.sample('g')?.tasks[0]?.partitions ?? [];
    const read = { ...partitions[0], committedOffset: 20, records: 0, waiting: 'none' };
    Object.assign(partitions, [read, { ...partitions[0], topic: 'control', waiting: 'skipped' }]);
    expect(observed.findings).to.deep.equal([
      'info neverCommitted: 0_2 on orders-1-t1 has no committed offset and counts as 20 records behind in partition 2 of control',
    ]);
    expect(observed.advice[0]).to.match(/4\.5 without the Java library, restart its instances/);
  });

  it('blames only an earlier Java library', async () => {
    const observed = await start(true);
    observed.setLag({ 2: ['stalled', 150] });
    expect(observed.findings.join()).to.match(/^warning stalledTask: 0_2 .* from offset 0$/);
    expect(observed.advice[0]).to.match(/^Take a thread dump.* older than 0.10.0/);
  });
});
