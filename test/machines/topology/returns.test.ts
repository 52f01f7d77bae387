import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { withdrawnTopologies } from '../../../machines/topology/stored-topologies.ts';
import { planReturn } from '../../../machines/topology/topology-return.ts';
import { activeOf, errorOf, statusesOf } from '../../support/machines/group-fixture.ts';
import { subtopology } from '../../support/machines/topology-samples.ts';
import {
  IN,
  IN2,
  type Part,
  reads,
  repartitions,
  stores,
  UpdateFixture,
} from '../../support/machines/update-fixture.ts';

const OLD = [IN];
const NEW = [stores(IN, 'log'), IN2];
const AWAY = { memberEpoch: -2 };

/** Member A runs the old version, and the canary C the new one. */
function withCanary(old: Part[] = OLD, next: Part[] = NEW, fields = {}): UpdateFixture {
  const fixture = new UpdateFixture(...old);
  expect(errorOf(fixture.joinWith('C', 1, next, fields))).to.equal('NONE');
  fixture.settle('A', 'C');
  return fixture;
}

function joinAsJava(fixture: UpdateFixture, instanceId: string | null = null) {
  const topology = { epoch: 0, subtopologies: [subtopology('0', IN)] };
  const request = { ...fixture.member(instanceId ?? 'B').join(), topology, instanceId };
  const client = { clientId: 'b', clientHost: '/127.0.0.1', apiVersion: 1, connectionId: 7 };
  return errorOf(fixture.coordinator.heartbeat(request, client).response);
}

function planOf({ coordinator }: UpdateFixture) {
  const { group = expect.fail(), transient } = coordinator.entry;
  return planReturn({ group, transient }, coordinator.context());
}

function withdrawnEpochs({ coordinator }: UpdateFixture): number[] {
  return withdrawnTopologies(coordinator.entry.group ?? expect.fail()).map(({ epoch }) => epoch);
}

describe('a group whose last member of the current topology has gone', () => {
  for (const isReloaded of [false, true]) {
    const suffix = isReloaded ? ', also after a load' : '';

    it(`returns at the next heartbeat, and gives the old member all tasks${suffix}`, () => {
      const fixture = withCanary();
      fixture.leave('C');
      if (isReloaded) fixture.coordinator.failOver();
      expect(planOf(fixture)).to.include({ epoch: 0 }).and.have.property('topology');
      expect(statusesOf(fixture.heartbeat('A', 'told'))).not.to.include('STALE_TOPOLOGY');
      fixture.settle('A');
      expect(fixture.describe()).to.deep.equal(['Stable 5/5', 'A 5 0:[0-1]|[]']);
      expect(fixture.journal.join('\n')).to.include(
        'The group returned from topology epoch 1 to 0',
      );
      expect([fixture.epoch, withdrawnEpochs(fixture)]).to.deep.equal([0, [1]]);
    });

    it(`returns for a join of the old version${suffix}`, () => {
      const fixture = withCanary();
      fixture.leave('C');
      if (isReloaded) fixture.coordinator.failOver();
      expect(errorOf(fixture.joinWith('B', 0, OLD))).to.equal('NONE');
      fixture.settle('A', 'B');
      expect(fixture.describe().slice(1).join()).to.match(
        /^A \d+ 0:\[\d]\|\[],B \d+ 0:\[\d]\|\[]$/,
      );
    });
  }

  it('returns once the session of a crashed canary has expired', () => {
    const fixture = withCanary();
    fixture.advance(44_000, 'told', 'A');
    expect(fixture.epoch).to.equal(1);
    fixture.advance(2_000, 'told', 'A');
    expect(fixture.epoch).to.equal(0);
  });

  it('starts a removed subtopology again', () => {
    const fixture = withCanary([IN, IN2], [IN]);
    fixture.leave('C');
    fixture.settle('A');
    expect(fixture.describe()[1]).to.match(/ 0:\[0-1];1:\[0-1]\|/);
  });

  it('returns step by step through three epochs, and takes a version between them as an update', () => {
    const fixture = withCanary();
    fixture.joinWith('D', 2, [...NEW, reads('r1')]);
    fixture.leave('D');
    expect(errorOf(fixture.joinWith('B', 0, OLD))).to.equal('STREAMS_TOPOLOGY_FENCED');
    fixture.heartbeat('A');
    expect(fixture.epoch).to.equal(1);
    fixture.leave('C');
    fixture.heartbeat('A');
    expect([fixture.epoch, withdrawnEpochs(fixture)]).to.deep.equal([0, [2, 1]]);
    expect(errorOf(fixture.joinWith('D', 2, [...NEW, reads('r1')]))).to.equal('NONE');
    fixture.leave('D');
    expect(errorOf(fixture.joinWith('C', 1, NEW))).to.equal('NONE');
    expect([fixture.epoch, withdrawnEpochs(fixture)]).to.deep.equal([1, []]);
  });

  for (const hasReturned of [true, false]) {
    for (const [epoch, error] of [
      [1, 'NONE'],
      [2, 'NONE'],
      [3, 'STREAMS_INVALID_TOPOLOGY_EPOCH'],
    ] as const) {
      it(`answers a fix with epoch ${epoch} with ${error} ${hasReturned ? 'after' : 'before'} its return`, () => {
        const fixture = withCanary();
        fixture.leave('C');
        if (hasReturned) fixture.heartbeat('A');
        expect(errorOf(fixture.joinWith('F', epoch, [IN, reads('r2')]))).to.equal(error);
        if (error !== 'NONE') return;
        const { configured } = fixture.coordinator.entry.transient;
        expect(configured?.subtopologies.flatMap((s) => s.sourceTopics)).to.deep.equal([
          'in',
          'r2',
        ]);
      });
    }
  }

  it('stores nothing if the update that would follow its return is rejected', () => {
    const fixture = withCanary();
    fixture.leave('C');
    const { length } = fixture.coordinator.log;
    expect(errorOf(fixture.joinWith('F', 1, [IN2, IN]))).to.equal('STREAMS_INVALID_TOPOLOGY');
    expect(fixture.coordinator.log).to.have.length(length);
  });

  for (const hasReturned of [true, false]) {
    it(`journals that a fix ${hasReturned ? 'after' : 'before'} its return leaves the canary's repartition topic unread`, () => {
      const fixture = withCanary(OLD, repartitions('r1'));
      fixture.leave('C');
      if (hasReturned) fixture.heartbeat('A');
      const { length } = fixture.journal;
      expect(errorOf(fixture.joinWith('F', 2, OLD))).to.equal('NONE');
      expect(fixture.journal.slice(length)).to.include(
        'The topology abandons the repartition topic r1: unread records remain unprocessed',
      );
    });
  }

  it('does not return for a canary that is back before the next heartbeat', () => {
    const fixture = withCanary();
    fixture.leave('C');
    fixture.joinWith('D', 1, NEW);
    expect(fixture.journal.join()).not.to.include('returned');
  });

  it('searches for the patterns of the old topology first, and waits for a match', () => {
    const fixture = withCanary([{ ...IN, sourceTopicRegex: ['in2.*'] }], [IN]);
    fixture.leave('C');
    fixture.coordinator.setTopic('in2', 0);
    fixture.advance(2_000, 'told', 'A');
    expect(planOf(fixture)).to.have.property('obstacle').that.includes('missing: pattern in2.*');
    fixture.coordinator.setTopic('in23', 2);
    fixture.advance(11_000, 'told', 'A');
    const { configured } = fixture.coordinator.entry.transient;
    expect(configured?.subtopologies[0]?.sourceTopics).to.deep.equal(['in', 'in23']);
  });

  describe('does not return', () => {
    it('if a topic of the old version has been deleted, until that exists again', () => {
      const fixture = withCanary([IN, IN2], [IN]);
      fixture.coordinator.setTopic('in2', 0);
      fixture.leave('C');
      fixture.settle('A');
      expect(planOf(fixture)).to.deep.include({
        obstacle: 'that topology is not ready (Source topics are missing: in2)',
      });
      expect(fixture.joinWith('B', 0, [IN, IN2])?.errorMessage).to.include('cannot return');
      expect(fixture.describe()[1]).to.match(/ 0:\[\d]\|/);
      fixture.coordinator.setTopic('in2', 2);
      fixture.heartbeat('A');
      expect(fixture.epoch).to.equal(0);
    });

    for (const [obstacle, prevent] of [
      ['join.with.stale.topology is on', withSwitches({ acceptStaleTopologyJoin: true })],
      ['empty.group.adopts.topology is off', withSwitches({ emptyGroupAdoptsTopology: false })],
    ] as [string, (fixture: UpdateFixture) => void][]) {
      it(`if ${obstacle}, but accepts the old version with the next epoch`, () => {
        const fixture = withCanary();
        fixture.leave('C');
        prevent(fixture);
        fixture.settle('A');
        expect(planOf(fixture)).to.include({ epoch: 0, obstacle });
        expect(planOf(fixture)).to.have.property('remedy').that.includes('topology.epoch=2');
        expect(errorOf(fixture.joinWith('B', 2, OLD))).to.equal('NONE');
      });
    }

    it('if the old topology is not stored, and never advises stopping only the canary', () => {
      const fixture = withCanary(OLD, repartitions('r1'));
      fixture.forgetOtherTopologies();
      expect(fixture.joinWith('B', 0, OLD)?.errorMessage).to.include('update, stop all instances.');
      fixture.leave('C');
      fixture.settle('A');
      expect(planOf(fixture)).to.deep.equal({
        epoch: 0,
        obstacle: 'that topology is not stored',
        remedy:
          'Start an instance of the new version, or deploy the old one with a full stop, in which you empty any new repartition topic (docs/application-changes.md#deploying-with-a-full-stop).',
      });
      fixture.leave('A');
      expect(errorOf(fixture.joinWith('B', 0, OLD))).to.equal('NONE');
    });

    it('if the old topology no longer fits, and does not advise an update to it', () => {
      const fixture = withCanary([stores(reads('in', 'in2'), 'log')], [stores(IN, 'log')]);
      fixture.coordinator.setTopic('in2', 4);
      fixture.leave('C');
      expect(planOf(fixture)).to.include({ remedy: 'Start an instance of the new version.' });
    });

    function withSwitches(switches: object) {
      return ({ coordinator }: UpdateFixture) => {
        coordinator.behaviour = resolveBehaviour('kip', switches);
      };
    }
  });
});

describe('a join with an old topology epoch', () => {
  it('is fenced while a canary runs, and is not offered an undo that would be rejected', () => {
    const fixture = withCanary(OLD, repartitions('r1'));
    fixture.directMembers.add('B');
    expect(fixture.joinWith('B', 0, OLD)).to.include({
      error: 'STREAMS_TOPOLOGY_FENCED',
      errorMessage:
        'Cannot join with topology epoch 0: the group is already at topology epoch 1. If this is the old version, deploy the one with epoch 1 instead. To undo the update, stop every instance with a higher epoch. That can leave records in a repartition topic, so first stop the input, and wait until "headgate groups lag" says that the application is idle. See docs/application-changes.md#rolling-back.',
    });
  });

  describe('beside a static canary with two threads', () => {
    const [FIRST, SECOND] = [{ instanceId: 'c-1' }, { instanceId: 'c-2' }];

    function withStaticCanary(): UpdateFixture {
      const fixture = withCanary(OLD, NEW, FIRST);
      fixture.joinWith('D', 1, NEW, SECOND);
      fixture.leave('C', { ...FIRST, ...AWAY });
      return fixture;
    }

    it('is fenced while one thread runs, or if it has another instance id', () => {
      const fixture = withStaticCanary();
      expect(errorOf(fixture.joinWith('B', 0, OLD, FIRST))).to.equal('STREAMS_TOPOLOGY_FENCED');
      fixture.leave('D', { ...SECOND, ...AWAY });
      fixture.heartbeat('A');
      expect(errorOf(fixture.joinWith('B', 0, OLD, { instanceId: 'b' }))).to.equal(
        'STREAMS_TOPOLOGY_FENCED',
      );
      expect(fixture.epoch).to.equal(1);
    });

    it('removes both threads if it has the instance id of one', () => {
      const fixture = withStaticCanary();
      fixture.leave('D', { ...SECOND, ...AWAY });
      expect(errorOf(fixture.joinWith('B', 0, OLD, FIRST))).to.equal('NONE');
      expect(errorOf(fixture.joinWith('E', 0, OLD, SECOND))).to.equal('NONE');
      expect([...(fixture.coordinator.entry.group?.members.keys() ?? [])]).to.have.members([
        ...'ABE',
      ]);
      expect([fixture.epoch, withdrawnEpochs(fixture)]).to.deep.equal([0, [1]]);
    });

    it('replaces them as the only instance of the group, without their shutdown request', () => {
      const fixture = withStaticCanary();
      fixture.leave('D', { ...SECOND, ...AWAY, shutdownApplication: true });
      fixture.leave('A');
      const response = fixture.joinWith('B', 0, OLD, FIRST);
      expect([activeOf(response), statusesOf(response)]).to.deep.equal(['0:[0-1]', []]);
      expect([fixture.epoch, withdrawnEpochs(fixture)]).to.deep.equal([0, [1]]);
    });

    it('is repeated by a Java thread without a namesake, until another has removed them', () => {
      const fixture = withStaticCanary();
      fixture.leave('D', { ...SECOND, ...AWAY });
      const joins = ['c-3', 'c-1', 'c-3'].map((instanceId) => joinAsJava(fixture, instanceId));
      expect(joins).to.deep.equal(['COORDINATOR_LOAD_IN_PROGRESS', 'NONE', 'NONE']);
    });

    it('removes neither if the group cannot return', () => {
      const fixture = withStaticCanary();
      fixture.leave('D', { ...SECOND, ...AWAY });
      fixture.forgetOtherTopologies();
      expect(errorOf(fixture.joinWith('B', 0, OLD, FIRST))).to.equal('STREAMS_TOPOLOGY_FENCED');
      expect(fixture.coordinator.entry.group?.members.size).to.equal(3);
    });
  });

  it('of a Java member is repeated until a canary that has not been heard has expired', () => {
    const fixture = withCanary();
    const { coordinator } = fixture;
    const join = () => joinAsJava(fixture);
    expect(join()).to.equal('STREAMS_TOPOLOGY_FENCED');
    coordinator.failOver();
    expect(join()).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    fixture.advance(46_000, 'told', 'A');
    expect(join()).to.equal('NONE');
  });
});

describe('the other topologies of a group', () => {
  const storedEpochs = ({ coordinator }: UpdateFixture) =>
    coordinator.entry.group?.otherTopologies.map(({ epoch }) => epoch);

  it('are the newest four that members have', () => {
    const fixture = new UpdateFixture(IN);
    for (let epoch = 1; epoch <= 6; epoch++) {
      if (epoch === 6) fixture.leave('M4');
      fixture.joinWith(`M${epoch}`, epoch, [IN]);
    }
    fixture.coordinator.failOver();
    expect(storedEpochs(fixture)).to.deep.equal([5, 3, 2, 1]);
  });

  it('are left out if the record has no room for them', () => {
    const topicConfigs = Array.from({ length: 20 }, (_, index) => ({
      key: `k${index}`,
      value: 'v'.repeat(30_000),
    }));
    const changelog = { name: 'log', partitions: 0, replicationFactor: 0, topicConfigs };
    const large = [{ ...IN, stateChangelogTopics: [changelog] }];
    const fixture = withCanary([stores(IN, 'log')], large);
    fixture.joinWith('D', 2, large);
    expect(storedEpochs(fixture)).to.deep.equal([0]);
  });
});
