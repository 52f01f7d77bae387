import { expect } from 'chai';
import { requireGroup } from '../../machines/membership/find-member.ts';
import type { DrainOutcome } from '../../machines/model/drain.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import { DecisionBuilder } from '../../machines/state/decision-builder.ts';
import { writeGroupMetadata } from '../../machines/state/group-metadata.ts';
import { describeStores, findUnloggedStores } from '../../src/description/describe-stores.ts';
import { fromWire } from '../../src/description/wire-format.ts';
import { DrainRequests } from '../../src/gateway/direct/drain-requests.ts';
import { Harness, joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { UNLOGGED_REPORT } from '../support/machines/store-reports.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { DescriptionFixture } from './fixture.ts';
import { descriptionWithStores } from './samples.ts';

describe('describeStores', () => {
  function storesOf(stores: string[], changelogs: string[], subtopologyId = '0') {
    const declared = subtopology(subtopologyId, {
      sourceTopics: ['in'],
      stateChangelogTopics: changelogs.map((name) => topicInfo(name)),
    });
    const description = fromWire(descriptionWithStores(...stores));
    const { unlogged, ambiguous } = describeStores('g', topology(declared), description);
    return { unlogged, ambiguous };
  }
  const NONE = { unlogged: [], ambiguous: [] };

  it('matches a changelog by its name, with any prefix', () => {
    for (const changelog of ['g-a-changelog', 'other-prefix-a-changelog'])
      expect(storesOf(['a', 'b'], [changelog])).to.deep.equal({ ...NONE, unlogged: ['b'] });
  });

  it('gives a source that is a changelog to the stores of the next processor', () => {
    expect(storesOf(['a', 'b'], ['in', 'g-a-changelog'])).to.deep.equal(NONE);
    expect(storesOf(['a', 'b'], ['in']).ambiguous).to.deep.equal([
      { names: ['a', 'b'], changelogs: 1 },
    ]);
  });

  it('concludes nothing from a description that does not fit the topology', () => {
    expect(storesOf(['a', 'b'], ['g-c-changelog'])).to.deep.equal(NONE);
    expect(storesOf(['a', 'b'], ['x-a-changelog', 'y-a-changelog'])).to.deep.equal(NONE);
    expect(storesOf(['a'], [], '1')).to.deep.equal(NONE);
  });

  it('gives a group at most 200 names, and none that fits no directory', () => {
    const names = Array.from({ length: 300 }, (_, index) => `s${1_000 + index}`);
    const description = fromWire(descriptionWithStores('a'.repeat(250), ...names));
    const declared = topology(subtopology('0', { sourceTopics: ['in'] }));
    expect(findUnloggedStores('g', declared, description)).to.deep.equal([
      { names: names.slice(0, 200), changelogs: 0 },
    ]);
  });
});

describe('a group whose members do not report their stores', () => {
  let fixture: DescriptionFixture;
  const CHANGELOG_IS_SOURCE = topology(
    subtopology('0', { sourceTopics: ['in'], stateChangelogTopics: [topicInfo('in')] }),
  );

  async function start(
    stores: readonly string[] | undefined,
    fields: Partial<HeartbeatRequest> = {},
    movableStores?: readonly string[],
    isJava = true,
  ): Promise<void> {
    fixture = new DescriptionFixture();
    fixture.settings = { numWarmupReplicas: 2, ...(movableStores && { movableStores }) };
    await fixture.start();
    const stateless = topology(subtopology('0', { sourceTopics: ['in'] }));
    for (const id of ['A', 'B', 'C']) {
      const instanceId = id === 'C' ? null : `i-${id}`;
      const join = { ...joinHeartbeat('g', id, stateless), processId: id, instanceId, ...fields };
      const client = { ...someClient, ...(isJava && { connectionId: 1 }) };
      expect((await fixture.harness.heartbeat(join, client)).error).to.equal('NONE');
    }
    if (stores !== undefined) await push(...stores);
  }

  const push = (...stores: readonly string[]) =>
    fixture.push({ topologyDescription: descriptionWithStores(...stores) });
  const request = (value = 'A') =>
    fixture.router.drains.start({ groupId: 'g', selectors: [{ kind: 'processId', value }] });
  const textOf = (outcome: DrainOutcome) =>
    outcome.kind === 'refused' ? `${outcome.reason}: ${outcome.message}` : 'accepted';
  const drain = async (processId?: string) =>
    textOf(await fixture.harness.settle(request(processId)));

  /** Sends the leave of a Java client, and returns the member's epoch afterwards. */
  async function leave(memberId: string, fields: Partial<HeartbeatRequest> = {}) {
    const request = { ...idleHeartbeat('g', memberId, -1), ...fields };
    const response = await fixture.harness.heartbeat(request, { ...someClient, connectionId: 1 });
    expect(response.error).to.equal('NONE');
    return fixture.router.view('g')?.group.members.get(memberId)?.memberEpoch;
  }

  it('refuses to drain a static or a dynamic member for a store without a changelog', async () => {
    await start(['cache', 'counts'], {}, ['cache']);
    for (const processId of ['A', 'C']) {
      expect(await drain(processId)).to.equal(
        'unmovableStore: Cannot drain a process of group "g": its store "counts" has no changelog, so a move would lose it. If such a store may be lost, allow drains with: headgate groups config g --set streams.movable.stores=cache,counts',
      );
    }
    expect(fixture.router.view('g')?.group.drainMarks.size).to.equal(0);
  });

  it('keeps a dynamic member that leaves, and makes the leave of a static one temporary', async () => {
    await start(['counts']);
    const before = fixture.router.view('g')?.group;
    expect(await leave('C')).to.be.above(0);
    expect(fixture.router.view('g')?.group).to.equal(before);
    expect(await leave('A', { instanceId: 'i-A' })).to.equal(-2);
  });

  it('lets a member go if all stores have changelogs, or if it has the library', async () => {
    await start([]);
    expect(await leave('C')).to.equal(undefined);
    await start(['counts'], { clientTags: UNLOGGED_REPORT });
    expect(await leave('C')).to.equal(undefined);
  });

  it('lets all members go after a request for a shutdown, which ends only in an empty group', async () => {
    await start(['counts']);
    await leave('C', { shutdownApplication: true });
    for (const id of ['A', 'B']) await leave(id, { instanceId: `i-${id}` });
    expect(fixture.router.view('g')?.group.state).to.equal('Empty');
  });

  it('ends a request for a shutdown without waiting for a member that has asked to leave', async () => {
    await start(['counts']);
    await leave('C');
    for (const id of ['A', 'B'])
      await leave(id, { instanceId: `i-${id}`, shutdownApplication: true });
    expect(fixture.router.view('g')?.group.state).to.equal('Empty');
  });

  it('drains a dynamic member that is no Java client, whose restart it could not recognize', async () => {
    await start(['counts'], { instanceId: null }, undefined, false);
    expect(await drain('C')).to.equal('accepted');
  });

  it('refuses a drain in a heartbeat too', async () => {
    await start(['counts']);
    const { clock, routerOptions } = fixture.harness;
    const coordinator = () => fixture.router;
    const requests = new DrainRequests({ coordinator, config: routerOptions, clock });
    const result = await fixture.harness.settle(requests.answer('g', 'A'));
    expect(result.state === 'refused' && result.message).to.match(/movable\.stores=counts$/);
    expect(fixture.router.view('g')?.group.drainMarks.size).to.equal(0);
  });

  it('names every candidate if the store is ambiguous, and accepts either listing', async () => {
    await start(['seen', 'users'], { topology: CHANGELOG_IS_SOURCE });
    expect(await drain())
      .to.contain('at least one of its stores "seen", "users" has no changelog')
      .and.to.match(/movable\.stores=seen,users$/);
    for (const listed of [['seen'], ['seen', 'users']]) {
      await start(['seen', 'users'], { topology: CHANGELOG_IS_SOURCE }, listed);
      expect(await drain()).to.equal('accepted');
    }
  });

  it('offers no command for a name that the list cannot hold', async () => {
    for (const name of ['a,b', ' a', '']) {
      await start([name]);
      expect(await drain())
        .to.contain(`cannot hold the name "${name}", so stop without a drain, or rename that store`)
        .and.to.not.contain('--set');
    }
  });

  it('drains if the store is listed, or if a member reports that no store matters', async () => {
    await start(['counts'], {}, ['counts']);
    expect(await drain()).to.equal('accepted');
    const clientTags = [{ key: 'headgate.processing.guarantee', value: 'at_least_once' }];
    await start(['counts'], { clientTags });
    expect(await drain()).to.equal('accepted');
  });

  it('drains without a description, and follows a new one of the same epoch', async () => {
    await start(undefined);
    expect(await drain()).to.equal('accepted');
    await push('counts');
    expect(await drain('B')).to.contain('"counts"');
    await push();
    expect(await drain('B')).to.equal('accepted');
  });

  it('keeps the stores of an earlier topology only while it waits for a description', async () => {
    await start(['counts']);
    await fixture.join('D', { epoch: 1 });
    await fixture.isAsked('D');
    expect(await drain()).to.contain('"counts"');
    // A member that stops before it answers must not make the group forget its stores.
    await fixture.advance(100_000);
    await fixture.isAsked('D');
    expect(await drain()).to.contain('"counts"');
    for (let round = 0; round < 2; round++) {
      await fixture.advance(100_000);
      await fixture.isAsked('D');
    }
    expect(await drain()).to.equal('accepted');
  });

  it('forgets its stores when descriptions are turned off', async () => {
    await start(['counts']);
    const coordinator = { storesDescriptions: false };
    const harness = await new Harness({
      recordLog: fixture.log,
      compute: assignDirectly,
      coordinator,
    }).start();
    const stored = () => harness.router.view('g')?.group;
    expect(stored()?.unloggedStores).to.have.length(1);
    await harness.heartbeat(idleHeartbeat('g', 'C', stored()?.members.get('C')?.memberEpoch ?? 0));
    expect(stored()?.unloggedStores).to.equal(undefined);
  });

  it('refuses drains while the description is being renewed', async () => {
    await start(['counts']);
    fixture.hold('set');
    await fixture.push({ topologyDescription: descriptionWithStores('counts') }, 500);
    expect(await drain()).to.contain('"counts"');
  });

  it('knows its stores although the plugin always fails, also after a crash', async () => {
    await start(undefined);
    fixture.intercept.set = () => Promise.reject(new Error('The database is down'));
    expect(await push('counts')).to.equal('STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED');
    for (let round = 0; round < 3; round++) {
      await fixture.isAsked('C');
      await fixture.advance(600_000);
    }
    await fixture.start();
    expect(await leave('C')).to.be.above(0);
    expect(await drain()).to.contain('"counts"');
    expect(fixture.calls).to.deep.equal(['set g']);
  });

  const TOO_MANY = Array.from({ length: 150 }, (_, index) => `store-with-a-long-name-${index}`);
  for (const [outcome, stores] of [
    ['stored', []],
    ['refused', TOO_MANY],
  ] as const) {
    it(`asks once for a description that an earlier release has ${outcome}`, async () => {
      await start(stores);
      const forget = fixture.router.decide('g', 'topology description', (entry, context) => {
        const builder = new DecisionBuilder(requireGroup(entry, 'g'), context);
        writeGroupMetadata(builder, { unloggedStores: undefined });
        return builder.build({ kind: 'response', value: undefined });
      });
      await fixture.harness.settle(forget);
      await fixture.start();
      expect([await fixture.isAsked('C'), await fixture.isAsked('C')]).to.deep.equal([true, false]);
      await push(...stores);
      await fixture.start();
      expect(await fixture.isAsked('C')).to.equal(false);
    });
  }
});
