import { expect } from 'chai';
import { errorOf } from '../../support/machines/group-fixture.ts';
import {
  IN,
  type Part,
  reads,
  repartitions,
  STATIC,
  stores,
  UpdateFixture,
} from '../../support/machines/update-fixture.ts';

const RENAMED = 'it drops log and adds log2. If a store was renamed, it starts empty';
const UNREAD = 'it no longer reads r1, in which another version may have left records';
const [LOG, LOG2] = [stores(IN, 'log'), stores(IN, 'log2')];

function doubtOf({ coordinator }: UpdateFixture): string | undefined {
  return coordinator.entry.transient.updates.doubt?.text;
}

function doubtAfterJoin(fixture: UpdateFixture, epoch: number, parts: Part[]) {
  expect(errorOf(fixture.joinWith('F', epoch, parts))).to.equal('NONE');
  return doubtOf(fixture);
}

function afterCanary(old: Part[], canary: Part[]): UpdateFixture {
  const fixture = new UpdateFixture(...old);
  fixture.joinWith('C', 1, canary);
  fixture.leave('C');
  fixture.heartbeat('A');
  fixture.coordinator.failOver();
  return fixture;
}

describe('the warning about a doubtful change of the topology', () => {
  const table = (name: string) => [stores(reads('in', 'in2'), name)];

  for (const epoch of [1, 2]) {
    it(`compares a fix of epoch ${epoch} with the withdrawn canary`, () => {
      const doubt = doubtAfterJoin(afterCanary([IN], table('log')), epoch, table('log2'));
      expect(doubt).to.equal(`compared with epoch 1, ${RENAMED}`);
    });
  }

  it("is not given for a fix that keeps the canary's names", () => {
    expect(doubtAfterJoin(afterCanary([IN], table('log')), 1, table('log'))).to.equal(undefined);
  });

  it('compares a full stop with the withdrawn canary', () => {
    const fixture = afterCanary([IN], table('log'));
    fixture.leave('A');
    expect(doubtAfterJoin(fixture, 0, table('log2'))).to.equal(`compared with epoch 1, ${RENAMED}`);
  });

  it('covers a store that one rollout removes, and the next adds under another name', () => {
    const fixture = new UpdateFixture(...table('log'));
    fixture.joinWith('B', 1, [IN]);
    fixture.leave('A');
    expect(doubtAfterJoin(fixture, 2, table('log2'))).to.equal(`compared with epoch 0, ${RENAMED}`);
  });

  it('covers a refused update that takes over while the last old member is away', () => {
    const fixture = new UpdateFixture();
    const shifted = [stores(IN, 's-0000000002')];
    fixture.joinWith('A', 0, [stores(IN, 's-0000000001')], STATIC);
    expect(errorOf(fixture.joinWith('F', 1, shifted))).to.equal('STREAMS_INVALID_TOPOLOGY');
    fixture.leave('A', { ...STATIC, memberEpoch: -2 });
    expect(doubtAfterJoin(fixture, 1, shifted)).to.include(
      'drops s-0000000001 and adds s-0000000002',
    );
  });

  for (const epoch of [0, 1, 7]) {
    it(`has every doubt when an empty group takes epoch ${epoch}`, () => {
      const [writer = IN, reader = IN] = repartitions('r1');
      const fixture = new UpdateFixture(stores(writer, 'log'), reader);
      fixture.leave('A');
      expect(doubtAfterJoin(fixture, epoch, [LOG2])).to.equal(`${RENAMED}. Also, ${UNREAD}`);
    });
  }

  it('names every generated name that may have shifted', () => {
    const kept = ['a-0000000001', 'b-0000000002'];
    const fixture = new UpdateFixture(stores(IN, ...kept, 'a-0000000003'));
    expect(doubtAfterJoin(fixture, 1, [stores(IN, ...kept, 'b-0000000004')])).to.include(
      'empty. Also, it drops a-0000000003, adds b-0000000004 and keeps a-0000000001, b-0000000002.',
    );
  });

  it('states a doubt once if several topologies raise it', () => {
    const fixture = new UpdateFixture(LOG);
    fixture.joinWith('B', 1, table('log'));
    expect(doubtAfterJoin(fixture, 2, [LOG2])).to.equal(RENAMED);
  });

  for (const leaving of [['C'], ['A', 'C']]) {
    it(`covers the return from a renamed store after ${leaving.join(' and ')} left`, () => {
      const fixture = new UpdateFixture(LOG);
      fixture.joinWith('C', 1, [LOG2]);
      for (const name of leaving) fixture.leave(name);
      const text =
        'it drops log2 and adds log. If a store was renamed, it lacks the records in between';
      expect(doubtAfterJoin(fixture, 0, [LOG])).to.equal(text);
      expect(fixture.journal).to.include(`The return to topology epoch 0 may lose state: ${text}`);
    });
  }
});
