import { expect } from 'chai';
import type { DrainOutcome } from '../../machines/model/drain.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import { describeStores } from '../../src/description/describe-stores.ts';
import { fromWire } from '../../src/description/wire-format.ts';
import { DrainRequests } from '../../src/gateway/direct/drain-requests.ts';
import { joinHeartbeat } from '../support/actors/harness.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { DescriptionFixture, TIMEOUT_MS } from './fixture.ts';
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
});

describe('the drain of a static member that does not report its stores', () => {
  let fixture: DescriptionFixture;
  const CHANGELOG_IS_SOURCE = topology(
    subtopology('0', { sourceTopics: ['in'], stateChangelogTopics: [topicInfo('in')] }),
  );

  async function start(
    stores: readonly string[] | undefined,
    fields: Partial<HeartbeatRequest> = {},
    movableStores?: readonly string[],
  ): Promise<void> {
    fixture = new DescriptionFixture();
    fixture.settings = { numWarmupReplicas: 2, ...(movableStores && { movableStores }) };
    await fixture.start();
    const stateless = topology(subtopology('0', { sourceTopics: ['in'] }));
    for (const id of ['A', 'B', 'C']) {
      const instanceId = id === 'C' ? null : `i-${id}`;
      const join = { ...joinHeartbeat('g', id, stateless), processId: id, instanceId, ...fields };
      expect((await fixture.harness.heartbeat(join)).error).to.equal('NONE');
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

  it('is refused for a store without a changelog, unlike that of a dynamic member', async () => {
    await start(['cache', 'counts'], {}, ['cache']);
    expect(await drain()).to.equal(
      'unmovableStore: Cannot drain a process of group "g": its topology description shows no changelog for its store "counts", which a static member keeps through a restart but loses in a drain. If such a store may be lost, allow drains with: headgate groups config g --set streams.movable.stores=cache,counts',
    );
    expect(fixture.router.view('g')?.group.drainMarks.size).to.equal(0);
    expect(await drain('C')).to.equal('accepted');
  });

  it('is refused in a heartbeat too', async () => {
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
      .to.contain('no changelog for at least one of its stores "seen", "users"')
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

  it('is accepted if the store is listed, or if a member reports that no store matters', async () => {
    await start(['counts'], {}, ['counts']);
    expect(await drain()).to.equal('accepted');
    const clientTags = [{ key: 'headgate.processing.guarantee', value: 'at_least_once' }];
    await start(['counts'], { clientTags });
    expect(await drain()).to.equal('accepted');
  });

  it('is accepted without a description, and with one of an earlier topology', async () => {
    await start(undefined);
    expect(await drain()).to.equal('accepted');
    await start(['counts']);
    expect(await drain()).to.contain('"counts"');
    await fixture.join('D', { epoch: 1 });
    expect(await drain()).to.equal('accepted');
  });

  it('reads a description once, and follows a new one of the same epoch', async () => {
    await start(['counts']);
    expect([await drain(), await drain()].join()).to.not.contain('accepted');
    expect(fixture.calls).to.deep.equal(['set g', 'get g']);
    await push();
    expect(await drain()).to.equal('accepted');
  });

  it('stays refused while the description is being renewed', async () => {
    await start(['counts']);
    const release = fixture.hold('set');
    await fixture.push({ topologyDescription: descriptionWithStores('counts') }, 500);
    const outcome = request();
    await fixture.advance(100);
    await release();
    expect(textOf(await fixture.harness.settle(outcome))).to.contain('"counts"');
  });

  it('is accepted while the plugin does not answer, which is not remembered', async () => {
    await start(['counts']);
    fixture.hold('get');
    const outcome = request();
    await fixture.advance(TIMEOUT_MS);
    expect(textOf(await fixture.harness.settle(outcome))).to.equal('accepted');
    expect(await drain('B')).to.contain('"counts"');
  });
});
