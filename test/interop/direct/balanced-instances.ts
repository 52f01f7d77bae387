/** Scenarios with two instances behind a load balancer that closes no connection. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../src/admin/api/types.ts';
import { DirectApplication } from '../../support/direct/direct-application.ts';
import { becomeBorrowers } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { Balancer } from './balancer.ts';
import { EOS, type Scenario } from './scenarios.ts';

const SHARDS = 4;
/** This outlasts the move of the shard, and the session that starts with it. */
const CUT_MS = 75_000;
/** This outlasts the leases, and leaves time for several heartbeats. */
const TOTAL_CUT_MS = 30_000;

/** Member `a` is connected to the owner of the group's shard, and `b` to the other instance. */
type Rig = {
  readonly app: DirectApplication;
  readonly owner: MeteredGateway;
  readonly other: MeteredGateway;
};

/** Returns an id whose shard the instance owns, once both instances serve their shares. */
async function groupOn({ admin }: MeteredGateway, prefix: string): Promise<string> {
  const { selfId, instances } = await waitForResponse(
    'both instances to serve shards',
    `http://${admin}/instances`,
    ({ instances, shards }: InstancesResponse) =>
      instances.filter((instance) => instance.shards.length === SHARDS / 2).length === 2 &&
      shards.every(({ state }) => state === 'active'),
  );
  const owned = instances.find(({ id }) => id === selfId)?.shards ?? [];
  const ids = Array.from({ length: SHARDS }, (_, index) => `${prefix}-${index}`);
  return ids.find((id) => owned.includes(shardOf(id, SHARDS))) ?? expect.fail('No shard');
}

/** Returns the connections on which a member has sent heartbeats to an instance. */
function connectionsOf({ meter }: MeteredGateway, { id }: DirectApplication, name: string) {
  const traffic = meter.traffic(`${id}-${name}-`);
  return traffic.filter(({ apis }) => apis.includes('StreamsGroupHeartbeat'));
}

function connectionCount(instance: MeteredGateway, app: DirectApplication, name: string): number {
  return connectionsOf(instance, app, name).length;
}

/** After the fault, both members must be in the group with their tasks, which must be able to move. */
function balanced(id: string, title: string, fault: (rig: Rig) => Promise<void>): Scenario {
  let balancer: Balancer;
  const openInstance: NonNullable<Scenario['open']> = ({ folder, brokers }) => {
    const settings = ['store=kafka', `ha.name=${id}`, `offsets.topic.num.partitions=${SHARDS}`];
    const flags = [...settings.flatMap((setting) => ['--set', setting]), ...balancer.flags];
    return MeteredGateway.behindProxy(folder, brokers, flags);
  };
  async function run({ app, owner, other }: Rig): Promise<void> {
    balancer.target = owner;
    await app.run('a');
    await becomeBorrowers(app, owner, 'a');
    balancer.target = other;
    await app.start('b');
    const before = await app.settled(2);
    await becomeBorrowers(app, other, 'b');
    await becomeBorrowers(app, owner, 'a');
    const expectTasksKept = app.watchTasks('a', 'b');
    await fault({ app, owner, other });
    expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(before.groupEpoch);
    await app.progresses();
    expectTasksKept();
    await app.close('b');
    await app.settled(1);
    await app.progresses();
    await app.expectExactOutput();
    expect(app.events('uncaught')).to.deep.equal([]);
  }
  return {
    id,
    title,
    options: EOS,
    async open(cluster) {
      balancer = await Balancer.open();
      return openInstance(cluster);
    },
    async run({ cluster }, other) {
      const owner = await openInstance(cluster);
      let app: DirectApplication | undefined;
      try {
        const coordinator = { bootstrap: balancer.bootstrap, admin: other.admin };
        app = new DirectApplication(await groupOn(owner, id), cluster, coordinator, EOS);
        await run({ app, owner, other });
      } finally {
        await Promise.allSettled([app?.stop()]);
        balancer.close();
        await owner.close();
      }
    },
  };
}

export function ownerCutOff(id: string, library: string): Scenario {
  const title = `removes no member with ${library} while its instance is cut off from the brokers`;
  return balanced(id, title, async ({ app, owner, other }) => {
    const connections = connectionCount(other, app, 'b');
    owner.upstream.cutOff('');
    await sleep(CUT_MS);
    expect(connectionCount(other, app, 'a'), 'the new connections of a').to.be.above(0);
    expect(connectionCount(other, app, 'b'), 'the connections of b').to.equal(connections);
  });
}

export const FAILOVER = balanced(
  'failover',
  'keeps the connection of a member to the surviving instance in a failover',
  async ({ app, owner, other }) => {
    const connections = connectionCount(other, app, 'b');
    await owner.kill();
    await app.settled(2);
    await becomeBorrowers(app, other, 'a', 'b');
    expect(connectionCount(other, app, 'b'), 'the connections of b').to.equal(connections);
  },
);

/** The library replaces its connection after retriable errors, so only the instances' closes count. */
export const ALL_CUT_OFF = balanced(
  'all-cut-off',
  'closes no connection while all instances are cut off from the brokers',
  async ({ app, owner, other }) => {
    const counts = () =>
      [owner, other].flatMap((instance) =>
        ['a', 'b'].map(
          (name) =>
            connectionsOf(instance, app, name).filter((each) => each.isClosedByServer).length,
        ),
      );
    const before = counts();
    for (const { upstream } of [owner, other]) upstream.cutOff('');
    await sleep(TOTAL_CUT_MS);
    expect(counts(), 'the closed connections').to.deep.equal(before);
    for (const { upstream } of [owner, other]) upstream.restore();
  },
);
