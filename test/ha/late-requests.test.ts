import { expect } from 'chai';
import { shardOf } from '../../machines/model/ids.ts';
import { LOST } from '../support/ha-simulation/kafka-link.ts';
import {
  MEMBER_HEARTBEAT_MS,
  MEMBER_SESSION_MS,
  SHARD_COUNT,
} from '../support/ha-simulation/parameters.ts';
import type { ClientInterceptor } from '../support/ha-simulation/simulated-client.ts';
import type { StreamThread } from '../support/ha-simulation/stream-thread.ts';
import { StreamsMember } from '../support/ha-simulation/streams-member.ts';
import { World } from '../support/ha-simulation/world.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

const GROUP = 'a';
const LATE_MS = 5_000;

describe('a request that arrives after its client has given it up', () => {
  let world: World;

  const owner = () => world.findOwner(shardOf(GROUP, SHARD_COUNT));
  const storedState = ({ memberId }: StreamThread) =>
    owner()?.harness.router.view(GROUP)?.group.members.get(memberId)?.state;
  const advanceUntil = (description: string, condition: () => boolean) =>
    waitFor(description, condition, advancing(world.time, 10));

  /** Delays the member's next request and loses the close that follows. Resolves to the time of arrival. */
  async function delayNextRequest({ client }: StreamThread): Promise<number> {
    let arrivalMs = 0;
    const delay: ClientInterceptor = (sender, direction) => {
      if (sender !== client || direction !== 'request') return 0;
      if (arrivalMs === 0) {
        arrivalMs = world.time.nowMs + LATE_MS;
        return LATE_MS;
      }
      world.clientInterceptors.delete(delay);
      return LOST;
    };
    world.clientInterceptors.add(delay);
    await advanceUntil('the request', () => arrivalMs > 0);
    return arrivalMs;
  }

  async function expectTasksAfter(arrivalMs: number, member: StreamThread): Promise<void> {
    expect(world.time.nowMs, 'the time before the arrival').to.be.below(arrivalMs);
    const tasks = [...member.tasks.values()];
    await world.time.advance(arrivalMs - world.time.nowMs + 3 * MEMBER_HEARTBEAT_MS);
    const { violations, excuses, history } = world.invariants;
    expect([...violations, ...Object.keys(excuses)], history.join('\n')).to.deep.equal([]);
    expect([...member.tasks.values()]).to.have.members(tasks).and.not.be.empty;
  }

  beforeEach(async () => {
    world = new World(1);
    for (let count = 0; count < 2; count++) world.addInstance();
    world.balancedPerThousand = 1_000;
    await world.time.advance(MEMBER_SESSION_MS);
  });

  it('does not remove a member that has moved on to a later epoch', async () => {
    const member = world.addThread(GROUP);
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    await world.time.advance(MEMBER_HEARTBEAT_MS);
    const arrivalMs = await delayNextRequest(member);
    const other = world.addThread(GROUP);
    await advanceUntil('the move of a task', () => other.tasks.size === 1);
    await expectTasksAfter(arrivalMs, member);
  });

  it('does not release a task that the member is still revoking, if it is a join', async () => {
    const member = world.addThread(GROUP);
    const arrivalMs = await delayNextRequest(member);
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    // The next callback is the revocation.
    const delaysMs = [LATE_MS];
    world.pollDelayMs = () => delaysMs.pop() ?? 1;
    world.addThread(GROUP);
    await advanceUntil('the revocation', () => storedState(member) === 'unrevokedTasks');
    await expectTasksAfter(arrivalMs, member);
  });

  it('does not remove a member that has joined again, if it is a leave', async () => {
    const member = world.addThread(GROUP);
    if (!(member instanceof StreamsMember)) expect.fail('Expected a streams member');
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    await world.time.advance(MEMBER_HEARTBEAT_MS / 2);
    member.resubscribe();
    const arrivalMs = await delayNextRequest(member);
    expect(member.hasLeft).to.equal(true);
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    await expectTasksAfter(arrivalMs, member);
  });
});

describe('a member that joins again and receives the tasks that it reported last', () => {
  it('hands one of them to a new member', async () => {
    const world = new World(1);
    world.addInstance();
    await world.time.advance(MEMBER_SESSION_MS);
    const advanceUntil = (description: string, condition: () => boolean) =>
      waitFor(description, condition, advancing(world.time, 10));
    const member = world.addThread(GROUP);
    if (!(member instanceof StreamsMember)) expect.fail('Expected a streams member');
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    await world.time.advance(MEMBER_HEARTBEAT_MS);
    member.resubscribe();
    await advanceUntil('the leave', () => member.hasLeft);
    await advanceUntil('all tasks', () => member.tasks.size === 2);
    const other = world.addThread(GROUP);
    await world.time.advance(10 * MEMBER_HEARTBEAT_MS);
    expect([member.tasks.size, other.tasks.size]).to.deep.equal([1, 1]);
    expect([...world.invariants.violations]).to.deep.equal([]);
  });
});
