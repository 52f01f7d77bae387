import { expect } from 'chai';
import { freeze } from '../../support/actors/takeover-group.ts';
import { type Options, TASKS } from '../../support/actors/threaded-group.ts';
import { REMOVED, startWriting } from '../../support/actors/writing-group.ts';

const HEIRS_IDLE =
  'too few of the processes with its standbys write their own changelogs every 2 s';
const UNMEASURED = 'its changelogs have not been measured three times in a row';

describe('a process that has not been heard since a disturbance', () => {
  for (const isStatic of [false, true]) {
    it(`is removed a timeout after it if only its heirs write, with ${isStatic ? 'static' : 'dynamic'} members`, async () => {
      const group = await startWriting({ isStatic }, ['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
      await group.loseZone();
      expect(group.changelogs.wasBatched).to.equal(true);
      expect(group.threadOf('c1').response?.taskOffsetIntervalMs).to.equal(500);
      await group.expectRemovalBetween(3_400, 4_600, [['a1 silent', 'a2 silent']]);
      await group.run(1_500);
      expect(group.activeTasks('b1', 'b2', 'c1', 'c2')).to.have.length(TASKS);
      expect(group.aborts).to.have.length(2);
      expect(group.entries.flatMap(({ because }) => because).join())
        .to.contain('since a broker was unreachable, and clients may still be reconnecting')
        .and.contain(
          'silent for 4000 ms, and wrote nothing while the processes with its standbys did',
        );
    });

    it(`is removed after a load, with ${isStatic ? 'static' : 'dynamic'} members`, async () => {
      const group = await startWriting({ isStatic });
      await freeze(group, 'a1');
      await group.reload();
      await group.expectRemovalBetween(5_000, 7_000);
    });
  }

  it('is removed although its connection was lost', async () => {
    const group = await startWriting();
    await group.close('a1', false);
    await group.reconnect('b1');
    await group.expectRemovalBetween(4_000, 8_000);
  });

  it('is removed after a stall and a failed write', async () => {
    const group = await startWriting();
    await freeze(group, 'a1');
    group.clock.stalledMs += 3_100;
    await group.run(500);
    group.log.failAppend(group.log.appendCount + 1);
    group.add('d1');
    await freeze(group, 'd1');
    await group.expectRemovalBetween(4_000, 9_000);
  });

  for (const isLoaded of [false, true]) {
    it(`gets as long again after all processes were cut off${isLoaded ? ' from a new owner' : ''}`, async () => {
      const group = await startWriting();
      await freeze(group, 'a1');
      const thaw = await freeze(group, 'b1', 'c1');
      if (isLoaded) await group.reload();
      await group.run(12_000);
      thaw();
      await group.run(1_000);
      await group.reconnect('b1');
      await group.expectRemovalBetween(7_500, 12_000);
    });
  }

  it('is removed as usual a session timeout after the clock was set back by an hour', async () => {
    const group = await startWriting();
    group.clock.wallStepMs -= 3_600_000;
    await group.run(46_000);
    await group.loseZone();
    await group.expectRemovalBetween(3_400, 4_600);
  });

  it('causes no measurement if it returns promptly after a load', async () => {
    const group = await startWriting();
    const { queries } = group.changelogs;
    const thaw = await freeze(group, 'a1');
    await group.reload();
    await group.heartbeat('b1');
    await group.run(800);
    thaw();
    await group.heartbeat('a1');
    await group.expectNoRemoval();
    expect(group.changelogs.queries).to.equal(queries);
  });

  describe('stays', () => {
    type Group = Awaited<ReturnType<typeof startWriting>>;
    const cases: Record<string, [string, (group: Group) => unknown, Options?]> = {
      'if one of its threads still writes': [
        'it still writes its changelogs',
        ({ writeIntervalsMs }) => writeIntervalsMs.set('a2', 3_900),
      ],
      'if the application is idle': [
        HEIRS_IDLE,
        ({ writeIntervalsMs }) => writeIntervalsMs.clear(),
      ],
      'if only half of its heirs write': [
        HEIRS_IDLE,
        ({ writeIntervalsMs }) => writeIntervalsMs.delete('c1'),
      ],
      'if its heirs write only when they flush a cache': [
        HEIRS_IDLE,
        ({ writeIntervalsMs }) => writeIntervalsMs.set('b1', 6_000).set('c1', 6_000),
      ],
      'if the changelogs of its heirs cannot be measured': [
        HEIRS_IDLE,
        ({ changelogs, ownerOf }) =>
          (changelogs.sizeOf = (index) => (ownerOf(index)[0] === 'a' ? 1n : 'unknown')),
      ],
      'if one of its changelogs cannot be measured': [
        UNMEASURED,
        ({ changelogs, ownerOf }) =>
          (changelogs.sizeOf = (index) => (ownerOf(index) === 'a2' ? 'unknown' : 1n)),
      ],
      'if the measurements are outdated': [
        UNMEASURED,
        ({ changelogs, clock }) => clock.after(7_000, () => (changelogs.isHung = true)),
      ],
      'if Headgate has only just reached the cluster': [
        'Headgate has reached the cluster for less than a session timeout',
        ({ cluster, clock }) => (cluster.reachedAtMs = clock.monotonicMs()),
      ],
      'if it is not a stream thread': [
        'it has a member that is not a Java stream thread',
        () => {},
        { hasThreadIds: false },
      ],
      'if it only has the client id of one': [
        'it has a member that is not a Java client',
        () => {},
        { isJava: false },
      ],
      'if its standbys are behind': [
        'has no caught-up standby',
        (group) => (group.changelogs.sizeOf = () => 1_000_000_000n),
      ],
    };
    for (const [title, [reason, prepare, options]] of Object.entries(cases)) {
      it(title, async () => {
        const group = await startWriting(options, ['a1', 'a2', 'b1', 'c1']);
        prepare(group);
        await group.loseZone();
        await group.expectStay(reason);
      });
    }

    it('if the threads of its heir flush their caches in turn', async () => {
      const group = await startWriting({}, ['a1', 'b1', 'b2', 'b3']);
      const { changelogs, clock, ownerOf } = group;
      changelogs.writtenTo = (partition) => {
        const [process, thread] = ownerOf(partition);
        return process === 'a'
          ? 0
          : Math.floor((clock.monotonicMs() + 2_000 * Number(thread)) / 6_000);
      };
      await group.loseZone();
      await group.expectStay(HEIRS_IDLE);
    });

    for (const leadMs of [0, 500, 1_000, 1_500]) {
      for (const isHung of [false, true]) {
        it(`if it writes again ${isHung ? 'unmeasured' : 'just before the deadline'}, in an outage of ${8_000 + leadMs} ms`, async () => {
          const group = await startWriting();
          await group.loseZone(8_000 + leadMs);
          await group.run(2_500);
          group.writeIntervalsMs.set('a1', 500);
          group.changelogs.isHung = isHung;
          await group.expectStay(isHung ? UNMEASURED : 'it still writes its changelogs');
        });
      }
    }

    for (const isLoaded of [false, true]) {
      it(`if the clients send heartbeat version 0${isLoaded ? ', after a load' : ''}`, async () => {
        const group = await startWriting();
        group.apiVersion = 0;
        await group.loseZone();
        if (isLoaded) await group.reload();
        await group.expectStay('its client may be older than 4.4');
      });
    }

    for (const cutOffMs of [8_000, 8_500, 9_000, 9_500]) {
      it(`if it writes again at the end of the wait that follows a load and a cut-off of ${cutOffMs} ms`, async () => {
        const group = await startWriting();
        await freeze(group, 'a1');
        const thaw = await freeze(group, 'b1', 'c1');
        await group.reload();
        await group.run(cutOffMs);
        thaw();
        await group.run(cutOffMs - 1_000);
        group.writeIntervalsMs.set('a1', 500);
        await group.run(6_000);
        expect(group.removals()).to.deep.equal([]);
      });
    }

    it('if it may still have the interval from before the timeout took effect', async () => {
      const group = await startWriting();
      await group.changeSettings({ takeoverTimeoutMs: 0 });
      await freeze(group, 'a1');
      await group.changeSettings({ takeoverTimeoutMs: 4_000 });
      await group.expectStay('it may still have a longer heartbeat interval');
    });

    it('for twice as long if it has returned from such a removal', async () => {
      const group = await startWriting();
      await group.loseZone();
      await group.expectRemovalBetween(3_400, 4_600);
      group.add('a1');
      await group.run(15_000);
      await group.loseZone();
      await group.run(7_400);
      expect(group.removals()).to.deep.equal(REMOVED);
      await group.run(1_200);
      expect(group.removals()).to.deep.equal([...REMOVED, ...REMOVED]);
    });
  });
});
