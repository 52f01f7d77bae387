import { expect } from 'chai';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';

const SESSION_MS = 45_000;
const REFUSED = { kind: 'refused', reason: 'lastProcess' };

function start(...names: string[]): DrainFixture {
  const settings = { numWarmupReplicas: 2, sessionTimeoutMs: SESSION_MS };
  return new DrainFixture({ topology: 'T', in: 4, settings }).start(...names);
}

describe('a stopping process whose drain is refused because it is the last', () => {
  it('ends the drain that waits for it, and leaves the tasks where they are', () => {
    const fixture = start('A', 'B');
    const before = ['A', 'B'].map((name) => fixture.activeOf(name));
    expect(fixture.stop('pA').outcome.kind).to.equal('progress');
    fixture.runWithLag(19_000, 'A', 'B');
    expect(fixture.stop('pB').outcome).to.include(REFUSED);
    expect(fixture.stop('pA').outcome).to.include(REFUSED);
    fixture.run('A', 'B');
    expect(['A', 'B'].map((name) => fixture.activeOf(name))).to.deep.equal(before);
    expect(fixture.group.holders.warmup.size).to.equal(0);
  });

  it('is marked once, and not by the admin API', () => {
    const fixture = start('A');
    expect(fixture.drain('pA')).to.deep.include({ records: [] });
    expect(fixture.stop('pA').because.join()).to.contain('no other process can take the tasks');
    fixture.coordinator.advance(1_000);
    for (const repeated of [fixture.stop('pA'), fixture.drain('pA')])
      expect(repeated).to.containSubset({ outcome: REFUSED }).and.deep.include({ records: [] });
    expect(fixture.marked).to.deep.equal(['A']);
  });

  it('is not marked after any other refusal', () => {
    const fixture = start('A');
    fixture.coordinator.settings = { ...fixture.coordinator.settings, numWarmupReplicas: 0 };
    const { outcome, records } = fixture.stop('pA');
    expect(outcome).to.include({ reason: 'noWarmups' });
    expect(records).to.deep.equal([]);
  });

  it('keeps its tasks, and shares them as usual after a session timeout', () => {
    const fixture = start('A');
    fixture.stop('pA');
    fixture.advance(SESSION_MS - 1_000, 'told', 'A');
    fixture.coordinator.failOver();
    expect([fixture.marked, fixture.activeOf('A')]).to.deep.equal([['A'], '0:[0-3]']);
    fixture.advance(1_000, 'told', 'A');
    expect([fixture.marked, fixture.activeOf('A')]).to.deep.equal([[], '0:[0-3]']);
    expect(fixture.start('B').run('A', 'B').activeOf('A')).to.equal('0:[0-1]');
  });

  it('gets tasks again after it has drained to a process that joined in time', () => {
    const fixture = start('A');
    fixture.stop('pA');
    fixture.join('B');
    expect(fixture.run('A', 'B').activeOf('A')).to.equal('[]');
    fixture.advance(SESSION_MS, 'told', 'A', 'B');
    expect(fixture.run('A', 'B').activeOf('A')).not.to.equal('[]');
  });

  for (const request of ['stop', 'drain'] as const) {
    it(`stays drained after a later drain has been accepted (${request})`, () => {
      const fixture = start('A');
      fixture.stop('pA');
      fixture.join('B');
      expect(fixture[request]('pA').outcome.kind).to.equal('progress');
      expect(fixture[request]('pA').records).to.deep.equal([]);
      fixture.run('A', 'B').advance(2 * SESSION_MS, 'told', 'A', 'B');
      expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    });
  }

  it('does not shorten a drain that was accepted before', () => {
    const fixture = start('A', 'B');
    fixture.stop('pA');
    fixture.leave('B');
    expect(fixture.stop('pA').outcome).to.include(REFUSED);
    fixture.advance(2 * SESSION_MS, 'told', 'A');
    expect(fixture.marked).to.deep.equal(['A']);
  });

  it('passes the refusal on to a thread that it starts', () => {
    const fixture = start();
    const join = (name: string, thread: number) => {
      fixture.clientIds.set(name, `app-StreamThread-${thread}-consumer`);
      fixture.join(name, { processId: 'p' });
    };
    join('A1', 1);
    fixture.run('A1').stop('p');
    join('A2', 2);
    const { drainMarks } = fixture.run('A1', 'A2').group;
    expect(drainMarks.get('A2'))
      .to.deep.equal(drainMarks.get('A1'))
      .and.include({ isRefused: true });
  });
});
