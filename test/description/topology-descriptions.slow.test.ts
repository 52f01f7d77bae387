import { expect } from 'chai';
import { descriptionRevision } from '../../src/admin/api/diagnosis/output-topics.ts';
import { encodeVersion } from '../../src/description/history.ts';
import { fromWire } from '../../src/description/wire-format.ts';
import { CLEANUP_MS, DescriptionFixture, SESSION_MS, TIMEOUT_MS } from './fixture.ts';
import { SOURCE, sampleDescription } from './samples.ts';

const FAILED = 'STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED';
const TWO_HOURS_MS = 7_200_000;
const OVERSIZED = { topologyDescription: sampleDescription('x'.repeat(2_000)) };
const fail = () => Promise.reject(new Error('unavailable'));
const refuse = () => Promise.reject(Object.assign(new Error('refused'), { permanent: true }));
const hang = () => new Promise(() => {});

describe('topology descriptions', () => {
  let fixture: DescriptionFixture;

  beforeEach(async () => {
    fixture = await new DescriptionFixture().start();
  });

  describe('soliciting', () => {
    it('asks one current member at a time, and writes nothing to do so (S52)', async () => {
      expect(await fixture.join('stale')).to.equal(true);
      expect(await fixture.join('A', { epoch: 1 })).to.equal(true);
      expect(await fixture.join('B', { epoch: 1 })).to.equal(false);
      await fixture.advance(36_000);
      expect([
        await fixture.leave('B'),
        await fixture.isAsked('stale'),
        await fixture.isAsked('A', 0),
      ]).to.deep.equal([false, false, false]);
      const { appendCount } = fixture.log;
      expect([await fixture.isAsked('A'), await fixture.isAsked('A')]).to.deep.equal([true, false]);
      expect(fixture.log.appendCount).to.equal(appendCount);
    });

    it('doubles the back-off up to one hour (S48)', async () => {
      await fixture.join('A');
      fixture.intercept.set = fail;
      expect(await fixture.push()).to.equal(FAILED);
      for (const seconds of [60, 120, 240, 480, 960, 1920, 3600, 3600]) {
        await fixture.advance(seconds * 800 - 1);
        expect(await fixture.isAsked('A'), `before ${seconds} s`).to.equal(false);
        await fixture.advance(seconds * 400 + 1);
        expect(await fixture.isAsked('A'), `after ${seconds} s`).to.equal(true);
      }
    });

    for (const status of ['AVAILABLE', 'NOT_STORED']) {
      it(`keeps a concluded push ${status} through group changes and restarts (S50)`, async () => {
        await fixture.join('A');
        if (status === 'NOT_STORED') fixture.intercept.set = refuse;
        await fixture.push();
        const expireB = async () => {
          await fixture.join('B');
          await fixture.advance(1);
          await fixture.isAsked('A');
          await fixture.advance(SESSION_MS - 1);
        };
        for (const change of [() => fixture.join('B'), () => fixture.leave('B'), expireB]) {
          await change();
          await fixture.start();
          expect([await fixture.isAsked('A'), await fixture.status()]).to.deep.equal([
            false,
            status,
          ]);
        }
      });

      it(`replaces a description that is ${status} when an empty group changes topology`, async () => {
        if (status === 'NOT_STORED') fixture.intercept.set = refuse;
        await fixture.createEmptyGroup();
        expect(await fixture.join('A', { topic: 'other' })).to.equal(true);
        await fixture.start();
        expect([await fixture.isAsked('A'), await fixture.status()]).to.deep.equal([
          true,
          'NOT_STORED',
        ]);
        await fixture.push({ topologyDescription: sampleDescription('new') });
        expect((await fixture.router.descriptions.lookUp('g', 0)).description).to.deep.equal(
          sampleDescription('new'),
        );
      });
    }

    it('asks a restarted application once, and serves the old description meanwhile', async () => {
      await fixture.createEmptyGroup();
      expect([
        await fixture.join('A'),
        await fixture.join('B'),
        await fixture.status(),
      ]).to.deep.equal([true, false, 'AVAILABLE']);
      await fixture.push();
      await fixture.advance(TWO_HOURS_MS);
      expect(await fixture.isAsked('A')).to.equal(false);
    });
  });

  describe('in a rolling restart', () => {
    beforeEach(async () => {
      await fixture.join('A', { instanceId: 'a' });
      await fixture.push();
      for (const memberId of ['B', 'C']) await fixture.join(memberId);
      await fixture.advance(30_000);
    });

    it('asks again only when the member that pushed has gone', async () => {
      await fixture.leave('C');
      expect(await fixture.isAsked('B')).to.equal(false);
      await fixture.leave('A');
      expect([await fixture.isAsked('B'), await fixture.status()]).to.deep.equal([
        true,
        'AVAILABLE',
      ]);
      await fixture.push({ memberId: 'B' });
      await fixture.advance(TWO_HOURS_MS);
      expect([await fixture.isAsked('B'), await fixture.status()]).to.deep.equal([
        false,
        'AVAILABLE',
      ]);
    });

    it('asks the successor of a static member', async () => {
      await fixture.leaveTemporarily('A', 'a');
      expect(await fixture.join('A2', { instanceId: 'a' })).to.equal(true);
    });

    for (const moment of ['during', 'after']) {
      it(`asks again if a canary is withdrawn ${moment} its push`, async () => {
        const release = fixture.hold('set');
        await fixture.push({ memberId: 'C' }, 500);
        if (moment === 'during') await fixture.leave('C');
        await release();
        if (moment === 'after') await fixture.leave('C');
        await fixture.advance(30_000);
        expect(await fixture.isAsked('B')).to.equal(true);
      });
    }

    for (const profile of ['kip', 'kafka'] as const) {
      it(`counts ${profile === 'kip' ? 'any' : 'no'} departure after a load in profile ${profile}`, async () => {
        await fixture.start(undefined, profile);
        await fixture.leave('C');
        expect(await fixture.isAsked('B')).to.equal(profile === 'kip');
      });
    }

    it('asks twice a minute even if every member that pushes is the next to leave', async () => {
      await fixture.leave('A');
      const asked = [];
      for (let second = 0; second < 70; second++) {
        const memberId = `m${second}`;
        if (await fixture.join(memberId)) {
          asked.push(second);
          await fixture.push({ memberId });
        }
        await fixture.leave(memberId);
        await fixture.advance(1_000);
      }
      expect(asked).to.deep.equal([0, 30, 60]);
    });

    for (const [title, apiVersion] of [
      ['are too old to push', 0],
      ['do not push', 1],
    ] as const) {
      it(`stops serving the description after a minute if the new members ${title}`, async () => {
        await fixture.leave('A');
        const statuses = [];
        for (const waitMs of [TWO_HOURS_MS, 59_000, 1_000]) {
          await fixture.advance(waitMs);
          await fixture.isAsked('B', apiVersion);
          statuses.push(await fixture.status());
        }
        expect(statuses).to.deep.equal(['AVAILABLE', 'AVAILABLE', 'NOT_STORED']);
      });
    }

    it('makes the diagnosis read a description that was pushed between two checks', async () => {
      const revision = () => {
        const view = fixture.router.view('g');
        return view && descriptionRevision(view);
      };
      const before = revision();
      await fixture.push({ topologyDescription: sampleDescription('new') });
      expect(revision()).not.to.equal(before);
    });
  });

  describe('pushing and reading', () => {
    beforeEach(() => fixture.join('A'));

    it('rejects an invalid push without a write, a plugin call or a back-off (S48)', async () => {
      await fixture.start();
      const { appendCount } = fixture.log;
      expect(await fixture.push({ groupId: 'unknown' })).to.equal('GROUP_ID_NOT_FOUND');
      expect(await fixture.push({ memberId: 'unknown' })).to.equal('UNKNOWN_MEMBER_ID');
      const subtopologies = [{ subtopologyId: '0', nodes: [{ ...SOURCE, nodeType: 4 }] }];
      const globalStores = [{ source: SOURCE, processor: SOURCE }];
      for (const change of [
        { groupId: '' },
        { memberId: '' },
        { topologyEpoch: 1 },
        { topologyEpoch: -2 },
        { topologyDescription: { subtopologies, globalStores: [] } },
        { topologyDescription: { subtopologies: [], globalStores } },
      ]) {
        expect(await fixture.push(change)).to.equal('INVALID_REQUEST');
      }
      expect([fixture.log.appendCount, fixture.calls, await fixture.isAsked('A')]).to.deep.equal([
        appendCount,
        [],
        true,
      ]);
    });

    it('refuses an oversized description for good, but keeps a stored one', async () => {
      expect(await fixture.push(OVERSIZED)).to.equal(FAILED);
      await fixture.advance(TWO_HOURS_MS);
      expect([fixture.calls, await fixture.isAsked('A')]).to.deep.equal([[], false]);
      expect([
        await fixture.push(),
        await fixture.push(OVERSIZED),
        await fixture.status(),
      ]).to.deep.equal(['NONE', FAILED, 'AVAILABLE']);
    });

    for (const [title, interceptor, isRetried] of [
      ['throws', () => JSON.parse(''), false],
      ['returns no promise', () => undefined, false],
      ['rejects with an unprintable value', () => Promise.reject(Object.create(null)), true],
    ] as const) {
      it(`reports a plugin that ${title}`, async () => {
        fixture.intercept.set = interceptor;
        expect(await fixture.push()).to.equal(FAILED);
        await fixture.advance(TWO_HOURS_MS);
        expect(await fixture.isAsked('A')).to.equal(isRetried);
        expect(fixture.harness.log.texts('warn')).to.deep.equal([
          'Cannot set a topology description',
        ]);
      });
    }

    it('serves heartbeats while a call hangs, and ignores its late result (S49)', async () => {
      const release = fixture.hold('set');
      expect(await fixture.push({}, 500)).to.equal('REQUEST_TIMED_OUT');
      expect(await fixture.join('A', { epoch: 1 })).to.equal(true);
      expect(await fixture.push({ topologyEpoch: 1 })).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      await fixture.advance(TIMEOUT_MS);
      expect(await fixture.push({ topologyEpoch: 1 })).to.equal('NONE');
      await release();
      expect([await fixture.isAsked('A'), await fixture.status(1)]).to.deep.equal([
        false,
        'AVAILABLE',
      ]);
    });

    for (const waitMs of [500, TIMEOUT_MS]) {
      it(`does not serve a replaced topology's description that took ${waitMs} ms`, async () => {
        const release = fixture.hold('set');
        await fixture.push({}, waitMs);
        await fixture.leave('A');
        await fixture.join('A', { topic: 'other' });
        await fixture.push({ topologyDescription: sampleDescription('new') });
        await release();
        expect(await fixture.status()).to.equal('NOT_STORED');
      });
    }

    it('does not call the plugin if the preceding write fails', async () => {
      fixture.log.failAppend(fixture.log.appendCount + 1);
      expect([await fixture.push(), fixture.calls]).to.deep.equal([
        'COORDINATOR_NOT_AVAILABLE',
        [],
      ]);
    });

    it('reports ERROR for a failed, invalid or hung read', async () => {
      await fixture.push();
      const invalid = [undefined, {}, { subtopologies: [{ id: 0, nodes: [] }], globalStores: [] }];
      for (const interceptor of [fail, hang, ...invalid.map((value) => async () => value)]) {
        fixture.intercept.get = interceptor;
        const lookup = fixture.router.descriptions.lookUp('g', 0);
        await fixture.advance(TIMEOUT_MS);
        expect(await lookup).to.deep.equal({ status: 'ERROR' });
      }
      expect(await fixture.registry.metrics()).to.contain(
        'operations_total{operation="get",outcome="error"} 5\n',
      );
    });

    it('logs what was expected if a read resolves to undefined or to unparsed JSON', async () => {
      await fixture.push();
      for (const value of [undefined, '{}']) {
        await fixture.start();
        fixture.intercept.get = async () => value;
        await fixture.status();
        expect(JSON.stringify(fixture.harness.log.nonDebugLines)).to.contain(
          `getTopology must resolve to a description object or null, found ${typeof value}`,
        );
      }
    });

    it('asks again if the plugin has lost the description', async () => {
      await fixture.push();
      await fixture.store.deleteTopology('g');
      expect([await fixture.status(), await fixture.isAsked('A')]).to.deep.equal([
        'NOT_STORED',
        true,
      ]);
    });

    it('keeps the latest distinct versions in the built-in store', async () => {
      await fixture.start(fixture.store);
      for (const name of 'abbcdd')
        await fixture.push({ topologyDescription: sampleDescription(name) });
      const versions = [...'bcd'].map((name, index) => ({
        version: index + 2,
        topologyEpoch: 0,
        storedAtMs: 1_000_000,
        description: fromWire(sampleDescription(name)),
      }));
      expect(await fixture.router.descriptions.history('g')).to.deep.equal({
        versions: versions.map(encodeVersion),
        current: 4,
      });
    });
  });

  describe('deleting', () => {
    const remains = async () => [
      fixture.router.groupIds(),
      (await fixture.store.versions('g')).length,
    ];

    it('keeps only the group whose description cannot be deleted (S51)', async () => {
      for (const groupId of ['g', 'g2', 'live']) await fixture.createEmptyGroup(groupId);
      for (const groupId of ['live', 'plain']) await fixture.join('A', { groupId });
      await fixture.leave('A', 'plain');
      fixture.intercept.delete = (proceed, groupId) => (groupId === 'g2' ? fail() : proceed());
      expect(await fixture.delete('g', 'g2', 'live', 'plain', 'unknown')).to.deep.equal([
        'NONE',
        'GROUP_DELETION_FAILED',
        'NON_EMPTY_GROUP',
        'NONE',
        'GROUP_ID_NOT_FOUND',
      ]);
      expect(fixture.calls.slice(3)).to.have.members(['delete g', 'delete g2']);
      expect(await fixture.store.versions('g2')).to.have.length(1);
      fixture.intercept = {};
      await fixture.delete('g2');
      expect(await remains()).to.deep.equal([['live'], 0]);
    });

    it('keeps the group and its history if a member joins during the deletion', async () => {
      const { store } = await fixture.start(fixture.store);
      await fixture.createEmptyGroup();
      const history = await fixture.router.descriptions.history('g');
      const deleteTopology = store.deleteTopology.bind(store);
      let resume = () => {};
      store.deleteTopology = async (groupId) => {
        await deleteTopology(groupId);
        await new Promise<void>((resolve) => {
          resume = resolve;
        });
      };
      const deletion = fixture.router.delete(['g']);
      await fixture.advance(0);
      await fixture.join('A');
      resume();
      expect((await fixture.harness.settle(deletion))[0]?.error).to.equal('NON_EMPTY_GROUP');
      expect(await store.versions('g')).to.deep.equal(history.versions);
      expect([await fixture.isAsked('A'), await fixture.push()]).to.deep.equal([true, 'NONE']);
      expect(await fixture.router.descriptions.history('g')).to.deep.equal(history);
    });

    it('deletes what a late call stores after its group is gone', async () => {
      await fixture.join('A');
      const release = fixture.hold('set');
      await fixture.push({}, 500);
      await fixture.leave('A');
      void fixture.router.delete(['g']);
      await fixture.advance(TIMEOUT_MS);
      await release();
      expect(await remains()).to.deep.equal([[], 0]);
    });

    it('expires a group only once its description is deleted', async () => {
      await fixture.createEmptyGroup();
      fixture.intercept.delete = hang;
      await fixture.advance(CLEANUP_MS + TIMEOUT_MS);
      expect(await remains()).to.deep.equal([['g'], 1]);
      fixture.intercept = {};
      await fixture.advance(CLEANUP_MS);
      expect(await remains()).to.deep.equal([[], 0]);
      expect(
        (await fixture.registry.metrics()).match(/(?<=description_)\S+ [1-9]$/gm),
      ).to.deep.equal([
        'operations_total{operation="set",outcome="success"} 1',
        'operations_total{operation="delete",outcome="success"} 1',
        'operations_total{operation="delete",outcome="error"} 1',
        'cleanup_cycles_total 2',
        'cleanup_groups_total 2',
      ]);
    });

    it('returns a retriable error if the shard unloads during the deletion', async () => {
      await fixture.createEmptyGroup();
      fixture.intercept.delete = () => {
        for (const shard of fixture.harness.shards.all) shard.unload();
        return fail();
      };
      expect(await fixture.delete('g')).to.deep.equal(['NOT_COORDINATOR']);
    });

    it('deletes the description of a group that has expired upstream', async () => {
      await fixture.createEmptyGroup();
      await fixture.harness.settle(fixture.router.expire('g'));
      expect(await remains()).to.deep.equal([[], 0]);
    });

    it('deletes the description before a conversion, with a back-off (O-4)', async () => {
      const convert = () => fixture.harness.settle(fixture.router.convertToClassic('g'));
      await fixture.createEmptyGroup();
      fixture.intercept.delete = fail;
      expect(await convert()).to.equal('GROUP_DELETION_FAILED');
      fixture.intercept = {};
      expect(await convert()).to.equal('GROUP_DELETION_FAILED');
      await fixture.advance(30_000);
      expect([await convert(), await remains()]).to.deep.equal(['NONE', [[], 0]]);
    });
  });

  for (const operation of ['set', 'delete'] as const) {
    for (const moment of ['before', 'after']) {
      describe(`after a crash just ${moment} the plugin's ${operation}`, () => {
        beforeEach(async () => {
          fixture.intercept[operation] =
            moment === 'before' ? hang : (proceed) => proceed().then(hang);
          await fixture.join('A');
          await fixture.push({}, 500);
          await fixture.leave('A');
          if (operation === 'delete') void fixture.router.delete(['g']);
          await fixture.advance(0);
          await fixture.start();
          expect(fixture.router.view('g')?.group.storedDescriptionTopologyEpoch).to.equal(-2);
        });

        it('obtains the description again', async () => {
          expect([
            await fixture.join('A'),
            await fixture.push(),
            await fixture.status(),
          ]).to.deep.equal([true, 'NONE', 'AVAILABLE']);
        });

        it('leaves nothing behind when the group expires', async () => {
          await fixture.advance(CLEANUP_MS);
          expect([fixture.router.groupIds(), await fixture.store.versions('g')]).to.deep.equal([
            [],
            [],
          ]);
        });
      });
    }
  }
});
