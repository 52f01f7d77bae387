import { expect } from 'chai';
import {
  DrainRequests,
  type DrainRequestsDependencies,
} from '../../../src/gateway/direct/drain-requests.ts';
import { LOST, type Message } from '../../support/ha-simulation/kafka-link.ts';
import type { StreamsMember } from '../../support/ha-simulation/streams-member.ts';
import { World } from '../../support/ha-simulation/world.ts';

const SETTLE_MS = 6_000;

describe('a drain that is requested in heartbeats', () => {
  let world: World;
  const add = (processId = world.nextUuid()) =>
    world.addThread('a', 'streams', { isDirect: true, processId }) as StreamsMember;
  const ask = (...threads: readonly StreamsMember[]) => {
    for (const thread of threads) thread.directFields = { asksForDrain: true };
  };
  const owner = () =>
    world.instances.find(({ harness }) => harness.router.view('a')) ?? expect.fail('No owner');
  const markCount = () => owner().harness.router.view('a')?.group.drainMarks.size;

  async function start(instanceCount = 1): Promise<readonly [StreamsMember, StreamsMember]> {
    world = new World(1);
    world.balancedPerThousand = 1_000;
    for (let count = 0; count < instanceCount; count++) world.addInstance();
    await world.time.advance(SETTLE_MS);
    const threads = [add(), add()] as const;
    await world.time.advance(2 * SETTLE_MS);
    expect(threads.map(({ tasks }) => tasks.size)).to.deep.equal([1, 1]);
    return threads;
  }

  afterEach(() => expect([...world.invariants.violations]).to.deep.equal([]));

  it('is safe once the tasks have moved, and answers only the member that asks', async () => {
    const [leaving, staying] = await start();
    ask(leaving);
    const states = new Set<string | undefined>();
    for (let ms = 0; ms < SETTLE_MS; ms += 10) {
      await world.time.advance(10);
      const state = leaving.client.drainResult?.state;
      states.add(state);
      if (state === 'safe') expect([leaving.tasks.size, staying.tasks.size]).to.deep.equal([0, 2]);
    }
    expect([...states].filter(Boolean)).to.deep.equal(['draining', 'safe']);
    expect([leaving.borrower?.hasIdentity, staying.client.drainResult]).to.deep.equal([
      true,
      undefined,
    ]);
  });

  it('says that stateless tasks are protected, also through other instances', async () => {
    const [leaving] = await start(3);
    ask(leaving);
    for (let ms = 0; ms < SETTLE_MS && !leaving.client.drainResult; ms += 5)
      await world.time.advance(5);
    expect(leaving.client.drainResult).to.deep.equal({ state: 'draining', isProtected: true });
  });

  it('outlives the requests', async () => {
    const [leaving] = await start();
    ask(leaving);
    await world.time.advance(SETTLE_MS);
    leaving.directFields = {};
    await world.time.advance(SETTLE_MS);
    expect([markCount(), leaving.tasks.size, leaving.client.drainResult]).to.deep.equal([
      1,
      0,
      undefined,
    ]);
  });

  it('gives the member the handover interval, and its threads one result in it', async () => {
    const [first] = await start();
    const second = add(first.processId);
    await world.time.advance(SETTLE_MS);
    ask(first, second);
    await world.time.advance(SETTLE_MS);
    const { router, routerOptions } = owner().harness;
    const decide = router.decide.bind(router);
    let starts = 0;
    router.decide = (groupId, cause, decision) => {
      if (cause === 'drain') starts++;
      return decide(groupId, cause, decision);
    };
    const heartbeat = router.heartbeat.bind(router);
    const intervals = new Set<string>();
    router.heartbeat = async (request, client) => {
      const response = await heartbeat(request, client);
      intervals.add(`${client.direct?.asksForDrain} ${response.heartbeatIntervalMs}`);
      return response;
    };
    await world.time.advance(20 * routerOptions.coordinator.handoverHeartbeatIntervalMs);
    expect(starts).to.be.within(10, 21);
    expect([...intervals]).to.have.members(['true 300', 'false 400']);
  });

  it('is refused for every process when all of them stop', async () => {
    const threads = await start();
    ask(threads[0]);
    await world.time.advance(SETTLE_MS);
    ask(threads[1]);
    await world.time.advance(SETTLE_MS);
    expect(threads[1].client.drainResult)
      .to.have.property('message')
      .that.contains('no other process');
    expect(threads[0].client.drainResult?.state).to.equal('refused');
    threads[1].leave();
    await world.time.advance(SETTLE_MS);
    expect(threads[0].client.drainResult?.state).to.equal('refused');
  });

  it('continues through other instances and a failover', async () => {
    const [leaving, staying] = await start(3);
    ask(leaving);
    for (let ms = 0; ms < SETTLE_MS && markCount() === 0; ms += 5) await world.time.advance(5);
    expect(markCount()).to.equal(1);
    owner().kill();
    await world.time.advance(4 * SETTLE_MS);
    expect([leaving.client.drainResult, staying.tasks.size]).to.deep.equal([{ state: 'safe' }, 2]);
  });

  it('leaves the task running while the brokers are unreachable', async () => {
    const [leaving, staying] = await start();
    owner().isReachable = false;
    ask(leaving);
    await world.time.advance(4 * SETTLE_MS);
    expect([leaving.client.drainResult?.state, leaving.tasks.size]).to.deep.equal(['draining', 1]);
    owner().isReachable = true;
    await world.time.advance(SETTLE_MS);
    expect([leaving.client.drainResult?.state, staying.tasks.size]).to.deep.equal(['safe', 2]);
  });

  it('leaves the task running after a failed join, which is repeated without a request', async () => {
    const [leaving, staying] = await start();
    const { link, directMode, placeholders } = owner();
    // No heartbeat may cause a join.
    placeholders.ensureJoined = async () => (placeholders.identity('a') ? 'joined' : 'unavailable');
    world.clientTimeoutMs = SETTLE_MS;
    const loseJoins = ({ api, groupId }: Message) =>
      api === 'JoinGroup' && groupId === 'a' ? LOST : 0;
    link.interceptors.add(loseJoins);
    directMode.loans.recall('a', 'of a test');
    await world.time.advance(100);
    expect(directMode.grantObstacle('a'), 'during the first join').to.equal(undefined);
    for (let s = 0; s < 400 && !placeholders.hasJoinFailed('a'); s++)
      await world.time.advance(1_000);
    ask(leaving);
    await world.time.advance(4 * SETTLE_MS);
    expect([directMode.grantObstacle('a'), markCount(), leaving.tasks.size]).to.deep.equal([
      'placeholderFailed',
      1,
      1,
    ]);
    link.interceptors.delete(loseJoins);
    for (let s = 0; s < 400 && placeholders.hasJoinFailed('a'); s++)
      await world.time.advance(1_000);
    await world.time.advance(SETTLE_MS);
    expect([leaving.client.drainResult?.state, staying.tasks.size]).to.deep.equal(['safe', 2]);
  });

  it('finishes with an inherited identity', async () => {
    const [leaving, staying] = await start();
    owner().kill();
    const { directMode } = world.addInstance();
    await world.time.advance(SETTLE_MS);
    expect(directMode.loans.isInherited('a')).to.equal(true);
    ask(leaving);
    await world.time.advance(SETTLE_MS);
    expect([leaving.client.drainResult?.state, staying.tasks.size]).to.deep.equal(['safe', 2]);
  });

  it('holds no response for a slow or unavailable shard', async () => {
    const [{ memberId }] = await start();
    const { harness, process } = owner();
    const unavailable = { kind: 'refused', reason: 'unavailable', message: '' };
    for (const outcome of [new Promise(() => {}), Promise.resolve(unavailable)]) {
      const coordinator = {
        view: harness.router.view.bind(harness.router),
        drains: { start: () => outcome },
      };
      const requests = new DrainRequests({
        coordinator: (() => coordinator) as unknown as DrainRequestsDependencies['coordinator'],
        config: harness.routerOptions,
        clock: process,
      });
      const answer = requests.answer('a', memberId);
      await world.time.advance(1_100);
      expect(await answer).to.deep.equal({ state: 'draining' });
    }
  });
});
