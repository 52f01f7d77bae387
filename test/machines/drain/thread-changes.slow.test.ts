import { expect } from 'chai';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';

const FAR_BEHIND = 19_000;

/** Instance `a` drains while `B` warms up. A member's name ends with its thread number. */
class DrainingInstance extends DrainFixture {
  readonly #isStatic: boolean;

  constructor(threads: readonly string[], { isStatic = false } = {}) {
    super({ in: 4, topology: 'T', settings: { numWarmupReplicas: 2 } });
    this.#isStatic = isStatic;
    for (const name of threads) this.startThread(name);
    this.run(...threads).join('B');
    this.drain('pA');
    this.runWithLag(FAR_BEHIND, ...threads, 'B');
  }

  get state(): string {
    return this.progress('pA').state;
  }

  startThread(name: string, clientId = 'a'): void {
    this.clientIds.set(name, `${clientId}-StreamThread-${name.slice(-1)}-consumer`);
    this.join(name, { processId: 'pA', with: { instanceId: this.#instanceIdOf(name) } });
  }

  stopThread(name: string): void {
    this.leave(name, {
      memberEpoch: this.#isStatic ? -2 : -1,
      instanceId: this.#instanceIdOf(name),
    });
  }

  /** Lets the sessions of all other members expire, and checks where the tasks end up. */
  expectOutcome(state: 'safe' | 'notDraining', ...threads: string[]): void {
    this.advance(46_000, 'told', ...threads, 'B');
    expect(this.run(...threads, 'B').state).to.equal(state);
    expect(this.activeOf('B') === '0:[0-3]').to.equal(state === 'safe');
    expect(this.marked).to.deep.equal(state === 'safe' ? [...threads].sort() : []);
    expect(this.group.drainDepartures.size).to.equal(0);
  }

  #instanceIdOf(name: string): string | null {
    return this.#isStatic ? `a-${name.slice(-1)}` : null;
  }
}

type Replacement = (instance: DrainingInstance, failed: string, next: string) => void;

const ORDERS: Readonly<Record<string, Replacement>> = {
  'joins first': (instance, failed, next) => {
    instance.startThread(next);
    instance.stopThread(failed);
  },
  'joins after the leave': (instance, failed, next) => {
    instance.stopThread(failed);
    instance.startThread(next);
  },
  'joins before a failover and the leave': (instance, failed, next) => {
    instance.startThread(next);
    instance.coordinator.failOver();
    instance.stopThread(failed);
  },
  'joins after the leave and a failover': (instance, failed, next) => {
    instance.stopThread(failed);
    instance.coordinator.failOver();
    instance.startThread(next);
  },
};

describe('a drain of a process whose threads change', () => {
  for (const [order, replace] of Object.entries(ORDERS)) {
    for (const isStatic of [false, true]) {
      it(`continues if a ${isStatic ? 'static' : 'dynamic'} replacement ${order}`, () => {
        const instance = new DrainingInstance(['x1'], { isStatic });
        replace(instance, 'x1', 'y2');
        expect(instance.draining).to.deep.equal(['pA']);
        instance.expectOutcome('safe', 'y2');
      });
    }

    it(`continues if a replacement gets the number 1 and ${order}`, () => {
      const instance = new DrainingInstance(['x2']);
      replace(instance, 'x2', 'y1');
      instance.expectOutcome('safe', 'y1');
    });

    it(`ends with a restart after a replacement that ${order}`, () => {
      const instance = new DrainingInstance(['x1']);
      replace(instance, 'x1', 'y2');
      instance.run('y2', 'B').stopThread('y2');
      instance.startThread('z1');
      expect(instance.state).to.equal('notDraining');
      instance.expectOutcome('notDraining', 'z1');
    });
  }

  it('continues if an outage loses the leave, or delays the join', () => {
    for (const isLeaveLost of [true, false]) {
      const instance = new DrainingInstance(['x1']);
      if (!isLeaveLost) instance.stopThread('x1');
      instance.coordinator.failOver();
      instance.advance(20_000, 'told', 'B');
      instance.startThread('y2');
      instance.expectOutcome('safe', 'y2');
    }
  });

  it('continues through alternating replacements, with its original expiry', () => {
    const instance = new DrainingInstance(['w1']);
    const { expiresAtMs } = instance.progress('pA');
    for (const [failed, next] of [
      ['w1', 'x2'],
      ['x2', 'y1'],
      ['y1', 'z2'],
    ] as const) {
      instance.startThread(next);
      instance.stopThread(failed);
      instance.advance(1_000, 'told', next, 'B');
    }
    expect(instance.progress('pA').expiresAtMs).to.equal(expiresAtMs);
    instance.expectOutcome('safe', 'z2');
  });

  it('continues if a thread is added, and the original one is removed or hangs', () => {
    for (const isRemoved of [true, false]) {
      const instance = new DrainingInstance(['x2']);
      instance.startThread('y1');
      instance.runWithLag(FAR_BEHIND, 'x2', 'y1', 'B');
      if (isRemoved) instance.stopThread('x2');
      instance.expectOutcome('safe', 'y1');
    }
  });

  it('continues if all threads are replaced at once', () => {
    const instance = new DrainingInstance(['x1', 'x2']);
    for (const name of ['x1', 'x2']) instance.stopThread(name);
    for (const name of ['y4', 'y3']) instance.startThread(name);
    instance.expectOutcome('safe', 'y3', 'y4');
  });

  it('continues if the only thread rejoins after its session has expired', () => {
    const instance = new DrainingInstance(['x1']);
    instance.advance(50_000, 'told', 'B');
    expect(instance.state).to.equal('left');
    instance.startThread('x1');
    instance.expectOutcome('safe', 'x1');
  });

  it('is not revived by a replacement after an undo', () => {
    const instance = new DrainingInstance(['x1', 'x2']);
    instance.stopThread('x1');
    instance.undrain('pA');
    instance.stopThread('x2');
    instance.startThread('y3');
    instance.expectOutcome('notDraining', 'y3');
  });

  it('leaves no record behind when the group is deleted', () => {
    const instance = new DrainingInstance(['x1']);
    instance.stopThread('x1');
    instance.leave('B');
    instance.deleteGroup();
    const marks = instance.coordinator.log.filter(({ type }) => type === 'drainMark');
    expect(marks.at(-1)).to.include({ memberId: 'x1', value: null });
  });

  const restarts = [
    [['x1'], ['y1']],
    [
      ['x1', 'x2'],
      ['y2', 'y1'],
    ],
    [['x1', 'x2'], ['y1']],
    [['x1'], ['y2', 'y1']],
    [
      ['x2', 'x3'],
      ['y1', 'y2'],
    ],
    [['x2'], ['y1']],
  ] as const;
  for (const [before, after] of restarts) {
    for (const stop of ['a shutdown', 'a crash', 'a shutdown of static members']) {
      it(`ends if threads ${after} start after ${stop} of ${before}`, () => {
        const instance = new DrainingInstance(before, { isStatic: stop.includes('static') });
        if (stop !== 'a crash') for (const name of before) instance.stopThread(name);
        instance.advance(2_000, 'told', 'B');
        for (const name of after) instance.startThread(name);
        if (stop === 'a shutdown') expect(instance.state).to.equal('notDraining');
        instance.expectOutcome('notDraining', ...after);
      });
    }
  }

  it('ends if the process restarts under another client id', () => {
    const instance = new DrainingInstance(['x1']);
    instance.stopThread('x1');
    instance.startThread('y2', 'renamed');
    instance.expectOutcome('notDraining', 'y2');
  });

  it('ends although a request of the last run arrives after the restart', () => {
    const instance = new DrainingInstance(['x1']);
    instance.startThread('y1');
    instance.heartbeat('x1');
    instance.stopThread('x1');
    instance.expectOutcome('notDraining', 'y1');
  });
});
