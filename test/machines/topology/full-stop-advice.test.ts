import { expect } from 'chai';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { planReturn } from '../../../machines/topology/topology-return.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const unnamed = (index: number) => `g-KSTREAM-AGGREGATE-STATE-STORE-000000000${index}-changelog`;
const [S1, S5, NAMED] = [unnamed(1), unnamed(5), 'g-counts-changelog'];
const REPARTITION = 'g-keys-repartition';
const ANNOUNCEMENT = 'refused even after a full stop';

function reads(input: string, ...changelogs: string[]): Partial<Subtopology> {
  return { sourceTopics: [input], stateChangelogTopics: changelogs.map((name) => topicInfo(name)) };
}

function app(epoch: number, ...parts: Partial<Subtopology>[]): Topology {
  return { ...topology(...parts.map((part, index) => subtopology(String(index), part))), epoch };
}

function repartitioned(epoch: number, partitions = 0): Topology {
  const repartitionSourceTopics = [{ ...topicInfo(REPARTITION), partitions }];
  const writer = { ...reads('a'), repartitionSinkTopics: [REPARTITION] };
  return app(epoch, writer, { repartitionSourceTopics });
}

function running(old: Topology): GuardedGroup {
  const group = new GuardedGroup();
  group.run(old, 'A');
  return group;
}

describe('Advice that leads to a full stop or a deletion', () => {
  const pair = app(0, reads('a', S1), reads('b', S5));
  const swapped = app(0, reads('b', S1), reads('a', S5));

  for (const [change, old, next] of [
    ['swaps unnamed stores', pair, swapped],
    ['swaps unnamed stores with the next epoch', pair, { ...swapped, epoch: 1 }],
    ['adds an unnamed store beside another', app(0, reads('a', S1)), app(0, reads('a', S1, S5))],
  ] as const) {
    it(`announces the refusal of a version that ${change}, until the loss is accepted`, () => {
      const group = running(old);
      expect(group.start('B', next)).to.include(ANNOUNCEMENT).and.include('accept-loss');
      group.acceptLoss(old === pair ? [S1, S5] : [S1]);
      expect(group.start('B', next))
        .to.match(/stop all instances/i)
        .and.not.include(ANNOUNCEMENT);
      group.stop();
      expect(group.start('B', next)).to.equal(null);
    });
  }

  it('announces no refusal for a named store that changes its subtopology', () => {
    const group = running(app(0, reads('a', NAMED)));
    const next = app(0, reads('b'), reads('a', NAMED));
    expect(group.start('B', next)).to.match(/Stop all instances.*session expires \(45000 ms\)\.$/);
    group.stop();
    expect(group.start('B', next)).to.equal(null);
  });

  it('announces the refusal of a replaced store without its name', () => {
    const group = running(app(0, reads('a', NAMED)));
    const next = app(1, reads('b'), reads('a', 'g-sums-changelog'));
    expect(group.start('B', next))
      .to.include(`${ANNOUNCEMENT}: it drops the store of an existing changelog`)
      .and.not.include(NAMED);
    group.stop();
    expect(group.start('B', next)).to.include(`it drops the store of ${NAMED}`);
  });

  it('has the command that meets a new demand on a changelog', () => {
    const topicConfigs = [{ key: 'min.compaction.lag.ms', value: '2678400000' }];
    const stateChangelogTopics = [{ ...topicInfo(NAMED), topicConfigs }];
    const versioned = app(0, { sourceTopics: ['a'], stateChangelogTopics });
    expect(running(app(0, reads('a', NAMED))).start('B', versioned)).to.include(
      `--topic ${NAMED} --add-config min.compaction.lag.ms=2678400000`,
    );
  });

  it('includes the emptying of a dropped repartition topic, after which the version starts', () => {
    const group = running(repartitioned(0));
    const next = app(1, reads('a'));
    expect(group.start('B', next))
      .to.include('the application is idle, and stop all instances')
      .and.not.include(REPARTITION);
    group.stop();
    group.emptyTopics.add(REPARTITION);
    expect(group.start('B', next)).to.equal(null);
  });

  it('warns a fenced version only if it is older than the previous one and would be refused', () => {
    const first = app(0, reads('a'));
    const group = running(first);
    const replace = (next: Topology): void => {
      group.stop();
      group.run(next, 'A');
    };
    replace(repartitioned(1));
    expect(group.start('B', first)).to.include('To undo').and.not.include('can be refused');
    replace({
      ...repartitioned(2),
      subtopologies: [...repartitioned(2).subtopologies, subtopology('2', reads('b'))],
    });
    expect(group.start('B', first)).to.include('can be refused like a new version');
    group.stop();
    expect(group.start('B', first)).to.include(`it drops ${REPARTITION}`);
  });

  it('leads back to a withdrawn version whose successor has shifted a name and rolled out', () => {
    const group = running(app(0, reads('a')));
    group.run(app(1, reads('a', S1)), 'C');
    group.leave('C');
    group.settle('A');
    group.acceptLoss([S1]);
    group.run(app(1, reads('a', S5)), 'D');
    group.stop();
    const former = app(2, reads('a', S1));
    expect(group.start('E', former)).to.include(`it drops the store of ${S5}`);
    group.acceptLoss();
    expect(group.start('E', former)).to.equal(null);
  });

  it('does not offer an update as the way back if both versions have lost a changelog', () => {
    const group = running(app(0, reads('a', NAMED)));
    group.run(app(1, reads('a', NAMED), reads('b')), 'C');
    group.delete(NAMED);
    group.heartbeat('C');
    group.leave('C');
    const { group: stored = expect.fail('No group'), transient } = group.coordinator.entry;
    expect(planReturn({ group: stored, transient }, group.coordinator.context()))
      .to.have.property('remedy')
      .that.includes('"headgate groups accept-loss g"')
      .and.not.includes('topology.epoch');
  });

  it('does not advise the deletion of a topic whose loss would stop the group', () => {
    const group = running(app(0, reads('a'), reads('b')));
    const added = (epoch: number, partitions: number): Topology => {
      const [writer, reader] = repartitioned(epoch, partitions).subtopologies;
      return app(
        epoch,
        { ...writer },
        { ...reads('c'), subtopologyId: '1' },
        { ...reader, subtopologyId: '2' },
      );
    };
    group.run(added(1, 2), 'C');
    group.delete('b');
    group.leave('C');
    expect(group.start('D', added(2, 3))).to.include('Do not change a topic that is in use');
  });
});
